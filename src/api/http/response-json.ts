// JSON encoders derived from the .proto files. Fields keep their names and order, and none is
// omitted. 64-bit integers are strings, enums are lower case, and an absent message is null.
import protobuf from 'protobufjs';
import { jsonText } from '../../shared/text/json-text.ts';
import { runSteps, mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import type { MessageOf, Protos } from '../../shared/schema/messages.ts';
import { publicSchema } from '../../shared/schema/protos.ts';
import { encodeInstance } from './encode.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The encoder yields between the elements of the message's lists, for time slicing. */
export const jsonEncoderOf = <Name extends keyof Protos>(
  name: Name,
): ((message: MessageOf<Name>) => Steps<string>) => messageEncoder(publicSchema().lookupType(name));

function messageEncoder(type: protobuf.Type): (message: object) => Steps<string> {
  const fields = type.fieldsArray.map((field) => ({
    field,
    property: protobuf.util.camelCase(field.name),
    encode: field.map ? mapEncoder(valueEncoder(field)) : valueEncoder(field),
  }));
  return function* (message) {
    const members: string[] = [];
    for (const { field, property, encode } of fields) {
      const value = (message as Fields)[property] ?? null;
      let text = 'null';
      if (Array.isArray(value)) text = `[${(yield* mapInSteps(value, encode)).join(',')}]`;
      else if (value !== null) text = encode(value);
      members.push(`"${field.name}":${text}`);
    }
    return `{${members.join(',')}}`;
  };
}

type Encode = (value: unknown) => string;

function valueEncoder({ type, resolvedType, long }: protobuf.Field): Encode {
  if (type === 'Instance') return (bytes) => encodeInstance(bytes as Uint8Array);
  if (long) return (value) => `"${value as number}"`;
  if (!(resolvedType instanceof protobuf.Type)) return jsonText;
  const encode = messageEncoder(resolvedType);
  return (message) => runSteps(encode(message as object));
}

const mapEncoder =
  (encode: Encode): Encode =>
  (map) => {
    const pairs = Object.entries(map as Fields);
    return `{${pairs.map(([key, value]) => `${jsonText(key)}:${encode(value)}`).join(',')}}`;
  };
