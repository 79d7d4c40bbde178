// The timeout of a forwarded write when its leader is lost, and when it returns.
import { describe, expect, test } from 'vitest';
import { nodeId, type NodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import type { PeerFrame, WriteOutcome } from '../../../../../src/core/ports/peer-protocol.ts';
import { Writes } from '../../../../../src/core/node/loop/writes.ts';
import { registration } from '../../../../support/memory-cluster.ts';
import { nodeOf } from '../node-of.ts';
import { SyncClock } from './sync-clock.ts';

const leaderId = nodeId('n1');

/** A follower with one write forwarded to the leader n1. */
class Follower {
  readonly clock = new SyncClock();
  readonly outcomes: WriteOutcome[] = [];
  readonly sent: PeerFrame[] = [];
  readonly writes: Writes;
  leader: NodeId | undefined = leaderId;

  constructor() {
    const leader = (): NodeId | undefined => this.leader;
    this.writes = new Writes(
      nodeOf({
        clock: this.clock,
        limits: { maxPendingWrites: 100, maxPendingWriteBytes: 1 << 20 },
        self: { nodeId: nodeId('n2') },
        core: {
          get leader() {
            return leader();
          },
          isReadyLeader: false,
          wake: () => undefined,
          wakeForWrite: () => undefined,
        },
        outbox: { add: (_to, frame) => this.sent.push(frame) },
        levels: { whyBlocked: () => undefined },
        quorumDiagnosis: { noQuorum: () => 'no leader' },
        quorumMs: 2000,
        firstId: 1,
      }),
    );
    this.writes.submit({
      origin: 'client',
      body: registration('a'),
      requestId: '',
      fingerprint: '',
      actor: '',
      from: '',
      deadlineMs: Number.POSITIVE_INFINITY,
      done: (outcome) => this.outcomes.push(outcome),
    });
    this.writes.routeWaitingWrites();
  }

  lead(leader: NodeId | undefined): void {
    this.leader = leader;
    this.writes.tracker.leaderChanged(leader);
  }

  advance(ms: number): void {
    for (let passed = 0; passed < ms; passed += 10) {
      this.clock.advance(10);
      this.writes.tracker.tick();
    }
  }
}

describe('a forwarded write', () => {
  test('is reported as unknown 1.5 s after its leader was lost (G3)', () => {
    const follower = new Follower();
    follower.lead(undefined);
    follower.advance(1400);
    expect(follower.outcomes).toEqual([]);
    follower.advance(200);
    expect(follower.outcomes).toMatchObject([{ kind: 'failed', code: 'outcomeUnknown' }]);
  });

  test('keeps waiting if the same leader was only briefly unreachable', () => {
    const follower = new Follower();
    follower.lead(undefined);
    follower.advance(100);
    follower.lead(leaderId);
    follower.advance(5000);
    expect(follower.outcomes).toEqual([]);
    const result = { kind: 'registered', revision: revision(1), generations: [] } as const;
    follower.writes.onResponse(leaderId, {
      kind: 'writeResponse',
      id: 1,
      outcome: { kind: 'applied', result },
    });
    expect(follower.outcomes).toEqual([{ kind: 'applied', result }]);
  });
});
