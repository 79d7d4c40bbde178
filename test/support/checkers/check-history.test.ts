// Tests the checkers: a valid history passes, and each injected violation is reported under the
// right guarantee.
import { describe, expect, test } from 'vitest';
import { putOf } from './change-records.ts';
import { checkHistory } from './check-history.ts';
import { remove } from './history-fixture.ts';
import type { ChangeRecord, History, WatchMessageRecord, WriteRecord } from './history.ts';

const put = (instanceId: string, mark: string) => putOf(instanceId, mark, `content of ${mark}`);

function message(revision: number, ...changes: ChangeRecord[]): WatchMessageRecord {
  return { atMs: revision * 10, revision, reset: false, more: false, changes };
}
const reset = (revision: number, ...changes: ChangeRecord[]): WatchMessageRecord => ({
  ...message(revision, ...changes),
  reset: true,
});

function acknowledged(
  kind: WriteRecord['kind'],
  instanceId: string,
  mark: string,
  revision: number,
): WriteRecord {
  return {
    kind,
    instanceId,
    mark,
    revision,
    changed: true,
    outcome: 'acknowledged',
    invokedAtMs: revision * 10,
    returnedAtMs: revision * 10 + 5,
  };
}

/**
 * Three registrations, a status change and a removal, with a full, a merged and a reset watcher.
 */
const valid: History = {
  writes: [
    acknowledged('register', 'a', 'm1', 1),
    acknowledged('register', 'b', 'm2', 2),
    acknowledged('setStatus', 'a', 'm3', 3),
    acknowledged('deregister', 'b', 'm4', 4),
    acknowledged('register', 'c', 'm5', 5),
    { ...acknowledged('register', 'd', 'm6', 0), outcome: 'rejected', changed: false },
    { ...acknowledged('register', 'e', 'm7', 0), outcome: 'unknown', changed: false },
  ],
  watches: [
    {
      watcher: 'all',
      messages: [
        reset(0),
        message(1, put('a', 'm1')),
        message(2, put('b', 'm2')),
        message(2),
        message(3, put('a', 'm3')),
        message(4, remove('b', 'm4')),
        message(5, put('c', 'm5')),
      ],
    },
    {
      watcher: 'merged',
      messages: [
        reset(0),
        message(1, put('a', 'm1')),
        message(4, put('a', 'm3'), remove('b', 'm4')),
        message(5, put('c', 'm5')),
      ],
    },
    {
      watcher: 'reset',
      messages: [
        reset(0),
        message(1, put('a', 'm1')),
        { ...reset(5, put('a', 'm3')), more: true },
        message(5, put('c', 'm5')),
      ],
    },
  ],
  finals: [
    {
      node: 'n1',
      revision: 5,
      instances: new Map([
        ['a', 'content of m3'],
        ['c', 'content of m5'],
      ]),
    },
  ],
};

function withMessages(watcher: string, messages: readonly WatchMessageRecord[]): History {
  const watches = valid.watches.map((watch) =>
    watch.watcher === watcher ? { watcher, messages } : watch,
  );
  return { ...valid, watches };
}

const all = valid.watches[0]?.messages ?? [];
const merged = valid.watches[1]?.messages ?? [];
const without = (position: number): WatchMessageRecord[] => all.toSpliced(position, 1);
const withWrite = (changed: WriteRecord): History => ({
  ...valid,
  writes: valid.writes.map((write) => (write.mark === changed.mark ? changed : write)),
});

