// The snapshot format: round trips, a pinned encoding for other versions, and invalid input.
import { Buffer } from 'node:buffer';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { UnknownFormatError } from '../../../../src/shared/lib/unknown-format.ts';
import {
  type ChunkContent,
  decodeChunk,
  encodeChunk,
  SnapshotFormatError,
} from '../../../../src/core/ports/snapshot-stream.ts';
import { forAll } from '../../../support/properties.ts';
import { header } from './sample-header.ts';

const record = (key: string, ...value: readonly number[]) => ({
  key,
  value: new Uint8Array(value),
});
const only = { first: true, last: true };

/** Converts values to plain arrays, so that a view equals its copy. */
const plain = ({ header: head, records, total }: ChunkContent) => ({
  head,
  records: records.map(({ key, value }) => [key, [...(value ?? [])]]),
  total,
});

describe('a chunk', () => {
  test('survives a round trip', async () => {
    const text = fc.string({ unit: 'grapheme', maxLength: 40 });
    const rows = fc.array(fc.tuple(text, fc.uint8Array({ maxLength: 200 })), { maxLength: 20 });
    await forAll(
      [rows, fc.boolean(), fc.boolean(), fc.maxSafeNat()],
      { numRuns: 100 },
      (all, first, last, count) => {
        const content = {
          header: first ? header : undefined,
          records: all.map(([key, value]) => ({ key, value })),
          total: last ? count : undefined,
        };
        expect(plain(decodeChunk(encodeChunk(content), { first, last }))).toEqual(plain(content));
      },
    );
  });

  test('has a pinned encoding: a snapshot of one record', () => {
    const bytes = encodeChunk({ header, records: [record('i a b', 7, 8)], total: 1 });
    expect(Buffer.from(bytes).toString('latin1')).toBe(
      'rollcall snapshot\0\0\0\x01\0\0\0\xca' +
        '{"clusterId":"test","clusterUuid":"0123456789abcdef0123456789abcdef","index":4711,"term":3,' +
        '"configurationIndex":12,"configuration":"AQL/","revision":900,"registryTimeMs":12345,' +
        '"hash":"00ff00ff00ff00ff"}' +
        '\x01\0\0\0\x05\0\0\0\x02i a b\x07\x08' +
        '\0\0\0\0\0\0\0\0\x01',
    );
  });

  const valid = Buffer.from(encodeChunk({ header, records: [record('k', 1)], total: 1 }));
  const changed = (text: string, to: string): Buffer =>
    Buffer.from(valid.toString('latin1').replace(text, to), 'latin1');

  test.for<[string, Buffer, { readonly first: boolean; readonly last: boolean }]>([
    ['in another format', Buffer.from('level'), only],
    ['that is empty', Buffer.alloc(0), only],
    ['that is cut off', valid.subarray(0, -1), only],
    ['cut off in a record', valid.subarray(0, -10), { first: true, last: false }],
    ['with trailing bytes', Buffer.concat([valid, Buffer.from([0])]), only],
    ['whose header is not JSON', changed('{"cl', '("cl'), only],
    ['whose index is a string', changed('"index":4711', '"index":"47"'), only],
    [
      'whose configuration index is after its index',
      changed('"configurationIndex":12', '"configurationIndex":9999'),
      only,
    ],
    [
      'without a configuration',
      changed('"configurationIndex":12', '"configurationIndex":0 '),
      only,
    ],
    ['that ends although more should follow', valid, { first: true, last: false }],
  ])('is rejected: one %s', ([, bytes, position]) => {
    expect(() => decodeChunk(bytes, position)).toThrow(SnapshotFormatError);
  });

  test('in a later format is rejected with an error that names both formats', () => {
    const later = changed('\x01\0\0\0\xca', '\x03\0\0\0\xca');
    expect(() => decodeChunk(later, only)).toThrow(UnknownFormatError);
    expect(() => decodeChunk(later, only)).toThrow(
      'the snapshot has format 3, this version reads formats 1 and 2',
    );
  });

  test('decodes or throws a typed error after any mutation', async () => {
    await forAll(
      [fc.nat(valid.length - 1), fc.nat(255), fc.boolean()],
      { numRuns: 2000 },
      (where, value, cut) => {
        const bytes = Buffer.from(cut ? valid.subarray(0, where) : valid);
        if (!cut) bytes[where] = value;
        try {
          decodeChunk(bytes, only);
        } catch (error) {
          if (!(error instanceof UnknownFormatError))
            expect(error).toBeInstanceOf(SnapshotFormatError);
        }
      },
    );
  });
});
