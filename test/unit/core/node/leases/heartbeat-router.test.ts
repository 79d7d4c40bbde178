// Forwarding of heartbeats from a follower to the leader, and of the responses back.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { HeartbeatRouter } from '../../../../../src/core/node/leases/heartbeat-router.ts';
import type {
  HeartbeatOutcome,
  HeartbeatRelay,
  HeartbeatRelayResponse,
  PeerFrame,
} from '../../../../../src/core/ports/peer-protocol.ts';
import { nodeOf } from '../node-of.ts';
import { beatOf, LeaseFixture } from './lease-host.ts';

/** A leader and a follower. Frames stay queued on the link until they are delivered. */
class Pair {
  readonly leader = new LeaseFixture();
  readonly follower = new LeaseFixture();
  readonly relay: HeartbeatRouter;
  readonly atLeader: HeartbeatRouter;
  link: HeartbeatRelay[] = [];
  responses: HeartbeatRelayResponse[] = [];
  connected = true;

  constructor(maxPendingBeats = 100_000) {
    for (const env of [this.leader, this.follower]) {
      env.catalogue.register({ id: 'a', ttlMs: 3000 });
      env.catalogue.register({ id: 'long', ttlMs: 60_000 });
    }
    const send = (frame: PeerFrame): boolean => {
      if (this.connected && frame.kind === 'heartbeatRelay') this.link.push(frame);
      return this.connected;
    };
    this.relay = this.#router(this.follower, send, maxPendingBeats);
    this.atLeader = this.#router(this.leader, () => false, maxPendingBeats);
    this.leader.lead();
  }

  #router(env: LeaseFixture, send: (frame: PeerFrame) => boolean, maxPendingBeats: number) {
    const { clock, leases, catalogue } = env;
    const node = nodeOf({
      firstId: 1,
      quorumMs: 2000,
      options: {},
      clock,
      leases,
      registry: catalogue.registry,
      self: { nodeId: nodeId('n2') },
      core: { leader: nodeId('n1') },
      transport: { send: (_to, frames) => frames.every(send) },
    });
    return new HeartbeatRouter(node, maxPendingBeats);
  }

  beat(...ids: readonly string[]): HeartbeatOutcome[] {
    const results: HeartbeatOutcome[] = [];
    this.relay.heartbeat(
      ids.map((id) => beatOf(id)),
      (outcome) => results.push(outcome),
    );
    return results;
  }

  /** Delivers the queued frames to the leader and queues its responses. */
  deliver(): void {
    for (const frame of this.link.splice(0)) {
      this.atLeader.serve(nodeId('n2'), frame, (response) => this.responses.push(response));
    }
    this.leader.clock.flush();
    this.leader.decideRounds();
  }

  respond(): void {
    for (const response of this.responses.splice(0)) this.relay.onResponse(response);
  }

  run(): void {
    this.follower.clock.flush();
    this.deliver();
    this.respond();
  }

  advance(ms: number): void {
    this.follower.clock.advance(ms);
    this.relay.tick(this.follower.clock.now());
  }
}

const failedWith = (code: string) => [expect.objectContaining({ kind: 'failed', code })];

const acknowledgedWith = (failures: readonly number[], heartbeatIntervalMs: number) => [
  {
    kind: 'acknowledged',
    revision: 2,
    failures: failures.map((position) => ({ position, reason: 'unknown' })),
    heartbeatIntervalMs,
  },
];

