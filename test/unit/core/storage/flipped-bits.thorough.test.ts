// check-data detects a flipped bit in every kind of data file and reports it in the exit code. A
// directory without node data also fails the check.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { stateHasher } from '../../../../src/core/registry/index.ts';
import { readIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import { tableCorruption } from '../../../../src/core/storage/state/leveldb-blocks.ts';
import {
  findCorruptFiles,
  logCorruption,
} from '../../../../src/core/storage/state/leveldb-files.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { inspectLog } from '../../../../src/core/storage/wal/inspect.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { copyDataDir, makeDataDir } from '../../../support/data-dirs.ts';
import { tempDirForAll } from '../../../support/hooks.ts';

/** Its state is in a table, because LevelDB was reopened. */
let reopened: string;
const root = tempDirForAll('bits');
/** Its state is in LevelDB's log. */
const fresh = join(root, 'fresh');
beforeAll(async () => {
  await makeDataDir(fresh, { instances: 30, flushedAt: 20 });
  reopened = copyDataDir(fresh, root);
  const owner = (await readIdentity(reopened))?.incarnation ?? '';
  await (await openStateStore(join(reopened, 'state'), { stateHasher, owner })).close();
});

/** The largest matching file. */
function fileOf(directory: string, kind: RegExp): string {
  const found = readdirSync(directory).filter((name) => kind.test(name));
  const sized = found.map((name) => [readFileSync(join(directory, name)).length, name] as const);
  const [largest] = sized.toSorted(([a], [b]) => b - a);
  return join(directory, largest?.[1] ?? 'none');
}

function flipped(bytes: Buffer, at: number, bit = at % 8): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(at) ^ (1 << bit), at);
  return copy;
}

async function check(directory: string): Promise<{ readonly code: number; readonly text: string }> {
  const context = new FakeContext();
  const code = await runProgram(['check-data', '--data-dir', directory], context, '0.0.0');
  return { code, text: context.out.join('\n') };
}

describe('a flipped bit is detected', () => {
  test.for([
    ["LevelDB's log", () => fileOf(join(fresh, 'state'), /\.log$/), logCorruption],
    ["LevelDB's manifest", () => fileOf(join(reopened, 'state'), /^MANIFEST/), logCorruption],
    ['a table', () => fileOf(join(reopened, 'state'), /\.ldb$/), tableCorruption],
  ] as const)('in any byte of %s', ([, file, damageOf]) => {
    const bytes = readFileSync(file());
    expect(bytes.length).toBeGreaterThan(40);
    expect(damageOf(bytes)).toBeUndefined();
    const missed: string[] = [];
    for (const at of bytes.keys()) {
      for (let bit = 0; bit < 8; bit++) {
        if (damageOf(flipped(bytes, at, bit)) === undefined) missed.push(`bit ${bit} of ${at}`);
      }
    }
    expect(missed).toEqual([]);
  });

  test('in any written byte of the log, and after its end', async () => {
    const path = join(reopened, 'wal', '0000000001.wal');
    const owner = (await readIdentity(reopened))?.incarnation ?? '';
    const bytes = readFileSync(path);
    const end = bytes.findLastIndex((byte) => byte !== 0);
    const missed: number[] = [];
    for (let at = 0; at < bytes.length; at += at < end ? 37 : 4099) {
      writeFileSync(path, flipped(bytes, at));
      const log = await inspectLog(join(reopened, 'wal'), owner).catch(() => undefined);
      if (log !== undefined) missed.push(at);
    }
    writeFileSync(path, bytes);
    expect(missed).toEqual([]);
  });

  test('by check-data where LevelDB ignores it: exit code 11', async () => {
    const directory = copyDataDir(fresh, root);
    const file = fileOf(join(directory, 'state'), /\.log$/);
    const bytes = readFileSync(file);
    writeFileSync(file, flipped(bytes, bytes.length - 5));
    const { code, text } = await check(directory);
    expect(text).toMatch(/damaged +state +state\/\d+\.log is corrupt: the record at/);
    expect(text).toMatch(/ is corrupt\.$/);
    expect(code).toBe(11);
  });

  test('in the footer of a table in use, but not in one that a compaction has abandoned', async () => {
    const directory = copyDataDir(reopened, root);
    const state = join(directory, 'state');
    const table = fileOf(state, /\.ldb$/);
    const unfinished = readFileSync(table).subarray(0, -100);
    writeFileSync(join(state, '000099.ldb'), unfinished);
    writeFileSync(join(state, '000100.ldb'), '');
    expect(await check(directory)).toMatchObject({ code: 0 });
    writeFileSync(table, unfinished);
    expect(await findCorruptFiles(state)).toEqual([
      { name: basename(table), reason: 'corrupt footer' },
    ]);
  });

  test('with no false positives for intact files or a truncated last write', async () => {
    expect(await findCorruptFiles(join(fresh, 'state'))).toEqual([]);
    expect(await findCorruptFiles(join(reopened, 'state'))).toEqual([]);
    const log = readFileSync(fileOf(join(fresh, 'state'), /\.log$/));
    for (const cut of [1, 100, log.length - 3]) {
      expect(logCorruption(log.subarray(0, log.length - cut)), `${cut}`).toBeUndefined();
    }
  });
});

describe('a directory without node data fails the check', () => {
  test.for([
    ['an empty one', [], /is empty: a node started here is a new node/],
    ['another one', ['notes.txt'], /no identity\.json here/],
  ] as const)('%s', async ([, files, message]) => {
    const directory = mkdtempSync(join(root, 'none-'));
    for (const name of files) writeFileSync(join(directory, name), '');
    const { code, text } = await check(directory);
    expect(text).toMatch(message);
    expect(text).toMatch(/ contains no node data\.$/);
    expect(code).toBe(1);
    expect(readdirSync(directory)).toEqual(files);
  });

  test('the parent of several data directories, which are listed', async () => {
    const parent = mkdtempSync(join(root, 'above-'));
    for (const name of ['n2', 'n1']) {
      mkdirSync(join(parent, name));
      writeFileSync(join(parent, name, 'identity.json'), '');
    }
    const { code, text } = await check(parent);
    expect(text).toContain('Subdirectories contain node data: check n1, n2.');
    expect(code).toBe(1);
  });
});
