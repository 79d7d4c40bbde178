// Only the stream from the leader to a follower breaks: requests arrive, but responses are lost.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { LINEARIZABLE, registration } from '../../../../support/memory-cluster.ts';

/** A forwarded write whose response is lost with the leader's stream. */
async function loseResponse(requestId: string) {
  const { cluster, leader, follower } = await electedCluster();
  const outcome = cluster.outcome(cluster.write(follower, registration('a'), requestId));
  await cluster.clock.advance(2);
  const { transport } = cluster.running(follower);
  cluster.running(leader).transport.breakStreams(({ to }) => to === transport);
  return { cluster, leader, outcome: await outcome };
}

describe('a write whose response was lost', () => {
  test('is retried immediately with a request_id, and applied once (G4, G15)', async () => {
    const { cluster, leader, outcome } = await loseResponse('r1');
    expect(outcome).toMatchObject({ value: { kind: 'registered', revision: 1 } });
    expect(outcome.afterMs).toBeLessThan(100);
    expect(cluster.node(leader).registry.revision).toBe(1);
    expect(cluster.leader()).toBe(leader);
  });

  test('is reported as unknown immediately without a request_id (G3)', async () => {
    const { cluster, leader, outcome } = await loseResponse('');
    expect(outcome).toMatchObject({ error: { code: 'outcomeUnknown' } });
    expect(outcome.afterMs).toBeLessThan(100);
    expect(cluster.node(leader).registry.revision).toBe(1);
  });
});

test('a linearizable read whose response was lost is retried immediately', async () => {
  const { cluster, leader, follower } = await electedCluster();
  const { transport } = cluster.running(follower);
  cluster.network.setRoundTrip(leader, follower, 100);
  const read = cluster.outcome(cluster.node(follower).read(LINEARIZABLE));
  // The request has arrived, and its response is in flight.
  await cluster.clock.advance(70);
  cluster.running(leader).transport.breakStreams(({ to }) => to === transport);
  const outcome = await read;
  expect(outcome).toMatchObject({ value: { ageMs: 0 } });
  expect(outcome.afterMs).toBeLessThan(250);
});

test('heartbeats whose response was lost are resent', async () => {
  const { cluster, leader, follower } = await electedCluster();
  await cluster.register(leader, 'a');
  const { transport } = cluster.running(follower);
  cluster.network.setRoundTrip(leader, follower, 100);
  const beat = { namespace: 'default', instanceId: 'a', generation: revision(0) };
  const beats = cluster.outcome(cluster.node(follower).heartbeat([beat], {}));
  await cluster.clock.advance(70);
  cluster.running(leader).transport.breakStreams(({ to }) => to === transport);
  expect(await beats).toMatchObject({ value: { failures: [] } });
});

test('lost heartbeats are resent, even if no leader was known when the stream broke', async () => {
  const { cluster, leader, follower } = await electedCluster();
  await cluster.register(leader, 'a');
  cluster.network.cut(leader, follower);
  cluster.network.cut(follower, leader);
  const beat = { namespace: 'default', instanceId: 'a', generation: revision(0) };
  const beats = cluster.outcome(cluster.node(follower).heartbeat([beat], {}));
  await cluster.clock.advance(900);
  expect(cluster.node(follower).status().leaderId).toBe('');
  cluster.network.heal();
  expect(await beats).toMatchObject({ value: { failures: [] } });
  expect(cluster.leader()).toBe(leader);
});

test('a last-heartbeat lookup does not wait if its request could not be sent', async () => {
  const { cluster, leader, follower } = await electedCluster();
  await cluster.register(leader, 'a');
  const { transport } = cluster.running(leader);
  cluster.running(follower).transport.breakStreams(({ to }) => to === transport);
  await cluster.clock.advance(0.5);
  const lookup = cluster.outcome(cluster.node(follower).lastHeartbeat('default', 'a', {}));
  expect((await lookup).afterMs).toBeLessThan(100);
});

describe.each([2, 50])(
  'a request after the leader has reconnected but learns of it only %d ms later',
  (greetingMs) => {
    async function reconnected() {
      const { cluster, leader, follower } = await electedCluster();
      await cluster.register(leader, 'a');
      const { transport } = cluster.running(follower);
      cluster.network.handshakeMs = greetingMs;
      cluster.running(leader).transport.breakStreams(({ to }) => to === transport);
      await cluster.clock.advance(1.5);
      return { cluster, follower, node: cluster.node(follower) };
    }

    test('is answered: a heartbeat', async () => {
      const { cluster, node } = await reconnected();
      const beat = { namespace: 'default', instanceId: 'a', generation: revision(0) };
      const outcome = await cluster.outcome(node.heartbeat([beat], {}));
      expect(outcome).toMatchObject({ value: { failures: [] } });
      expect(outcome.afterMs).toBeLessThan(100);
    });

    test('is answered: a write', async () => {
      const { cluster, follower } = await reconnected();
      const outcome = await cluster.outcome(cluster.write(follower, registration('b')));
      expect(outcome).toMatchObject({ value: { kind: 'registered' } });
      expect(outcome.afterMs).toBeLessThan(100);
    });

    test('is answered: a linearizable read', async () => {
      const { cluster, node } = await reconnected();
      const outcome = await cluster.outcome(node.read(LINEARIZABLE));
      expect(outcome).toMatchObject({ value: { ageMs: 0 } });
      expect(outcome.afterMs).toBeLessThan(100);
    });
  },
);
