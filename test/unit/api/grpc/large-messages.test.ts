// Decoding a request takes bounded time per step, however many fields its 4 MiB hold.
import { expect, test } from 'vitest';
import { defaultLimits } from '../../../support/default-limits.ts';
import { decode } from '../../../support/request-decoders.ts';
import { runSteps } from '../../../../src/shared/scheduling/time-slicing.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';

const { service } = clientConstructors().Registry;

/** 1 MiB of one repeated empty field, and a wrapper that nests a message as field 1. */
const flood = (key: number): Buffer => Buffer.alloc(1 << 20, Buffer.from([key, 0]));
const within = (inner: Buffer): Buffer =>
  Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x40]), inner]);

test('a decoder stops at its field limit at any nesting level', () => {
  const tooMany = 'request: has too many fields, limit 32768';
  expect(() => decode.deregister(flood(0x0a), defaultLimits)).toThrow(tooMany);
  expect(() => decode.register(within(flood(0x0a)), defaultLimits)).toThrow(tooMany);
  expect(() => decode.heartbeat(within(flood(0x0a)), defaultLimits)).toThrow(tooMany);
  expect(() => decode.register(within(flood(0x42)), defaultLimits)).toThrow(
    /^instance.tags: at least \d+ tags, limit 64$/,
  );
  expect(() => runSteps(decode.registerBatch(flood(0x0a), defaultLimits))).toThrow(
    /^instances: at least \d+ instances, limit 1000$/,
  );
});

test('a large batch is decoded in steps', () => {
  const instances = Array.from({ length: 1000 }, (_, at) => ({
    instance_id: `${at}`.repeat(30),
  }));
  const bytes = service.RegisterBatch.requestSerialize({ instances, request_id: 'r' });
  expect([...decode.registerBatch(bytes, defaultLimits)].length).toBeGreaterThan(3);
  const { instances: decoded, requestId } = runSteps(decode.registerBatch(bytes, defaultLimits));
  expect([decoded.length, requestId]).toEqual([1000, 'r']);
  expect(() => runSteps(decode.registerBatch(bytes.subarray(0, -1), defaultLimits))).toThrow(
    'is not a valid message',
  );
});
