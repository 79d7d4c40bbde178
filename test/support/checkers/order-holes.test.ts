// Tests revisions that no watcher saw individually: their changes are inferred if a write or an
// expiry explains them, and are violations otherwise.
import { describe, expect, test } from 'vitest';
import { checkHistory } from './check-history.ts';
import { firstReported } from './first-reported.ts';
import type { ChangeRecord, History, WriteRecord } from './history.ts';
import { contentText } from './instance-text.ts';
import { fillHoles } from './order-holes.ts';
import { collectOrder } from './revision-order.ts';
import { writeOutcomesOf } from './write-outcomes.ts';

function put(id: string, revision: number, mark: string, ttlMs = 0): ChangeRecord {
  const facts = { serviceName: 'pay', status: 'UP', generation: revision, revision };
  const content = contentText(facts, `${mark} serving`);
  return { kind: 'put', instanceId: id, mark, content, generation: revision, ttlMs };
}

function write(kind: WriteRecord['kind'], id: string, mark: string): WriteRecord {
  const unknown = { outcome: 'unknown', revision: 0, changed: false } as const;
  return { kind, instanceId: id, mark, invokedAtMs: 150, returnedAtMs: 400, ...unknown };
}

/** Registers a at revision 1, then all nodes crash. Watchers resume with a reset at revision 4. */
function afterCrash(
  state: readonly ChangeRecord[],
  writes: readonly WriteRecord[],
  ttlMs = 0,
): History {
  const message = { reset: false, more: false };
  const messages = [
    { ...message, atMs: 100, revision: 1, changes: [put('a', 1, 'm1', ttlMs)] },
    { ...message, atMs: 300, revision: 4, reset: true, changes: state },
    { ...message, atMs: 400, revision: 5, changes: [put('z', 5, 'm5')] },
  ];
  const instances = new Map(
    [...state, put('z', 5, 'm5')].map((one) => [one.instanceId, one.content]),
  );
  return {
    writes,
    watches: [{ watcher: 'w', messages }],
    finals: [{ node: 'n1', revision: 5, instances }],
  };
}
const guaranteesOf = (history: History): readonly string[] => [
  ...new Set(checkHistory(history).violations.map(({ guarantee }) => guarantee)),
];
const stillA = put('a', 1, 'm1');

describe('revisions not observed individually', () => {
  test('may contain writes with unknown outcome, inferred from the later state', () => {
    const history = afterCrash([stillA, put('b', 3, 'm3')], [write('register', 'b', 'm3')]);
    expect(guaranteesOf(history)).toEqual([]);
    const { order, holes, hidden } = fillHoles(collectOrder(history.watches).order, history);
    expect(holes).toEqual([2, 3, 4]);
    expect(hidden).toEqual([2, 3, 4]);
    expect(order.get(3)?.map(({ instanceId }) => instanceId)).toEqual(['b']);
  });

  test('may be in a journal at any revision that the inference allows', () => {
    const sent = [write('deregister', 'a', 'm2'), write('register', 'b', 'm3')];
    const history = afterCrash([put('b', 4, 'm4')], [...sent, write('register', 'b', 'm4')]);
    const journal = [
      { revision: 0, ...put('old', 0, 'm0') },
      { revision: 1, ...stillA },
      { revision: 2, kind: 'remove', instanceId: 'a', mark: 'm2', content: '' } as const,
      { revision: 3, ...put('b', 3, 'm3') },
      { revision: 4, ...put('b', 4, 'm4') },
      { revision: 5, ...put('z', 5, 'm5') },
    ];
    const without = (omitted?: number): readonly string[] => {
      const own = journal.filter(({ revision }) => revision !== omitted);
      const finals = history.finals.map((final) => ({ ...final, journal: own }));
      return guaranteesOf({ ...history, finals });
    };
    expect([without(), without(2), without(4)]).toEqual([[], ['G21'], ['G21']]);
  });

  test('may be seen by a filtered watcher only and be undone before others see them', () => {
    const sent = [write('register', 'b', 'm2'), write('deregister', 'b', 'm3')];
    const history = afterCrash([stillA], sent);
    const part = { reset: false, more: false };
    const messages = [
      { ...part, atMs: 100, revision: 1, changes: [put('a', 1, 'm1')] },
      { ...part, atMs: 200, revision: 2, changes: [put('b', 2, 'm2')] },
      { ...part, atMs: 300, revision: 5, reset: true, changes: [stillA, put('z', 5, 'm5')] },
    ];
    const watches = [...history.watches, { watcher: 'p', service: 'pay', messages }];
    expect(guaranteesOf({ ...history, watches })).toEqual([]);
    // No client requested these changes, so they are violations.
    expect(guaranteesOf({ ...history, writes: [], watches })).toEqual(['G5']);
  });

  test('may contain a requested removal or an expiry', () => {
    expect(guaranteesOf(afterCrash([], [write('deregister', 'a', 'm2')]))).toEqual([]);
    expect(guaranteesOf(afterCrash([], [], 1000))).toEqual([]);
  });

  test('may span a whole lease and contain both a registration and its expiry', () => {
    const message = { reset: false, more: false };
    const first = { ...message, atMs: 100, revision: 1, changes: [put('a', 1, 'm1')] };
    const last = { ...message, atMs: 400, revision: 5, changes: [put('z', 5, 'm5')] };
    const acknowledged = { outcome: 'acknowledged', changed: true, returnedAtMs: 200 } as const;
    const writes: readonly WriteRecord[] = [
      { ...write('register', 'b', 'm2'), ...acknowledged, revision: 2 },
      { ...write('register', 'c', 'm4'), ...acknowledged, revision: 4 },
    ];
    const history = (ttlMs: number): History => {
      const gone: ChangeRecord = { kind: 'remove', instanceId: 'b', mark: '', content: '' };
      const part = [
        first,
        { ...message, atMs: 200, revision: 2, changes: [put('b', 2, 'm2', ttlMs)] },
        { ...message, atMs: 280, revision: 3, changes: [{ ...gone, expired: true }] },
        { ...message, atMs: 300, revision: 4, changes: [put('c', 4, 'm4')] },
        last,
      ];
      const full = [
        first,
        { ...message, atMs: 300, revision: 4, changes: [put('c', 4, 'm4')] },
        last,
      ];
      const state = [stillA, put('c', 4, 'm4'), put('z', 5, 'm5')];
      const instances = new Map(state.map((one) => [one.instanceId, one.content]));
      return {
        writes,
        watches: [
          { watcher: 'w', messages: full },
          { watcher: 'p', service: 'pay', messages: part },
        ],
        finals: [{ node: 'n1', revision: 5, instances }],
      };
    };
    expect(guaranteesOf(history(100))).toEqual([]);
    // The lease cannot have expired by then.
    expect(guaranteesOf(history(1000))).toContain('G5');
  });

  test('may contain an acknowledged registration that expired before any client saw it', () => {
    const acknowledged = { outcome: 'acknowledged', changed: true, revision: 2 } as const;
    const history = (ttlMs: number): History =>
      afterCrash([stillA], [{ ...write('register', 'b', 'm2'), ...acknowledged, ttlMs }]);
    expect(guaranteesOf(history(100))).toEqual([]);
    for (const ttlMs of [1000, 0]) expect(guaranteesOf(history(ttlMs))).toContain('G5');
  });

  test('must not lose an instance that no client removed (G5)', () => {
    expect(guaranteesOf(afterCrash([], []))).toContain('G5');
    const later = { ...write('deregister', 'a', 'm2'), invokedAtMs: 350 };
    expect(guaranteesOf(afterCrash([], [later]))).toContain('G5');
  });

  test('must not lose an acknowledged write (G5)', () => {
    const lost: WriteRecord = {
      ...write('register', 'b', 'm3'),
      outcome: 'acknowledged',
      revision: 3,
      changed: true,
      returnedAtMs: 200,
    };
    expect(guaranteesOf(afterCrash([stillA], [lost]))).toContain('G5');
    expect(guaranteesOf(afterCrash([stillA, put('b', 3, 'm3')], [lost]))).toEqual([]);
  });
});

