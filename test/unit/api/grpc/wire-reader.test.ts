// The cache of recent strings never changes what `readText` returns or rejects.
import * as fc from 'fast-check';
import protobuf from 'protobufjs/minimal.js';
import { expect, test } from 'vitest';
import { readText } from '../../../../src/api/grpc/wire-reader.ts';

const read = (bytes: Uint8Array): string =>
  readText(protobuf.Reader.create(protobuf.Writer.create().bytes(bytes).finish()), 'zone');

test('distinguishes strings that share a cache slot', () => {
  // More strings of one length than the cache has slots, each read twice.
  const texts = Array.from({ length: 5000 }, (_, n) => `pod-${10_000 + n}`);
  const twice = [...texts, ...texts];
  expect(twice.map((text) => read(Buffer.from(text)))).toEqual(twice);
});

test('returns any UTF-8 string unchanged, also when it repeats', () => {
  fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 40 }), (text) => {
      expect([read(Buffer.from(text)), read(Buffer.from(text))]).toEqual([text, text]);
    }),
  );
});

test('rejects Latin-1 bytes after the same characters were read as UTF-8', () => {
  for (let n = 0; n < 5000; n++) {
    const text = `é${n}ü`;
    expect(read(Buffer.from(text))).toBe(text);
    expect(() => read(Buffer.from(text, 'latin1'))).toThrow('is not valid UTF-8');
  }
});
