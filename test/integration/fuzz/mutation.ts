// Byte mutations typical of disks, networks and other programs, as shrinkable fast-check values.
import * as fc from 'fast-check';
import { tagged } from '../../support/properties.ts';

/** Boundary values for lengths and counts that a parser may fail to validate. */
const extremes = [0, 1, 0x7f, 0x80, 0xff, 0x100, 0xffff, 0x7fffffff, 0x80000000, 0xffffffff];

const editAt = (offset: fc.Arbitrary<number>) =>
  fc.oneof(
    tagged('flip', { at: offset, bit: fc.nat(7) }),
    tagged('set', { at: offset, byte: fc.nat(255) }),
    tagged('truncate', { at: offset }),
    tagged('cut', { at: offset, length: fc.integer({ min: 1, max: 600 }) }),
    tagged('zero', { at: offset, length: fc.constantFrom(1, 4, 8, 512, 1024) }),
    tagged('insert', { at: offset, bytes: fc.uint8Array({ maxLength: 40 }) }),
    tagged('repeat', {
      at: offset,
      length: fc.integer({ min: 1, max: 520 }),
      times: fc.integer({ min: 1, max: 9 }),
    }),
    tagged('splice', { at: offset, other: offset, from: offset }),
    tagged('number', {
      at: offset,
      value: fc.constantFrom(...extremes),
      width: fc.constantFrom(1, 2, 4),
      little: fc.boolean(),
    }),
  );

type Edit = ReturnType<typeof editAt> extends fc.Arbitrary<infer T> ? T : never;

const anywhere = fc.nat(2 ** 31 - 1);
/** The number of bytes after a hot offset that count as part of it. */
const hotBytes = 95;

/**
 * One of the inputs after one to six edits, which may splice in pieces of the others. `hot` lists
 * header offsets, which are mutated more often.
 */
export function mutated(
  inputs: readonly Buffer[],
  hot: readonly number[] = [0],
): fc.Arbitrary<Buffer> {
  const near = fc.tuple(fc.constantFrom(...hot), fc.nat(hotBytes)).map(([at, delta]) => at + delta);
  const edits = fc.array(editAt(fc.oneof(anywhere, near)), { minLength: 1, maxLength: 6 });
  return fc.tuple(fc.nat(inputs.length - 1), edits).map(([which, chosen]) => {
    const original: Buffer = Buffer.from(inputs[which] ?? Buffer.alloc(0));
    return chosen.reduce<Buffer>((bytes, one) => edited(bytes, one, inputs), original);
  });
}

/** The result must not share memory with an input. */
function edited(bytes: Buffer, change: Edit, inputs: readonly Buffer[]): Buffer {
  const at = change.at % (bytes.length + 1);
  switch (change.kind) {
    case 'flip':
      if (at < bytes.length) bytes[at] = (bytes[at] ?? 0) ^ (1 << change.bit);
      return bytes;
    case 'set':
      if (at < bytes.length) bytes[at] = change.byte;
      return bytes;
    case 'truncate':
      return bytes.subarray(0, at);
    case 'cut':
      return Buffer.concat([bytes.subarray(0, at), bytes.subarray(at + change.length)]);
    case 'zero':
      return bytes.fill(0, at, Math.min(bytes.length, at + change.length));
    case 'insert':
      return Buffer.concat([bytes.subarray(0, at), change.bytes, bytes.subarray(at)]);
    case 'repeat': {
      const piece = bytes.subarray(at, at + change.length);
      const pieces = Array.from({ length: change.times }, () => piece);
      return Buffer.concat([bytes.subarray(0, at), ...pieces, bytes.subarray(at)]);
    }
    case 'splice': {
      const other = inputs[change.other % inputs.length] ?? Buffer.alloc(0);
      return Buffer.concat([
        bytes.subarray(0, at),
        other.subarray(change.from % (other.length + 1)),
      ]);
    }
    case 'number': {
      const { value, width, little } = change;
      if (at + width > bytes.length) return bytes;
      const kept = value % 256 ** width;
      if (little) bytes.writeUIntLE(kept, at, width);
      else bytes.writeUIntBE(kept, at, width);
      return bytes;
    }
  }
}
