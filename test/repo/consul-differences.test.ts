// The reference of the Consul-compatible API lists what the differential suite tolerates.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { KNOWN_NAMES } from '../e2e/interop/consul/differential-known.ts';

test('the reference lists exactly the known differences from Consul', () => {
  const page = readFileSync(
    join(import.meta.dirname, '../../docs/reference/consul-api.md'),
    'utf8',
  );
  const listed = [...page.matchAll(/^- \*\*([a-z-]+)\*\*:/gm)].map(([, name = '']) => name);
  expect(listed.toSorted()).toEqual(KNOWN_NAMES.toSorted());
});