describe('heartbeats on a follower', () => {
  test('calls of one iteration share a frame, and each gets its own part of the response', () => {
    const pair = new Pair();
    const results = [
      pair.beat('none', 'a'),
      pair.beat(),
      pair.beat('long', 'gone'),
      pair.beat('none'),
    ];
    pair.follower.clock.flush();
    expect(pair.link).toHaveLength(1);
    pair.run();
    expect(results).toEqual([
      acknowledgedWith([0], 1000),
      acknowledgedWith([], 10_000),
      acknowledgedWith([1], 20_000),
      acknowledgedWith([0], 10_000),
    ]);
  });

  test('nothing is acknowledged before the leader answers (G7)', () => {
    const pair = new Pair();
    const results = pair.beat('a');
    pair.follower.clock.flush();
    pair.deliver();
    expect(results).toEqual([]);
    pair.respond();
    expect(results).toMatchObject([{ kind: 'acknowledged', failures: [] }]);
  });

  test('a frame holds at most 10,000 beats, and a call is never split', () => {
    const pair = new Pair();
    const call = Array.from({ length: 4000 }, () => 'a');
    const results = [1, 2, 3, 4, 5].map(() => pair.beat(...call));
    pair.follower.clock.flush();
    expect(pair.link.map(({ beats }) => beats.length)).toEqual([8000, 8000, 4000]);
    pair.run();
    expect(results.flat()).toHaveLength(5);
  });

  test('calls are resent after the link breaks, and a late response is ignored', () => {
    const pair = new Pair();
    const sent = pair.beat('a');
    pair.follower.clock.flush();
    const unsent = pair.beat('a');
    pair.deliver();
    pair.relay.requeue();
    pair.respond();
    expect([sent, unsent]).toEqual([[], []]);
    pair.follower.clock.flush();
    pair.leader.clock.advance(100);
    pair.deliver();
    pair.respond();
    expect([sent, unsent]).toMatchObject([[{ kind: 'acknowledged' }], [{ kind: 'acknowledged' }]]);
  });

  test('without a reachable leader calls wait for the next one', () => {
    const pair = new Pair();
    pair.connected = false;
    const results = pair.beat('a');
    pair.run();
    pair.advance(500);
    expect(results).toEqual([]);
    pair.connected = true;
    pair.relay.flush();
    pair.run();
    expect(results).toMatchObject([{ kind: 'acknowledged' }]);
  });

  test('a call fails with noQuorum after 2 s, sent or not, and is not resent', () => {
    const pair = new Pair();
    const sent = pair.beat('a');
    pair.follower.clock.flush();
    pair.connected = false;
    const unsent = pair.beat('a');
    pair.follower.clock.flush();
    pair.advance(1999);
    expect([...sent, ...unsent]).toEqual([]);
    pair.advance(1);
    expect([sent, unsent]).toEqual([failedWith('noQuorum'), failedWith('noQuorum')]);
    pair.connected = true;
    pair.relay.flush();
    pair.run();
    expect(sent).toHaveLength(1);
    expect(pair.link).toEqual([]);
  });

  test('a node that becomes leader answers waiting calls from its own leases', () => {
    const pair = new Pair();
    pair.connected = false;
    const results = pair.beat('a');
    pair.follower.clock.flush();
    pair.follower.lead();
    pair.relay.flush();
    pair.follower.clock.flush();
    pair.follower.decideRounds();
    expect(results).toMatchObject([{ kind: 'acknowledged', failures: [] }]);
    const direct = pair.beat('a');
    pair.follower.clock.flush();
    pair.follower.decideRounds();
    expect(direct).toMatchObject([{ kind: 'acknowledged', failures: [] }]);
  });

  test('a node that does not lead answers a relayed frame with notLeader', () => {
    const pair = new Pair();
    const results = pair.beat('a');
    pair.leader.leases.stepDown();
    pair.run();
    expect(results).toEqual(failedWith('notLeader'));
  });

  test('waiting beats are bounded, and the rejection names the limit (G17)', () => {
    const pair = new Pair(4);
    const accepted = pair.beat('a', 'a', 'a');
    const rejected = pair.beat();
    expect(rejected).toEqual([
      expect.objectContaining({ code: 'resourceExhausted', message: expect.stringMatching(/4$/) }),
    ]);
    pair.run();
    expect(accepted).toHaveLength(1);
    expect(pair.beat('a')).toEqual([]);
  });

  test('a stopping node fails pending and later calls', () => {
    const pair = new Pair();
    const results = pair.beat('a');
    pair.relay.stop();
    expect([results, pair.beat('a')]).toEqual([
      failedWith('shuttingDown'),
      failedWith('shuttingDown'),
    ]);
  });
});
