// Message reassembly from chunks of any size, and the memory cost of a declared length.
import { getHeapStatistics } from 'node:v8';
import { deflateSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { decompress, MessageReader } from '../../../../../src/shared/net/grpc/message-reader.ts';

const MAX = 1 << 23;

function prefixFor(bytes: number): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(bytes, 1);
  return head;
}

test.for([1000, 16_384, 70_000])('reassembles messages from %i-byte chunks', (partBytes) => {
  const lengths = [0, 1, 65_530, 65_531, 65_532, 131_067, 131_068, 1_000_000];
  const bodies = lengths.map((length, at) => Buffer.alloc(length, `${at}abc`));
  const all = Buffer.concat(bodies.flatMap((body) => [prefixFor(body.length), body]));
  const got: Buffer[] = [];
  const reader = new MessageReader(MAX, {
    consumeMessage: (one) => got.push(one.subarray(5)) > 0,
  });
  for (let at = 0; at < all.length; at += partBytes) reader.read(all.subarray(at, at + partBytes));
  expect(got.map(({ length }) => length)).toEqual(lengths);
  expect(Buffer.concat(got).equals(Buffer.concat(bodies))).toBe(true);
});

test('a large declared length allocates little memory', () => {
  const before = getHeapStatistics().external_memory;
  const readers = Array.from({ length: 50 }, () => {
    const reader = new MessageReader(MAX, { consumeMessage: () => true });
    for (const part of [prefixFor(MAX), Buffer.from('x')]) reader.read(part);
    return reader;
  });
  expect(readers).toHaveLength(50);
  expect(getHeapStatistics().external_memory - before).toBeLessThan(50 * 100_000);
});

test.for([
  ['gzip', gzipSync],
  ['deflate', deflateSync],
] as const)('small %s messages keep little memory alive', ([encoding, compress]) => {
  const body = compress('hello');
  const messages = Array.from({ length: 1000 }, () => decompress(body, encoding, MAX));
  const buffers = [...new Set(messages.map(({ buffer }) => buffer))];
  expect(buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(1 << 20);
  for (const message of [Buffer.alloc(0), Buffer.alloc(100_000, 'abc')])
    expect(decompress(compress(message), encoding, MAX).equals(message)).toBe(true);
});
