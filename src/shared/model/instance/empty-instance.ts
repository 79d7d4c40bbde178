// An Instance message in which no field is set, for code that builds messages without a node.
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';
import { INSTANCE_FIELDS } from './instance-fields.ts';

export function emptyInstance(): Instance__Output {
  const texts = { text: '', name: '', host: '', int64: '0' };
  const numbers = { port: 0, count: 0, milliseconds: 0 };
  const collections = { textList: [], checks: [], textMap: {}, portMap: {} };
  const others = { boolean: false, origin: null };
  const enums = { status: 'STATUS_UNSPECIFIED', lifecycle: 'UNSPECIFIED' };
  const byType = { ...texts, ...numbers, ...collections, ...others, ...enums };
  const fields = INSTANCE_FIELDS.map(({ name, type }) => [name, byType[type]]);
  return Object.fromEntries(fields) as Instance__Output;
}
