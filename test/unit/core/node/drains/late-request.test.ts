// A drain whose write outlasted its timeout must still send requests that the peers can decode.
import { expect, test } from 'vitest';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import { Barrier } from '../../../../../src/core/node/drains/barrier.ts';
import type { PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import { decodeMessage, encodeFrames } from '../../../../../src/core/transport/wire.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { sampleHello } from '../../../../support/peer-frames.ts';
import { nodeOf } from '../node-of.ts';

test.for([-1500.25, -0.5, 0])('with %d ms left, the peers still get one request', (leftMs) => {
  const clock = new FakeClock();
  const sent: PeerFrame[] = [];
  const members = ['n1', 'n2'].map((id) => ({ ...sampleHello(id, id), learner: false }));
  const barrier = new Barrier(
    nodeOf({
      clock,
      self: { nodeId: nodeId('n1') },
      firstId: 1,
      labels: { isStopped: () => false },
      membership: { record: { clusterId: 'c', clusterUuid: '', members } },
      outbox: { add: (_to, frame) => void sent.push(frame) },
      pendingWatchers: { query: () => undefined },
    }),
  );
  const departure = { namespace: 'default', instanceId: 'a', revision: revision(1) };
  void barrier.wait(departure, { untilMs: clock.now() + leftMs });
  const [payload] = encodeFrames(sent, 1000).flatMap(decodeMessage);
  expect(payload).toMatchObject({ frames: [{ kind: 'drainRequest', reportDurationMs: 1 }] });
});
