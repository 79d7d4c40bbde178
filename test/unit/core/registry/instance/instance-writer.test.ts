// The fast record encoder must match protobufjs and msgpackr byte for byte, because the logs,
// stored records, hashes and clients of all versions depend on that encoding.
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { pack } from '../../../../../src/shared/msgpack/positional.ts';
import {
  encodeInstance,
  writeStoredInstance,
} from '../../../../../src/core/registry/instance/instance-writer.ts';
import { LIFECYCLE_NUMBER } from '../../../../../src/core/registry/instance/lifecycle.ts';
import { forAll } from '../../../../support/properties.ts';

const root = protobuf.loadSync('proto/rollcall/v1/registry.proto');
const Instance = root.lookupType('rollcall.v1.Instance');

const edges = [0, 127, 128, 255, 256, 16_383, 65_535, 65_536, 2 ** 31 - 1, 2 ** 31];
const count = fc.oneof(
  fc.constantFrom(...edges, 2 ** 32 - 1, 2 ** 32, 2 ** 35, 1_700_000_000_000),
  fc.maxSafeNat(),
);
const binary = fc.oneof(
  fc.uint8Array({ maxLength: 300 }),
  fc.constantFrom(255, 256, 65_500, 65_536).map((length) => new Uint8Array(length).fill(7)),
);
const fields = fc.record({
  serviceName: fc.oneof(
    fc.stringMatching(/^[a-z0-9.-]{0,70}$/),
    fc.string({ unit: 'grapheme', maxLength: 40 }),
    fc.constantFrom('s'.repeat(255), 's'.repeat(256), 's'.repeat(2000), 'é'.repeat(300)),
  ),
  status: fc.constantFrom('starting', 'healthy', 'unhealthy', 'draining'),
  generation: count.map(revision),
  revision: count.map(revision),
  registeredAtMs: count,
  lastHeartbeatMs: count,
  ttlMs: count,
  maintenance: fc.boolean(),
  lifecycle: fc.constantFrom('serving', 'starting', 'draining'),
});

test('a record matches the output of protobufjs and msgpackr', async () => {
  await forAll(
    [binary, fields, fc.option(binary, { nil: undefined })],
    { numRuns: 500 },
    (body, record, health) => {
      const { serviceName, ttlMs, lifecycle, maintenance, ...rest } = record;
      const { generation, revision: at, registeredAtMs, lastHeartbeatMs } = rest;
      const trailer = Instance.encode(
        Instance.fromObject({
          ...rest,
          status: rest.status.toUpperCase(),
          lifecycle: lifecycle.toUpperCase(),
          ...(maintenance ? { maintenance } : {}),
        }),
      ).finish();
      const expected = Buffer.concat([body, trailer]);
      expect(Buffer.compare(encodeInstance(body, record), expected)).toBe(0);

      const { stored, encodedFrom } = writeStoredInstance(body, record, health);
      expect(Buffer.compare(stored.subarray(encodedFrom), expected)).toBe(0);
      const numbers = [ttlMs, generation, at, registeredAtMs, lastHeartbeatMs, body.length];
      const packed = pack([
        health === undefined ? 1 : 2,
        serviceName,
        LIFECYCLE_NUMBER[lifecycle],
        maintenance,
        ...numbers,
        ...(health === undefined ? [] : [health]),
        new Uint8Array(expected),
      ]);
      expect(Buffer.compare(stored, packed)).toBe(0);
    },
  );
});
