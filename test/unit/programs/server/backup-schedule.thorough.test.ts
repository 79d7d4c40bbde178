// Scheduled backups of a real node into a real directory, on a fake clock.
import { mkdirSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import type { RegistryNode } from '../../../../src/core/ports/registry-node.ts';
import {
  BackupSchedule,
  type BackupScheduleOptions,
} from '../../../../src/programs/server/backup-schedule.ts';
import { verifyBackup } from '../../../../src/core/storage/offline/backup-file.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { disposeAfterAll, tempDirForEach } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';

const HOUR = 3_600_000;
const { node } = disposeAfterAll(await startFixture());
const root = tempDirForEach('backups');
const directory = join(root, 'a', 'b');

const files = (): string[] => readdirSync(directory).toSorted();
const sequences = (): number[] => files().map((name) => Number(name.split('_')[3]));

/** The node's own clock is real, so the fake one starts at the same time. */
function clockAt(offsetMs: number): FakeClock {
  const clock = new FakeClock();
  clock.shiftWallClock(Date.now() + offsetMs - clock.unixNow());
  return clock;
}

type Source = Pick<RegistryNode, 'backup' | 'status'>;

/** The node, with a function that sees each part of a backup and can alter it or fail. */
const intercepted = (change: (part: Uint8Array) => Uint8Array | Promise<Uint8Array>): Source => ({
  status: () => node.status(),
  async *backup(options) {
    for await (const part of node.backup(options)) yield await change(part);
  },
});

async function start(
  overrides: Partial<BackupScheduleOptions> = {},
  source: Source = node,
  offsetMs = 1,
) {
  const clock = clockAt(offsetMs);
  const events: string[] = [];
  const log = pino({}, { write: (line) => events.push(JSON.parse(line).event) });
  const settings = { directory, everyMs: HOUR, keep: 2, dataDir: root, diskReserveBytes: 0 };
  const schedule = new BackupSchedule({ ...settings, clock, log, ...overrides });
  onTestFinished(() => schedule.stop());
  /** Advances the clock, and waits for the attempt that this starts. */
  const advance = async (byMs: number): Promise<void> => {
    await clock.advance(byMs);
    await until('the next attempt to be scheduled', () => clock.pendingTimers > 0);
  };
  schedule.start(source);
  await advance(0);
  return { clock, events, schedule, advance };
}

test('writes a private, verified backup at each interval, and retains the newest', async () => {
  const { advance, schedule, events } = await start();
  const path = join(directory, files().join());
  expect(basename(path)).toMatch(/^rollcall_[0-9a-f]{8}_n1_000001_\d{8}T\d{6}Z\.backup$/);
  expect((await verifyBackup(path)).fileInfo.nodeId).toBe('n1');
  expect([statSync(directory).mode & 0o777, statSync(path).mode & 0o777]).toEqual([0o700, 0o600]);
  await advance(HOUR - 1);
  expect([sequences(), schedule.state().ageMs]).toEqual([[1], HOUR - 1]);
  await advance(1);
  await advance(HOUR);
  expect([sequences(), schedule.state().ageMs]).toEqual([[2, 3], 0]);
  expect(events).toEqual(['backup_saved', 'backup_saved', 'backup_saved']);
});

test('restarts take the age and the schedule from the files, and rotate nothing', async () => {
  await (await start()).schedule.stop();
  for (let run = 0; run < 3; run++) await (await start()).schedule.stop();
  const { schedule, advance } = await start({}, node, HOUR / 2);
  expect(schedule.state().ageMs / HOUR).toBeCloseTo(0.5, 1);
  expect(sequences()).toEqual([1]);
  await advance(HOUR / 2);
  expect(sequences()).toEqual([1, 2]);
});

test('a clock that jumps changes neither the schedule nor the order of retention', async () => {
  const { clock, advance, schedule } = await start();
  clock.shiftWallClock(1000 * HOUR);
  await advance(HOUR / 2);
  expect([sequences(), schedule.state().ageMs]).toEqual([[1], HOUR / 2]);
  await advance(HOUR / 2);
  await schedule.stop();
  // The newest backup is now dated in the future, which must not postpone the next one.
  await start({}, node, -1000 * HOUR);
  expect(sequences()).toEqual([2, 3]);
});

test('deletes its own temporary files, and no file of another node, cluster or program', async () => {
  await (await start()).schedule.stop();
  const own = files().join();
  const others = [
    own.replace('_n1_', '_n1-b_'),
    `${own.replace('_n1_', '_n2_')}.0123abcd.partial`,
    own.replace(/_[0-9a-f]{8}_/, '_00000000_'),
    `${own}.gz`,
    'registry.backup',
  ];
  for (const name of [...others, `${own}.0123abcd.partial`])
    writeFileSync(join(directory, name), 'x');
  await start({ keep: 1 }, node, 2 * HOUR);
  expect(files().filter((name) => !name.includes('_000002_'))).toEqual(others.toSorted());
});

test('a corrupt backup found at startup is replaced, and deleted before an intact one', async () => {
  const first = await start();
  await first.advance(HOUR);
  await first.schedule.stop();
  truncateSync(join(directory, files()[1] ?? ''), 100);
  const { events } = await start();
  expect(events).toEqual(['backup_invalid', 'backup_saved']);
  expect(sequences()).toEqual([1, 3]);
});

test.for([
  ['a broken stream', () => Promise.reject(new Error('no leader is known')), 'no leader is known'],
  ['corrupt data', (part: Uint8Array) => part.toReversed(), 'is not an intact backup'],
] as const)('%s is reported and retried, and deletes nothing', async ([, fault, reason]) => {
  let isFaulty = false;
  const source = intercepted((part) => (isFaulty ? fault(part) : part));
  const { advance, schedule, events } = await start({ keep: 1 }, source);
  isFaulty = true;
  for (const delayMs of [HOUR, 5000, 9999, 1]) await advance(delayMs);
  expect(sequences()).toEqual([1]);
  expect(events).toEqual(['backup_saved', 'backup_failed', 'backup_failed', 'backup_failed']);
  const problem = expect.stringContaining(reason);
  expect(schedule.state()).toMatchObject({ failures: 3, problem, ageMs: HOUR + 15_000 });
  isFaulty = false;
  await advance(20_000);
  expect([sequences(), schedule.state().problem]).toEqual([[2], undefined]);
});

test('an unusable directory is reported until it is repaired', async () => {
  writeFileSync(join(root, 'a'), '');
  const { advance, schedule } = await start();
  expect(schedule.state().problem).toContain('ENOTDIR');
  rmSync(join(root, 'a'));
  await advance(5000);
  expect([sequences(), schedule.state().problem]).toEqual([[1], undefined]);
});

test('a backup does not use up the disk reserve of the data directory', async () => {
  const { schedule } = await start({ diskReserveBytes: Number.MAX_SAFE_INTEGER });
  expect([files(), schedule.state().problem]).toEqual([[], expect.stringContaining('reserve')]);
});

test('an old backup that cannot be deleted is reported, and causes no retry', async () => {
  const { advance, schedule } = await start({ keep: 1 });
  const old = join(directory, files().join());
  rmSync(old);
  mkdirSync(old);
  await advance(HOUR);
  await advance(HOUR - 1);
  expect(sequences()).toEqual([1, 2]);
  expect(schedule.state()).toMatchObject({
    failures: 1,
    problem: expect.stringContaining('deleted'),
  });
});

test('a backup that hangs is reported, and a shutdown deletes its temporary file', async () => {
  let resume: (() => void) | undefined;
  let hangs = false;
  const source = intercepted(async (part) => {
    if (hangs) await new Promise<void>((resolve) => (resume = resolve));
    return part;
  });
  const { clock, schedule, events } = await start({}, source);
  hangs = true;
  await clock.advance(HOUR + 600_001);
  await until('the backup to start', () => resume !== undefined);
  expect(schedule.state().problem).toContain('running for over 10 minutes');
  expect(files()[1]).toMatch(/\.partial$/);
  const stopped = schedule.stop();
  resume?.();
  await stopped;
  expect([sequences(), events, clock.pendingTimers]).toEqual([[1], ['backup_saved'], 0]);
});

test('a node waits until it has joined, and 30 s more for a leader, before it reports a failure', async () => {
  let status = { ...node.status(), leaderId: '', clusterUuid: '' };
  const source = intercepted(() => Promise.reject(new Error('no leader is known')));
  const { advance, schedule, events } = await start({}, { ...source, status: () => status });
  await advance(120_000);
  status = { ...node.status(), leaderId: '' };
  await advance(29_999);
  expect([events, schedule.state().problem]).toEqual([[], undefined]);
  await advance(1);
  expect(schedule.state().problem).toContain('no leader is known');
});

const settingsOf = (flags: Record<string, string>) =>
  loadConfig({
    flags: new Map(Object.entries({ 'node-id': 'n1', 'data-dir': '/data', ...flags })),
    environment: { HOME: '/home/a' },
    readFile: () => '',
  }).config.backups;

test('backups are off by default, and hourly for a day with only a directory', () => {
  expect(settingsOf({})).toBeUndefined();
  expect(settingsOf({ 'backup-dir': '~/b' })).toEqual({
    directory: '/home/a/b',
    everyMs: HOUR,
    keep: 24,
  });
  expect(settingsOf({ 'backup-dir': '/data-b', 'backup-every': '1h 30m' })?.everyMs).toBe(
    1.5 * HOUR,
  );
});

test.for([
  [{ 'backup-keep': '3' }, '--backup-dir: required together with --backup-keep'],
  [{ 'backup-dir': '/data/..b/' }, '--backup-dir: is inside the data directory'],
  [{ 'backup-dir': '/b', 'backup-every': '60' }, '--backup-every: must be a duration from 1s'],
  [{ 'backup-dir': '/b', 'backup-keep': '0' }, '--backup-keep: must be a whole number, 1 to'],
] as const)('%j is rejected', ([flags, message]) => {
  expect(() => settingsOf(flags)).toThrow(message);
});
