// ByteWriter must match protobufjs byte for byte, because the logs, stored records and hashes of
// all versions depend on that encoding.
import * as fc from 'fast-check';
import protobuf from 'protobufjs/minimal.js';
import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../../src/core/registry/instance/byte-writer.ts';
import { forAll } from '../../../../support/properties.ts';

type Part = number | string | readonly Part[];

const { part } = fc.letrec<{ part: Part }>((tie) => ({
  part: fc.oneof(
    { depthSize: 'small' },
    fc.nat({ max: 0xffffffff }),
    fc.constantFrom(0, 127, 128, 16_383, 16_384, 2 ** 31, 2 ** 32 - 1),
    fc.string({ unit: 'binary', maxLength: 60 }),
    fc.string({ unit: 'grapheme', maxLength: 60 }),
    fc.constantFrom(
      'x'.repeat(127),
      'x'.repeat(128),
      'é'.repeat(9000),
      '\ud800',
      '\udc00'.repeat(50),
    ),
    fc.array(tie('part'), { maxLength: 6 }),
  ),
}));

function write(writer: ByteWriter | protobuf.Writer, parts: readonly Part[]): void {
  for (const one of parts) {
    if (typeof one === 'number') writer.uint32(one);
    else if (typeof one === 'string')
      writer.string(writer instanceof ByteWriter ? one : one.toWellFormed());
    else {
      writer.fork();
      write(writer, one);
      writer.ldelim();
    }
  }
}

test('matches protobufjs, with U+FFFD for lone surrogates, when reused for consecutive messages', async () => {
  const writer = new ByteWriter();
  await forAll([fc.array(part, { maxLength: 12 })], { numRuns: 1000 }, (parts) => {
    const expected = protobuf.Writer.create();
    write(expected, parts);
    write(writer.begin(), parts);
    expect(Buffer.compare(writer.finish(), expected.finish())).toBe(0);
  });
});
