// The compiler checks the names in the field table, and this file their numbers and types.
import { expect, test } from 'vitest';
import {
  CHECK_KINDS,
  FIELDS_OF,
  KIND_NAMES,
} from '../../../../src/shared/model/instance/check-fields.ts';
import { publicSchema } from '../../../../src/shared/schema/protos.ts';

const check = publicSchema().lookupType('HealthCheck');
const TYPES: Readonly<Record<string, string>> = {
  string: 'string',
  uint32: 'number',
  bool: 'boolean',
  CheckStatus: 'undefined',
};

test.for(['check', ...KIND_NAMES] as const)('the fields of %s match registry.proto', (part) => {
  const member = check.fields[part];
  if (part !== 'check') expect(CHECK_KINDS[part].number).toBe(member?.id);
  const { fieldsArray } = member ? publicSchema().lookupType(member.type) : check;
  expect(FIELDS_OF[part].map(({ name, number, empty }) => [name, number, typeof empty])).toEqual(
    fieldsArray
      .filter(({ partOf }) => !partOf)
      .map(({ name, id, type, map }) => [name, id, map ? 'object' : TYPES[type]]),
  );
});
