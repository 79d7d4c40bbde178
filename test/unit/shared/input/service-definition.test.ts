// Errors when reading a service definition from a file or an HTTP body.
import { expect, test } from 'vitest';
import { readDefinition } from '../../../../src/shared/input/service-definition.ts';

test('the hint for an unknown field lists version among the valid fields', () => {
  expect(() => readDefinition('', { name: 'payment', zzzzzz: '1' })).toThrow(
    /valid fields: .*\bversion\b/,
  );
});
