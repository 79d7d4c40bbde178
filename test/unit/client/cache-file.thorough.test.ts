// The cache file on a real file system: sharing, limits, permissions and corruption.
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CacheFile } from '../../../src/client/cache/cache-file.ts';
import { processRuntime } from '../../../src/client/core/process.ts';

const DAY_MS = 86_400_000;
let directory: string;
let path: string;
let problems: string[];
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'rollcall-cache-'));
  path = join(directory, 'cache');
  problems = [];
});
afterEach(() => fs.rmSync(directory, { recursive: true }));

const open = (): CacheFile => new CacheFile(path, processRuntime, (text) => problems.push(text));
const valueOf = async (key: string): Promise<unknown> => (await open().read(key))?.value;

/** Saves one entry, as a process of its own would. */
async function save(key: string, value: unknown, ageMs = 0): Promise<void> {
  const file = open();
  const confirmedMs = processRuntime.now() - ageMs;
  file.track(key, () => ({ confirmedMs, value }))();
  await file.close();
}

test('processes share a file, and the more recently confirmed entry wins', async () => {
  await save('a', 'newer', 1000);
  await save('b', 'other');
  await save('a', 'older', 60_000);
  expect([await valueOf('a'), await valueOf('b')]).toEqual(['newer', 'other']);
  await Promise.all(Array.from({ length: 10 }, (_, at) => save(`key ${at}`, at)));
  expect([await valueOf('a'), problems, fs.readdirSync(directory)]).toEqual([
    'newer',
    [],
    ['cache'],
  ]);
});

test('an entry keeps its age, and is not used if that is a week or negative', async () => {
  await save('recent', 1, 6 * DAY_MS);
  await save('expired', 1, 8 * DAY_MS);
  await save('future', 1, -DAY_MS);
  const { confirmedMs = 0 } = (await open().read('recent')) ?? {};
  expect((processRuntime.now() - confirmedMs) / DAY_MS).toBeCloseTo(6);
  expect([await valueOf('expired'), await valueOf('future')]).toEqual([undefined, undefined]);
});

test('the oldest entries are dropped at the size limit, with a warning for its own', async () => {
  const large = 'x'.repeat(3 * 1024 * 1024);
  await save('old', large, 60_000);
  await save('new', large);
  expect([await valueOf('old'), (await valueOf('new')) === large, problems]).toEqual([
    undefined,
    true,
    [],
  ]);
  await save('huge', large + large);
  expect(problems).toEqual([expect.stringContaining('limit of 4194304 bytes')]);
});

test.each([
  ['truncated', () => fs.truncateSync(path, 100), 'corrupt'],
  ['empty', () => fs.truncateSync(path, 0), 'corrupt'],
  [
    'changed',
    () => fs.writeFileSync(path, fs.readFileSync(path, 'utf8').replace('10.0', '10.1')),
    'corrupt',
  ],
  ['too large', () => fs.truncateSync(path, 5 * 1024 * 1024), 'exceeds'],
  ['writable by anyone', () => fs.chmodSync(path, 0o666), 'another user'],
])('a file that is %s is ignored with a warning, and replaced', async (_, damage, reason) => {
  await save('a', '10.0.0.1');
  damage();
  expect(await valueOf('a')).toBeUndefined();
  expect(problems).toEqual([expect.stringMatching(`${path} is ignored: .*${reason}`)]);
  await save('a', '10.0.0.2');
  expect([await valueOf('a'), fs.statSync(path).mode & 0o777]).toEqual(['10.0.0.2', 0o600]);
});

test('a path that is not a regular file is left alone', async () => {
  fs.writeFileSync(join(directory, 'target'), 'precious');
  fs.symlinkSync('target', path);
  await save('a', 1);
  expect(fs.readFileSync(path, 'utf8')).toBe('precious');
  expect(problems).toEqual([
    expect.stringContaining('is ignored'),
    expect.stringContaining('is not up to date'),
  ]);
});

test('missing directories are created, and abandoned temporary files removed', async () => {
  path = join(directory, 'new', 'cache');
  await save('a', 1);
  for (const name of [`${path}.0123456789abcdef.tmp`, `${path}.other`]) {
    fs.writeFileSync(name, '');
    fs.utimesSync(name, 0, 0);
  }
  await save('a', 2);
  expect(fs.readdirSync(join(directory, 'new')).toSorted()).toEqual(['cache', 'cache.other']);
});

test('a file of another kind is left unchanged', async () => {
  fs.writeFileSync(path, 'a token\n');
  await save('a', 1);
  expect(fs.readFileSync(path, 'utf8')).toBe('a token\n');
  expect(problems.at(-1)).toContain('choose another path');
});
