// Protobuf encoders that protobufjs generates from the .proto files.
import protobuf from 'protobufjs';
import type { MessageOf, Protos } from '../../shared/schema/messages.ts';
import { DESCRIPTOR } from '../../shared/schema/gen/camel-case-descriptor.ts';

/**
 * Adapts a schema to the `Message` type of shared/schema/messages.ts: enum names become lower case,
 * and Instance fields take pre-encoded bytes. The wire format stays the same.
 */
function adapt(node: protobuf.ReflectionObject): void {
  if (node instanceof protobuf.Enum) {
    const values = Object.entries(node.values);
    node.values = Object.fromEntries(values.map(([name, id]) => [name.toLowerCase(), id]));
  }
  if (node instanceof protobuf.Type) {
    for (const field of node.fieldsArray) if (field.type === 'Instance') field.type = 'bytes';
  }
  if (node instanceof protobuf.Namespace) node.nestedArray.forEach(adapt);
}

const { nested = {} } = JSON.parse(DESCRIPTOR) as protobuf.INamespace;
const schema = new protobuf.Root().addJSON(nested);
adapt(schema);
schema.resolveAll();

export function encoderOf<Name extends keyof Protos>(
  name: Name,
): (message: MessageOf<Name>) => Buffer {
  const type = schema.lookupType(name);
  return (message) => type.encode(type.fromObject(message)).finish() as Buffer;
}
