// Quorum rounds: shared within an iteration, never reused for later requests, complete once their
// index is applied.
import { describe, expect, test } from 'vitest';
import { logIndex } from '../../../../../src/shared/lib/ids.ts';
import { type RoundOutcome, QuorumRounds } from '../../../../../src/core/node/runtime/rounds.ts';
import { nodeOf } from '../node-of.ts';

function harness() {
  let token = 0;
  const core = { nextToken: () => ++token, wake: () => undefined };
  const rounds = new QuorumRounds(nodeOf({ core }));
  const join = (): RoundOutcome[] => {
    const outcomes: RoundOutcome[] = [];
    rounds.join((outcome) => outcomes.push(outcome));
    return outcomes;
  };
  return { rounds, join };
}

describe('a round', () => {
  test('answers the requests made before it began, and no later ones', () => {
    const { rounds, join } = harness();
    const [first, second] = [join(), join()];
    const token = rounds.begin(100) ?? 0;
    const late = join();
    rounds.confirmed([{ token, index: logIndex(0) }]);
    expect(first).toEqual([{ kind: 'confirmed', begunMs: 100 }]);
    expect(second).toEqual(first);
    expect(late).toEqual([]);
    expect(rounds.begin(200)).toBe(token + 1);
  });

  test('waits until its index is applied locally', () => {
    const { rounds, join } = harness();
    const outcomes = join();
    const token = rounds.begin(100) ?? 0;
    rounds.applied(logIndex(4));
    rounds.confirmed([{ token, index: logIndex(5) }]);
    expect(outcomes).toEqual([]);
    expect(rounds.lastConfirmedMs).toBeUndefined();
    rounds.applied(logIndex(5));
    expect(outcomes).toEqual([{ kind: 'confirmed', begunMs: 100 }]);
    expect(rounds.lastConfirmedMs).toBe(100);
  });

  test('completes only once', () => {
    const { rounds, join } = harness();
    const outcomes = join();
    const token = rounds.begin(100) ?? 0;
    rounds.confirmed([{ token, index: logIndex(0) }]);
    rounds.confirmed([{ token, index: logIndex(0) }]);
    rounds.rejected({ token, reason: 'noLeader' });
    expect(outcomes).toHaveLength(1);
  });

  test('fails once no response can arrive, and ignores a late one', () => {
    const { rounds, join } = harness();
    const outcomes = join();
    const token = rounds.begin(100) ?? 0;
    rounds.rejected({ token, reason: 'noLeader' });
    expect(outcomes).toEqual([{ kind: 'failed' }]);
    rounds.confirmed([{ token, index: logIndex(0) }]);
    expect(outcomes).toHaveLength(1);
    expect(rounds.lastConfirmedMs).toBeUndefined();
  });

  test('counts for freshness from its start, in any order of responses', () => {
    const { rounds, join } = harness();
    join();
    const early = rounds.begin(100) ?? 0;
    join();
    const late = rounds.begin(200) ?? 0;
    rounds.confirmed([{ token: late, index: logIndex(0) }]);
    rounds.confirmed([{ token: early, index: logIndex(0) }]);
    expect(rounds.lastConfirmedMs).toBe(200);
  });

  test('runs concurrently with others up to a limit; further callers share the next one', () => {
    const { rounds, join } = harness();
    const tokens: number[] = [];
    for (let count = 0; count < 100; count++) {
      join();
      const token = rounds.begin(count);
      if (token !== undefined) tokens.push(token);
    }
    expect(tokens).toHaveLength(64);
    const waiting = join();
    rounds.confirmed([{ token: tokens[0] ?? 0, index: logIndex(0) }]);
    const next = rounds.begin(1000) ?? 0;
    rounds.confirmed([{ token: next, index: logIndex(0) }]);
    expect(waiting).toEqual([{ kind: 'confirmed', begunMs: 1000 }]);
  });
});
