// Tests that history files round-trip and that invalid ones are rejected.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { recordMessage } from '../../grpc-records.ts';
import { tempDirForEach } from '../../hooks.ts';
import { instanceMessage } from '../../instance-message.ts';
import type { ClientEvent } from './event.ts';
import { HistoryFile } from './history-file.ts';
import { parseEvent, readEvents } from './read-events.ts';

const instance = instanceMessage({
  instance_id: 'a',
  service_name: 'orders',
  metadata: { mark: 'm1' },
  tags: ['t'],
  port: 80,
  ttl_ms: 9000,
});
/** The message as a watcher records it. */
const recorded = recordMessage(
  {
    revision: '2',
    resume_token: '',
    reset: false,
    more: false,
    age_ms: 250,
    call_policies: [],
    unreadable_services: [],
    exempt_services: [],
    membership_index: '1',
    changes: [
      { kind: 'PUT', instance, reason: '', actor: 'ann' },
      { kind: 'REMOVE', instance, reason: 'ttl_expired', actor: '' },
    ],
  },
  8,
);
const events: readonly ClientEvent[] = [
  { kind: 'watch', watcher: 'w', acknowledges: true, atMs: 1 },
  { kind: 'watch', watcher: 'some', service: 'orders', atMs: 1.5 },
  {
    kind: 'write',
    client: 'c',
    write: {
      kind: 'register',
      instanceId: 'a',
      mark: 'm1',
      invokedAtMs: 2.25,
      returnedAtMs: 3,
      outcome: 'acknowledged',
      revision: 1,
      changed: true,
      generation: 0,
      ttlMs: 2000,
      effect: { kind: 'put', mark: 'm1', lifecycle: 'serving', mayExpire: true },
      answers: ['revision 1', 'revision 1'],
    },
  },
  {
    kind: 'read',
    read: {
      client: 'c',
      consistency: 'bounded',
      invokedAtMs: 4,
      returnedAtMs: 5,
      minRevision: 1,
      maxStalenessMs: 500,
      revision: 1,
      instances: [['a', 'orders …']],
      values: [['a', 'm1 serving']],
    },
  },
  { kind: 'readFailed', client: 'c', atMs: 6, code: 'UNAVAILABLE no_quorum' },
  {
    kind: 'beat',
    beat: { instanceId: 'a', generation: 0, sentAtMs: 6, endedAtMs: 7, outcome: 'fenced' },
  },
  { kind: 'keep', keep: { instanceId: 'a', fromMs: 1, toMs: 7 } },
  { kind: 'drain', drain: { instanceId: 'a', invokedAtMs: 6, returnedAtMs: 7, pending: 1 } },
  { kind: 'served', served: { instanceId: 'a', atMs: 7, up: false } },
  { kind: 'left', watcher: 'w', atMs: 7, broken: true },
  { kind: 'resumed', watcher: 'w', atMs: 8, endpoint: '127.0.0.1:1' },
  {
    kind: 'message',
    watcher: 'w',
    message: recorded,
  },
  { kind: 'stalled', client: 'c', fromMs: 9, toMs: 10 },
];

const directory = tempDirForEach('history');
const path = join(directory, 'c.history.jsonl');

async function readAll(): Promise<readonly ClientEvent[]> {
  const found: ClientEvent[] = [];
  const { cutShort } = await readEvents(path, (event) => found.push(event));
  expect(cutShort).toBe(false);
  return found;
}

describe('the history of a client process', () => {
  test('round-trips events of every kind, beyond the buffer size', async () => {
    const file = new HistoryFile(path);
    for (let round = 0; round < 300; round++) for (const event of events) file.write(event);
    file.end();
    const read = await readAll();
    expect(read.length).toBe(300 * events.length);
    expect(read.slice(-events.length)).toEqual(events);
  });

  test('contains the flushed events before the process exits', async () => {
    const file = new HistoryFile(path);
    for (const event of events) file.write(event);
    file.flush();
    expect(await readAll()).toEqual(events);
    file.end();
  });

  test('ignores events after it has ended', async () => {
    const file = new HistoryFile(path);
    file.end();
    for (const event of events) file.write(event);
    file.end();
    expect(await readAll()).toEqual([]);
  });

  test('may end in a partial line, which is skipped and reported', async () => {
    const file = new HistoryFile(path);
    for (const event of events) file.write(event);
    file.end();
    appendFileSync(path, '{"kind":"keep","keep":{"inst');
    const found: ClientEvent[] = [];
    const end = await readEvents(path, (event) => found.push(event));
    expect(end).toEqual({ lines: events.length, cutShort: true });
    expect(found).toEqual(events);
  });

  test.for([
    ['half an event', '{"kind":"keep","keep":{"inst'],
    ['an event in which a field was altered', '{"kind":"watch","watcher":"w","atMs":"1"}'],
    ['an empty line', ''],
  ] as const)('is rejected with file and line number if a line is %s', async ([, line]) => {
    const file = new HistoryFile(path);
    for (const event of events) file.write(event);
    file.end();
    appendFileSync(path, `${line}\n`);
    await expect(readAll()).rejects.toThrow(
      `${path}: line ${events.length + 1} is not a valid event`,
    );
  });

  test.for([
    ['of an unknown kind', { kind: 'sleep', atMs: 1 }],
    ['with an extra field', { kind: 'watch', watcher: 'w', atMs: 1, more: true }],
    ['without its time', { kind: 'watch', watcher: 'w' }],
    ['with a null time', { kind: 'watch', watcher: 'w', atMs: null }],
    ['with a string as time', { kind: 'keep', keep: { instanceId: 'a', fromMs: 'now', toMs: 2 } }],
    ['that is a list', []],
  ] as const)('is rejected if it has an event %s', ([, value]) => {
    expect(() => parseEvent(value)).toThrow();
  });
});