describe('an unknown write outcome', () => {
  const history = afterCrash([stillA, put('b', 3, 'm3')], []);
  const { order, hidden } = fillHoles(collectOrder(history.watches).order, history);
  const outcomeOf = (own: WriteRecord, writes: readonly WriteRecord[] = [own]) =>
    writeOutcomesOf(order, hidden, firstReported(history), writes)(own);

  test('is resolved if a watcher received the mark', () => {
    expect(outcomeOf(write('register', 'z', 'm5'))).toEqual({ happened: 'yes', byMs: 400 });
  });

  test('stays unknown while a hidden revision may contain the write', () => {
    expect(outcomeOf(write('register', 'b', 'm3'))).toEqual({ happened: 'perhaps', byMs: 300 });
  });

  test('resolves to not applied if every later revision is known', () => {
    const late = { ...write('register', 'x', 'm9'), invokedAtMs: 310 };
    expect(outcomeOf(late).happened).toBe('no');
  });

  test('stays unknown if another write has the same mark', () => {
    const one = write('register', 'z', 'm5');
    expect(outcomeOf(one, [one, one])).toEqual({ happened: 'perhaps', byMs: 60_400 });
  });
});

const isRouted = (id: string): boolean => id.includes('@');

test('a hole may add and remove copies along with an acknowledged write, but nothing else', () => {
  const known = { outcome: 'acknowledged', changed: true } as const;
  const ids = ['b', 'c', 'd'];
  const writes = ids.map((id, at) => ({
    ...write('register', id, id),
    ...known,
    revision: at + 2,
  }));
  const registered = ids.map((id, at) => put(id, at + 2, id));
  const check = (held: string, added: string): readonly string[] => {
    const history = afterCrash([stillA, ...registered, put(added, 3, 'c')], writes);
    const [first, ...later] = history.watches[0]?.messages ?? [];
    const messages = [
      ...(first ? [{ ...first, changes: [stillA, put(held, 1, 'm1')] }] : []),
      ...later,
    ];
    return guaranteesOf({ ...history, watches: [{ watcher: 'w', messages }], isRouted });
  };
  expect(check('a@web', 'c@web')).toEqual([]);
  expect(check('x', 'c@web')).toContain('G5');
  expect(check('a@web', 'x')).toContain('G5');
});
