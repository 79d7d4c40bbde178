// Canonical encoding of the checks in rollcall.v1.Instance: equal checks give equal bytes.
import type protobuf from 'protobufjs/minimal.js';
import type { ByteWriter } from './byte-writer.ts';
import {
  LENGTH_DELIMITED,
  readFields,
  readMapEntry,
  tag,
  writeMap,
  writeNumber,
  writeText,
  writeTextValue,
} from './protobuf-fields.ts';
import {
  byPart,
  CHECK_KINDS,
  type CheckPart,
  FIELDS_OF,
  KIND_NAMES,
} from '../../../shared/model/instance/check-fields.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  type CheckStatus,
  EMPTY,
  type HealthCheck,
  type Values,
} from '../../../shared/model/instance/stored-check.ts';

/** Writes the fields of a rollcall.v1.HealthCheck. The target follows the name, whatever its number. */
export function writeCheck(writer: ByteWriter, check: HealthCheck): void {
  writeText(writer, 1, check.name);
  const { kind } = check.target;
  const content = writer.uint32(tag(CHECK_KINDS[kind].number, LENGTH_DELIMITED)).fork();
  writeFields(content, FIELDS_OF[kind], check.target);
  content.ldelim();
  writeFields(writer, AFTER_NAME, check);
}

const AFTER_NAME = FIELDS_OF.check.slice(1);

function writeFields(writer: ByteWriter, fields: typeof AFTER_NAME, values: Values): void {
  for (const { key, number, type } of fields) {
    const value = values[key];
    if (!value) continue;
    if (type === 'textMap') writeMap(writer, number, value as Map<string, string>, writeTextValue);
    else if (type === 'checkStatus')
      writeNumber(writer, number, CHECK_STATUS_BY_NUMBER.indexOf(value as CheckStatus));
    else if (typeof value === 'string') writeText(writer, number, value);
    else writeNumber(writer, number, Number(value));
  }
}

/**
 * Reads a length-delimited HealthCheck written by writeCheck. Throws RangeError or Error on invalid
 * protobuf.
 */
export const readCheck = (reader: protobuf.Reader): HealthCheck =>
  readPart(reader, 'check') as HealthCheck;

const BY_NUMBER = byPart((part) => new Map(FIELDS_OF[part].map((one) => [one.number, one])));

function readPart(reader: protobuf.Reader, part: CheckPart): Values {
  const values: Values = { ...EMPTY[part] };
  const fields = BY_NUMBER[part];
  readFields(reader, (number) => {
    const field = fields.get(number);
    if (field === undefined) {
      const kind = part === 'check' && KIND_NAMES.find((one) => CHECK_KINDS[one].number === number);
      if (kind) values['target'] = readPart(reader, kind);
      return Boolean(kind);
    }
    const { key, type, empty } = field;
    if (typeof empty === 'string') values[key] = reader.string();
    else if (typeof empty === 'number') values[key] = reader.uint32();
    else if (type === 'boolean') values[key] = reader.bool();
    else if (type === 'checkStatus')
      values[key] = CHECK_STATUS_BY_NUMBER[reader.uint32()] ?? 'unhealthy';
    else {
      if ((values[key] ?? empty) === empty) values[key] = new Map();
      readMapEntry(values[key] as Map<string, string>, reader, '', () => reader.string());
    }
    return true;
  });
  return values;
}
