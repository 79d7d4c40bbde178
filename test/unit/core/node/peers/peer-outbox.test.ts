// The frames of one loop iteration are sent in order, in few messages of bounded size.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { frameBytes, PeerOutbox } from '../../../../../src/core/node/peers/peer-outbox.ts';
import type { PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import type { Lane } from '../../../../../src/core/ports/ports.ts';
import { appendEntriesWith } from '../../../../support/append-frame.ts';
import { sampleFrames } from '../../../../support/peer-frames.ts';
import { nodeOf } from '../node-of.ts';

const append = (bytes: number): PeerFrame => appendEntriesWith(new Uint8Array(bytes));
const small: PeerFrame = { kind: 'lastHeartbeatResponse', id: 1, unixTimeMs: 1 };

function harness(accepts = true) {
  const messages: (readonly PeerFrame[])[] = [];
  const lanes: (Lane | undefined)[] = [];
  const lost: PeerFrame[] = [];
  const outbox = new PeerOutbox(
    nodeOf({
      transport: {
        send(_to, frames, lane) {
          messages.push(frames);
          lanes.push(lane);
          return accepts;
        },
      },
      streams: { framesLost: (_to, frames) => void lost.push(...frames) },
      core: { wakeToSend: () => undefined },
    }),
  );
  return { messages, lanes, lost, outbox };
}
const n2 = nodeId('n2');

describe('the outbox', () => {
  test('sends the frames of one iteration to a peer as one message per lane, in order', () => {
    const { messages, lanes, outbox } = harness();
    for (const frame of sampleFrames) outbox.add(n2, frame);
    expect(messages).toEqual([]);
    outbox.flush();
    expect(lanes).toEqual(['urgent', 'bulk']);
    expect(new Set(messages.flat())).toEqual(new Set(sampleFrames));
    const indexes = messages.map((message) => message.map((frame) => sampleFrames.indexOf(frame)));
    expect(indexes).toEqual(indexes.map((some) => some.toSorted((one, other) => one - other)));
    outbox.flush();
    expect(messages).toHaveLength(2);
  });

  test('keeps log-ordered frames in one lane, and lets small frames overtake them', () => {
    const { messages, outbox } = harness();
    const heartbeat: PeerFrame = {
      kind: 'raft',
      message: {
        kind: 'heartbeat',
        term: term(1),
        session: 1,
        leaderCommit: logIndex(0),
        round: 1,
        quiesceTicks: 0,
      },
    };
    const hash: PeerFrame = { kind: 'stateHash', index: logIndex(1024), hash: 'a' };
    const bulk = [append(900_000), append(0), hash];
    for (const frame of [...bulk, heartbeat, small]) outbox.add(n2, frame);
    outbox.flush();
    expect(messages).toEqual([[heartbeat, small], bulk]);
  });

  test('keeps every message below 2 MiB and 1024 frames', () => {
    const { messages, outbox } = harness();
    const frames = [
      ...Array.from({ length: 10 }, () => append(900_000)),
      ...Array.from({ length: 3000 }, () => small),
    ];
    for (const frame of frames) outbox.add(n2, frame);
    outbox.flush();
    expect(messages.flat()).toEqual([...frames.slice(10), ...frames.slice(0, 10)]);
    for (const message of messages) {
      const bytes = message.reduce((sum, frame) => sum + frameBytes(frame), 0);
      expect(bytes).toBeLessThan(2 << 20);
      expect(message.length).toBeLessThanOrEqual(1024);
    }
  });

  test('reports the frames that were not sent', () => {
    const { lost, outbox } = harness(false);
    outbox.add(n2, small);
    outbox.flush();
    expect(lost).toEqual([small]);
  });
});
