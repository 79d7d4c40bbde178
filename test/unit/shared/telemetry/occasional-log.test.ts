// Each warning about a peer is logged at most once a minute.
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { createThrottledLog } from '../../../../src/shared/telemetry/throttled-log.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

function start() {
  const lines: { msg: string; peer: string; suppressed: number; others?: number }[] = [];
  const clock = new FakeClock();
  const log = pino({ level: 'warn' }, { write: (line) => void lines.push(JSON.parse(line)) });
  return { lines, clock, warn: createThrottledLog(log, clock) };
}

test('logs the first warning of a kind per peer and counts repeats for a minute', async () => {
  const { lines, clock, warn } = start();
  for (let repeat = 0; repeat < 10; repeat++) warn('cannot reach peer', 'n2', { code: 14 });
  warn('cannot reach peer', 'n3', {});
  for (const reason of ['copy', 'copy', 'removed']) warn('rejected a peer', 'n2', { reason });
  await clock.advance(59_999);
  warn('cannot reach peer', 'n2', {});
  expect(lines.map(({ msg, peer }) => `${msg} ${peer}`)).toEqual([
    'cannot reach peer n2',
    'cannot reach peer n3',
    'rejected a peer n2',
    'rejected a peer n2',
  ]);
  await clock.advance(1);
  warn('cannot reach peer', 'n2', {});
  expect(lines[4]).toMatchObject({ msg: 'cannot reach peer', peer: 'n2', suppressed: 10 });
});

test('tracks a bounded number of peers and evicts the oldest', () => {
  const { lines, warn } = start();
  for (let id = 0; id <= 256; id++) warn(`event ${id % 9}`, `${id}`, {});
  warn('event 4', '256', {});
  expect(lines).toHaveLength(257);
  warn('event 0', '0', {});
  expect(lines).toHaveLength(258);
});

test('limits and counts warnings about clients that keep changing their name (G17)', async () => {
  const { lines, clock, warn } = start();
  for (let id = 0; id < 1000; id++) warn('rejected a peer', `x${id}`, {});
  expect(lines).toHaveLength(32);
  warn('cannot reach peer', 'n2', {});
  expect(lines).toHaveLength(33);
  await clock.advance(60_000);
  warn('rejected a peer', 'x1001', {});
  warn('rejected a peer', 'x1002', {});
  expect(lines.slice(33).map(({ others }) => others)).toEqual([968, undefined]);
});
