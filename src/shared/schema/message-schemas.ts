// Generates JSON Schemas for the JSON form of rollcall.v1 messages, for API documentation.
// Descriptions come from the comments in the .proto files.
import protobuf from 'protobufjs';
import { publicSchema } from './protos.ts';

/** The subset of OpenAPI 3.0's JSON Schema that the messages need. */
export interface MessageSchema {
  readonly type?: string;
  readonly format?: string;
  readonly description?: string;
  readonly enum?: readonly string[];
  readonly nullable?: boolean;
  readonly items?: MessageSchema;
  readonly additionalProperties?: MessageSchema;
  readonly properties?: Readonly<Record<string, MessageSchema>>;
  readonly allOf?: readonly MessageSchema[];
  readonly $ref?: string;
}

const SCALARS: Readonly<Record<string, MessageSchema>> = {
  string: { type: 'string' },
  bytes: { type: 'string', format: 'byte' },
  bool: { type: 'boolean' },
  uint32: { type: 'integer' },
  uint64: { type: 'string', format: 'uint64' },
  int64: { type: 'string', format: 'int64' },
};

/** Returns schemas for the named messages and those they contain. */
export function messageSchemas(names: readonly string[]): Readonly<Record<string, MessageSchema>> {
  const schemas: Record<string, MessageSchema> = {};
  const add = (type: protobuf.Type): void => {
    if (schemas[type.name] !== undefined) return;
    schemas[type.name] = messageSchema(type);
    for (const { resolvedType } of type.fieldsArray) {
      if (resolvedType instanceof protobuf.Type) add(resolvedType);
    }
  };
  for (const name of names) add(publicSchema().lookupType(name));
  return schemas;
}

const messageSchema = (type: protobuf.Type): MessageSchema => ({
  type: 'object',
  ...descriptionOf(type.comment),
  properties: Object.fromEntries(type.fieldsArray.map((field) => [field.name, fieldSchema(field)])),
});

function fieldSchema(field: protobuf.Field): MessageSchema {
  const description = descriptionOf(field.comment);
  const value = valueSchema(field);
  if (field.map) return { type: 'object', additionalProperties: value, ...description };
  if (field.repeated) return { type: 'array', items: value, ...description };
  // OpenAPI 3.0 ignores the siblings of $ref.
  return value.$ref === undefined
    ? { ...value, ...description }
    : { allOf: [value], nullable: true, ...description };
}

function valueSchema({ type, resolvedType }: protobuf.Field): MessageSchema {
  if (resolvedType instanceof protobuf.Enum) {
    const names = Object.keys(resolvedType.values).map((name) => name.toLowerCase());
    return { type: 'string', enum: names };
  }
  if (resolvedType !== null) return { $ref: `#/components/schemas/${resolvedType.name}` };
  return SCALARS[type] ?? {};
}

const descriptionOf = (comment: string | null): { readonly description?: string } =>
  comment === null ? {} : { description: comment.replaceAll('\n', ' ') };