const injected: readonly { name: string; guarantee: string; history: History }[] = [
  {
    name: 'a skipped revision between two messages',
    guarantee: 'G5',
    history: withMessages('merged', merged.toSpliced(2, 1, message(4, remove('b', 'm4')))),
  },
  {
    name: 'a repeated message',
    guarantee: 'G5',
    history: withMessages('all', all.toSpliced(2, 0, message(1, put('a', 'm1')))),
  },
  {
    name: 'a revision split in two messages',
    guarantee: 'G5',
    history: withMessages('merged', [
      reset(0),
      message(1, put('a', 'm1')),
      message(4, put('a', 'm3')),
      message(4, remove('b', 'm4')),
      message(5, put('c', 'm5')),
    ]),
  },
  {
    name: 'a progress notification ahead of an undelivered change',
    guarantee: 'G5',
    history: withMessages('merged', merged.toSpliced(2, 0, message(2))),
  },
  {
    name: 'a merged message that omits a removal',
    guarantee: 'G5',
    history: withMessages('merged', [
      ...all.slice(0, 3),
      message(4, put('a', 'm3')),
      ...all.slice(6),
    ]),
  },
  {
    name: 'a change for an instance that did not change',
    guarantee: 'G5',
    history: withMessages(
      'merged',
      merged.toSpliced(3, 1, message(5, put('c', 'm5'), put('a', 'm3'))),
    ),
  },
  {
    name: 'an incomplete reset',
    guarantee: 'G5',
    history: withMessages('reset', [reset(0), reset(5, put('c', 'm5'))]),
  },
  {
    name: 'a reset that ends before its last part',
    guarantee: 'G5',
    history: withMessages('reset', [
      reset(0),
      message(1, put('a', 'm1')),
      reset(5, put('a', 'm3')),
    ]),
  },
  {
    name: 'a reset that goes back in time',
    guarantee: 'G5',
    history: withMessages('all', [...all, reset(4, put('a', 'm3'))]),
  },
  {
    name: 'two watchers that disagree about one revision',
    guarantee: 'G5',
    history: withMessages('merged', [reset(0), message(1, put('a', 'forged')), ...merged.slice(2)]),
  },
  {
    name: 'a stream that never reached the end',
    guarantee: 'G6',
    history: withMessages('all', without(6)),
  },
  {
    name: 'a lost acknowledged write',
    guarantee: 'G1',
    history: withWrite(acknowledged('register', 'a', 'm1', 2)),
  },
  {
    name: 'a rejected write that took effect',
    guarantee: 'G3',
    history: withWrite({ ...acknowledged('register', 'a', 'm1', 1), outcome: 'rejected' }),
  },
  {
    name: 'a response older than an earlier one',
    guarantee: 'G2',
    history: withWrite({
      ...acknowledged('register', 'a', 'm1', 1),
      invokedAtMs: 26,
      returnedAtMs: 29,
    }),
  },
  {
    name: 'a list that lost an instance',
    guarantee: 'G12',
    history: {
      ...valid,
      finals: [{ node: 'n1', revision: 5, instances: new Map([['a', 'content of m3']]) }],
    },
  },
  {
    name: 'a list that resurrected an instance',
    guarantee: 'G12',
    history: {
      ...valid,
      finals: valid.finals.map((final) => ({
        ...final,
        instances: new Map([...final.instances, ['b', 'content of m2']]),
      })),
    },
  },
];

/** All nodes crashed before any stream carried revision 3; all watchers resumed with a reset. */
const afterFullCrash = (state: readonly ChangeRecord[]): History => ({
  ...valid,
  watches: valid.watches.map(({ watcher }) => ({
    watcher,
    messages: [
      reset(0),
      message(1, put('a', 'm1')),
      message(2, put('b', 'm2')),
      reset(3, ...state),
      message(4, remove('b', 'm4')),
      message(5, put('c', 'm5')),
    ],
  })),
});

describe('the checkers', () => {
  test('pass a valid history, including merged and reset watchers', () => {
    const verdict = checkHistory(valid);
    expect(verdict.violations).toEqual([]);
    expect(verdict.witnessed).toBe(5);
  });

  test('check a reset across an unobserved revision against its acknowledged write', () => {
    const intact = checkHistory(afterFullCrash([put('a', 'm3'), put('b', 'm2')]));
    expect(intact.violations).toEqual([]);
    expect(intact.witnessed).toBe(4);
    const lost = checkHistory(afterFullCrash([put('a', 'm1'), put('b', 'm2')]));
    expect(lost.violations.map(({ guarantee }) => guarantee)).toContain('G5');
  });

  test('detect a write that took effect twice (G4)', () => {
    const doubled = [...all, message(6, put('a', 'm1'))];
    const { violations } = checkHistory({ ...withMessages('all', doubled), finals: [] });
    expect(violations.map(({ guarantee }) => guarantee)).toContain('G4');
  });

  test.for(injected)('detect $name ($guarantee)', ({ guarantee, history }) => {
    const { violations } = checkHistory(history);
    expect(violations.map((violation) => violation.guarantee)).toContain(guarantee);
  });
});
