// Converts parsed requests to handler inputs, with the same tables as the gRPC decoder.
import { InputError } from '../../shared/model/values/input-error.ts';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import { runSteps, mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Protos } from '../../shared/schema/messages.ts';
import { type FieldShape, type MessageShape, messageShapeOf } from '../validation/message-shape.ts';
import type { InputOf } from '../validation/request-types.ts';

export const STATUS_NAMES = ['STARTING', 'HEALTHY', 'UNHEALTHY', 'DRAINING'] as const;

/**
 * A message in its generated form, already validated by the field readers. Properties that are not
 * fields of the message are ignored.
 */
export type Fields<Proto> = { readonly [Name in keyof Proto]?: Readonly<Proto[Name]> | undefined };

/** Converts a message to a handler input. Yields between list elements, for time slicing. */
// oxlint-disable-next-line no-generated-empty-object-type -- some requests have no fields
type Converter<Name extends keyof Protos> = (fields: Fields<Protos[Name]>) => Steps<InputOf<Name>>;

export function converterOf<Name extends keyof Protos>(message: Name): Converter<Name> {
  const shape = messageShapeOf(message);
  return (fields) => convert(shape, fields) as Steps<InputOf<Name>>;
}

function* convert(shape: MessageShape, fields: object): Steps<object> {
  const input = { ...shape.defaultValue };
  for (const field of shape.fields) {
    const value = (fields as Readonly<Record<string, unknown>>)[field.protoName];
    if (value === undefined || value === null) continue;
    if (field.cardinality === 'one') input[field.name] = convertValue(field, value);
    else if (field.cardinality === 'map') input[field.name] = new Map(Object.entries(value));
    else
      input[field.name] = yield* mapInSteps(value as unknown[], (one) => convertValue(field, one));
  }
  return input;
}

function convertValue({ value: type, enumValues }: FieldShape, value: unknown): unknown {
  if (typeof type === 'object') return runSteps(convert(type, value as object));
  if (type === 'text' || type === 'flag') return value;
  return enumValues?.[value as string] ?? Number(value);
}

/** Applies the namespace from the query string, `fromQuery`, to an instance from the body. */
export const withNamespace = (
  instance: Protos['Instance'],
  fromQuery: string | undefined,
): Protos['Instance'] => ({
  ...instance,
  namespace: mergeNamespace(instance.namespace, fromQuery),
});

/** Returns the namespace from the body or the query string. Throws if they conflict. */
export function mergeNamespace(
  fromBody: string | undefined,
  fromQuery: string | undefined,
): string {
  if (fromBody === undefined || fromQuery === undefined || fromBody === fromQuery) {
    return fromBody ?? fromQuery ?? '';
  }
  throw new InputError(
    'namespace',
    'conflicts with the namespace in the query string: set only one of them',
  );
}

/** Clamps to 2^53 - 1, which no real revision reaches, so a larger value never matches. */
export const parseRevision = (text: string | undefined): Revision =>
  revision(Math.min(Number(text ?? 0), Number.MAX_SAFE_INTEGER));
