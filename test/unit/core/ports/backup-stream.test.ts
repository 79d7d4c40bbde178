// The backup format: round trips, and rejection of any corrupt byte or block (G13).
import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { BackupEncoder, decodeBackup } from '../../../../src/core/ports/backup-stream.ts';
import { encodeChunk, SnapshotFormatError } from '../../../../src/core/ports/snapshot-stream.ts';
import { forAll } from '../../../support/properties.ts';
import { header } from './sample-header.ts';

const fileInfo = { savedAtMs: 1_800_000_000_000, nodeId: 'n2', softwareVersion: '1.2.3' };
const record = (at: number) => ({ key: `i/default/${at}`, value: new Uint8Array([at, 7]) });

/** The blocks of a backup with three chunks. */
function blocksOf(encoder = new BackupEncoder()): readonly Uint8Array[] {
  return [
    encoder.fileInfo(fileInfo),
    encoder.chunk(encodeChunk({ header, records: [record(1)], total: undefined }), false),
    encoder.chunk(
      encodeChunk({ header: undefined, records: [record(2), record(3)], total: undefined }),
      false,
    ),
    encoder.chunk(encodeChunk({ header: undefined, records: [record(4)], total: 4 }), true),
  ];
}

function readerOf(bytes: Buffer): (count: number) => Promise<Buffer> {
  let at = 0;
  return (count) => {
    const part = bytes.subarray(at, at + count);
    at += part.length;
    return Promise.resolve(part);
  };
}

async function partsOf(bytes: Buffer) {
  const parts = [];
  for await (const part of decodeBackup(readerOf(bytes))) parts.push(part);
  return parts;
}

const valid = Buffer.concat(blocksOf());

/** A first block with the given content and a valid checksum. */
function firstBlock(json: string): Buffer {
  const text = Buffer.from(json);
  const block = Buffer.alloc(9 + text.length);
  block.writeUInt32BE(text.length, 0);
  text.copy(block, 9);
  block.writeUInt32BE(crc32(block.subarray(8), crc32(block.subarray(0, 4))), 4);
  return block;
}

describe('a backup', () => {
  test('survives a round trip', async () => {
    const parts = await partsOf(valid);
    expect(parts[0]).toEqual({ kind: 'fileInfo', fileInfo });
    expect(parts[1]).toEqual({ kind: 'header', header });
    const keys = parts.flatMap((part) =>
      part.kind === 'records' ? part.records.map(({ key }) => key) : [],
    );
    expect(keys).toEqual([1, 2, 3, 4].map((at) => record(at).key));
    expect(parts.at(-1)).toEqual({ kind: 'end', total: 4 });
  });

  test('has a pinned encoding, so that existing files stay readable', () => {
    expect(crc32(valid).toString(16)).toBe('4b1d4cf3');
    expect(valid.toString('latin1', 0, 16)).toBe('rollcall backup\n');
  });

  test('is rejected if any bit is flipped', async () => {
    await forAll([fc.nat(valid.length - 1), fc.nat(7)], { numRuns: 500 }, async (at, bit) => {
      const bytes = Buffer.from(valid);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << bit);
      await expect(partsOf(bytes)).rejects.toBeInstanceOf(SnapshotFormatError);
    });
  });

  test('is rejected if truncated anywhere or followed by extra bytes', async () => {
    for (let length = 0; length < valid.length; length++) {
      await expect(partsOf(valid.subarray(0, length))).rejects.toBeInstanceOf(SnapshotFormatError);
    }
    const longer = Buffer.concat([valid, Buffer.of(0)]);
    await expect(partsOf(longer)).rejects.toThrow('data after the last block');
  });

  test('is rejected if a block is missing, duplicated, swapped or from another backup', async () => {
    const [first, second, third, last] = blocksOf().map((block) => Buffer.from(block));
    const other = new BackupEncoder();
    const [, , foreign] = [
      other.fileInfo({ ...fileInfo, savedAtMs: 5 }),
      other.chunk(encodeChunk({ header, records: [record(1)], total: undefined }), false),
      other.chunk(
        encodeChunk({ header: undefined, records: [record(2), record(3)], total: undefined }),
        false,
      ),
    ];
    const wrong = [
      [first, third, last],
      [first, second, last],
      [first, second, second, third, last],
      [first, third, second, last],
      [first, second, foreign, last],
      [second, third, last],
    ];
    for (const blocks of wrong) {
      const bytes = Buffer.concat(blocks.map((block) => block ?? Buffer.alloc(0)));
      await expect(partsOf(bytes)).rejects.toBeInstanceOf(SnapshotFormatError);
    }
  });

  test.for(['not JSON', 'null', '{"format": "one"}', '[1]'])(
    'whose first block is %s with a valid checksum is rejected with a typed error',
    async (json) => {
      const bytes = Buffer.concat([valid.subarray(0, 16), firstBlock(json)]);
      await expect(partsOf(bytes)).rejects.toBeInstanceOf(SnapshotFormatError);
    },
  );

  test('in an unknown format is rejected with an error that names the format', async () => {
    const block = firstBlock(JSON.stringify({ ...fileInfo, format: 2 }));
    const bytes = Buffer.concat([valid.subarray(0, 16), block]);
    await expect(partsOf(bytes)).rejects.toThrow(
      'the backup has format 2, this version reads format 1',
    );
  });

  test('with an oversized block is rejected before the block is read (G17)', async () => {
    const bytes = Buffer.from(valid);
    bytes.writeUInt32BE(0x7fffffff, 16);
    await expect(partsOf(bytes)).rejects.toThrow('a block of 2147483647 bytes, limit 8388608');
  });
});
