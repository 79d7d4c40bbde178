// Conformance suite for PeerTransport (src/core/ports/ports.ts).
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { nodeId, type NodeId } from '../../../../../src/shared/lib/ids.ts';
import type { Hello, PeerFrame, Rejection } from '../../../../../src/core/ports/peer-protocol.ts';
import type { PeerTransport, TransportHandlers } from '../../../../../src/core/ports/ports.ts';
import { appendEntriesWith } from '../../../../support/append-frame.ts';
import { sampleFrames, sampleHello } from '../../../../support/peer-frames.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { numbered } from '../../transport/transport-endpoint.ts';

/** Creates transports for the suite. All transports of one harness can reach each other. */
export interface PeerTransportHarness {
  /** Creates an unstarted transport. `at` reuses the address of a stopped one. */
  create(self: NodeId, at?: string): PeerTransport;
  /** Called on each poll, to advance fake time. */
  pump?(): void;
  dispose?(): Promise<void>;
}

type TransportEvent =
  | { readonly kind: 'connected'; readonly peer: NodeId; readonly hello: Hello }
  | { readonly kind: 'broken'; readonly peer: NodeId }
  | { readonly kind: 'gone'; readonly peer: NodeId }
  | { readonly kind: 'refused'; readonly peer: NodeId; readonly rejection: Rejection };

/** A started transport and the handler calls that it made. */
interface Endpoint {
  readonly id: NodeId;
  readonly transport: PeerTransport;
  readonly events: TransportEvent[];
  readonly received: { readonly from: NodeId; readonly frame: PeerFrame }[];
  /** Hellos passed to admit. */
  readonly hellos: Hello[];
  /** The result of admit; undefined admits. */
  rejectWith: (hello: Hello) => Rejection | undefined;
  readonly seen: (kind: TransportEvent['kind'], peer: Endpoint) => number;
}

const numbers = (endpoint: Endpoint): number[] =>
  endpoint.received.map(({ frame }) => ('id' in frame ? frame.id : -1));
const dial = (from: Endpoint, ...to: Endpoint[]): void =>
  from.transport.connect(
    to.map(({ id, transport }) => ({ nodeId: id, address: transport.address })),
  );
const payloadOf = (frame: PeerFrame | undefined): Uint8Array =>
  frame?.kind === 'raft' && frame.message.kind === 'appendEntries'
    ? (frame.message.entries[0]?.payload ?? new Uint8Array())
    : new Uint8Array();
const rejections: readonly Rejection[] = [
  { reason: 'protocolVersion', message: 'n2 speaks protocol 2, this node 1: upgrade it.' },
  { reason: 'otherCluster', message: 'n2 belongs to the cluster b.' },
  { reason: 'wrongTarget', message: 'This is n2.' },
  { reason: 'notAMember', message: 'n1 is no member.' },
  { reason: 'otherIncarnation', message: 'The data-dir of n1 is new: remove n1, then join.' },
  { reason: 'copy', message: 'The data-dir of n1 is a copy.' },
];

export function peerTransportConformance(
  name: string,
  factory: () => PeerTransportHarness | Promise<PeerTransportHarness>,
  { flushesAtStop = true } = {},
): void {
  describe(`${name} as a PeerTransport`, () => {
    let harness: PeerTransportHarness;
    let started: PeerTransport[] = [];

    beforeEach(async () => {
      harness = await factory();
      started = [];
    });
    afterEach(async () => {
      await Promise.all(started.map((transport) => transport.stop()));
      await harness.dispose?.();
    });

    async function start(id: string, at?: string): Promise<Endpoint> {
      const transport = harness.create(nodeId(id), at);
      const events: TransportEvent[] = [];
      const endpoint: Endpoint = {
        id: nodeId(id),
        transport,
        events,
        received: [],
        hellos: [],
        rejectWith: () => undefined,
        seen: (kind, peer) => events.filter((e) => e.kind === kind && e.peer === peer.id).length,
      };
      const handlers: TransportHandlers = {
        admit: (hello) => {
          endpoint.hellos.push(hello);
          return endpoint.rejectWith(hello);
        },
        hello: () => ({ ...sampleHello(id, id), peerAddress: transport.address }),
        onFrames: (from, frames) => {
          for (const frame of frames) endpoint.received.push({ from, frame });
        },
        onConnected: (peer, hello) => void events.push({ kind: 'connected', peer, hello }),
        onBroken: (peer) => void events.push({ kind: 'broken', peer }),
        onUnreachable: (peer) => void events.push({ kind: 'gone', peer }),
        onRejected: (peer, rejection) => void events.push({ kind: 'refused', peer, rejection }),
      };
      started.push(transport);
      await transport.start(handlers);
      return endpoint;
    }

    const until = (what: string, condition: () => boolean): Promise<void> =>
      pollUntil(
        () => {
          harness.pump?.();
          return condition();
        },
        { what, everyMs: 1 },
      );
    async function pair(): Promise<[Endpoint, Endpoint]> {
      const n1 = await start('n1');
      const n2 = await start('n2');
      dial(n1, n2);
      dial(n2, n1);
      await until('both streams', () => n1.seen('connected', n2) + n2.seen('connected', n1) === 2);
      return [n1, n2];
    }

    test('connects once both sides admit each other, and passes on the hello of the peer', async () => {
      const [n1, n2] = await pair();
      const expected = { ...sampleHello('n2', 'n1'), peerAddress: n2.transport.address };
      expect(n1.events).toEqual([{ kind: 'connected', peer: 'n2', hello: expected }]);
      expect(n1.hellos).toContainEqual(expected);
      expect(n2.hellos).toContainEqual({
        ...sampleHello('n1', 'n2'),
        peerAddress: n1.transport.address,
      });
    });

    test('delivers every kind of frame unchanged, in order and with its sender', async () => {
      const [n1, n2] = await pair();
      expect(n1.transport.send(n2.id, sampleFrames)).toBe(true);
      expect(n2.transport.send(n1.id, [numbered(1)])).toBe(true);
      await until('the frames', () => n2.received.length >= sampleFrames.length);
      await until('the response', () => n1.received.length >= 1);
      expect(n2.received.map(({ frame }) => frame)).toEqual(sampleFrames);
      expect(new Set(n2.received.map(({ from }) => from))).toEqual(new Set(['n1']));
      expect(n1.received).toEqual([{ from: 'n2', frame: numbered(1) }]);
    });

    test('keeps the order of many sends', async () => {
      const [n1, n2] = await pair();
      const wanted = Array.from({ length: 3000 }, (_, position) => position);
      for (const id of wanted) {
        await until('queue space', () => n1.transport.send(n2.id, [numbered(id)]));
      }
      await until('all frames', () => n2.received.length >= wanted.length);
      expect(numbers(n2)).toEqual(wanted);
    });

    test('delivers a frame of one mebibyte', async () => {
      const [n1, n2] = await pair();
      const payload = new Uint8Array(1 << 20).map((_, position) => position % 251);
      expect(n1.transport.send(n2.id, [appendEntriesWith(payload)])).toBe(true);
      await until('the frame', () => n2.received.length === 1);
      // Compare as bytes, because a matcher takes seconds for a million elements.
      expect(Buffer.compare(payloadOf(n2.received[0]?.frame), payload)).toBe(0);
    });

    test('rejects a send to an unconnected node or to itself', async () => {
      const n1 = await start('n1');
      const n2 = await start('n2');
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
      dial(n1, n1, n2);
      await until('the stream', () => n1.seen('connected', n2) === 1);
      expect(n1.transport.send(n1.id, [numbered(1)])).toBe(false);
      expect(n1.transport.send(nodeId('n9'), [numbered(1)])).toBe(false);
      // Each direction has its own stream, so n2 cannot send on the one that n1 dialed.
      expect(n2.transport.send(n1.id, [numbered(1)])).toBe(false);
      expect(n1.events).toHaveLength(1);
    });

    test('queues a bounded number of messages and delivers exactly those it accepted', async () => {
      const [n1, n2] = await pair();
      const accepted: number[] = [];
      for (let id = 0; id < 1_000_000; id++) {
        if (!n1.transport.send(n2.id, [numbered(id)])) break;
        accepted.push(id);
      }
      expect(accepted.length).toBeGreaterThan(100);
      expect(accepted.length).toBeLessThan(1_000_000);
      await until('the accepted frames', () => n2.received.length >= accepted.length);
      await until('queue space', () => n1.transport.send(n2.id, [numbered(accepted.length)]));
      await until('the last frame', () => n2.received.length >= accepted.length + 1);
      expect(numbers(n2)).toEqual([...accepted, accepted.length]);
    });

    test.for(rejections)(
      'reports to the dialer why it was rejected: $reason',
      async (rejection) => {
        const n1 = await start('n1');
        const n2 = await start('n2');
        n2.rejectWith = () => rejection;
        dial(n1, n2);
        await until('the rejection', () => n1.seen('refused', n2) >= 1);
        expect(n1.events[0]).toEqual({ kind: 'refused', peer: 'n2', rejection });
        expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
        n2.rejectWith = () => undefined;
        await until('admission later', () => n1.seen('connected', n2) === 1);
        expect(n1.seen('broken', n2) + n1.seen('gone', n2)).toBe(0);
      },
    );

    test('rejects a server whose hello it does not admit', async () => {
      const n1 = await start('n1');
      const n2 = await start('n2');
      const rejection: Rejection = { reason: 'otherCluster', message: 'n2 is of another cluster.' };
      n1.rejectWith = () => rejection;
      dial(n1, n2);
      await until('the rejection', () => n1.seen('refused', n2) >= 1);
      expect(n1.events[0]).toEqual({ kind: 'refused', peer: 'n2', rejection });
      expect(n1.seen('connected', n2)).toBe(0);
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
    });

    test('rejects a node other than the one it dialed', async () => {
      const n1 = await start('n1');
      const n3 = await start('n3');
      n1.transport.connect([{ nodeId: nodeId('n2'), address: n3.transport.address }]);
      await until('the rejection', () => n1.events.length >= 1);
      const [first] = n1.events;
      expect(first?.kind === 'refused' && first.rejection.reason).toBe('wrongTarget');
    });

    test('reports a broken stream once and a dead peer repeatedly', async () => {
      const [n1, n2] = await pair();
      await n2.transport.stop();
      await until('the peer to be gone 3 times', () => n1.seen('gone', n2) >= 3);
      expect(n1.events.map(({ kind }) => kind).slice(0, 3)).toEqual([
        'connected',
        'broken',
        'gone',
      ]);
      expect(n1.seen('broken', n2)).toBe(1);
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
    });

    test('reconnects to a peer that restarts at the same address', async () => {
      const [n1, n2] = await pair();
      await n2.transport.stop();
      await until('the peer to be gone', () => n1.seen('gone', n2) >= 1);
      const restarted = await start('n2', n2.transport.address);
      await until('the new stream', () => n1.seen('connected', n2) === 2);
      expect(n1.transport.send(n2.id, [numbered(7)])).toBe(true);
      await until('a frame', () => restarted.received.length === 1);
      expect(restarted.received).toEqual([{ from: 'n1', frame: numbered(7) }]);
      expect(n2.received).toEqual([]);
    });

    test('keeps dialing a peer that is initially down', async () => {
      const n2 = await start('n2');
      await n2.transport.stop();
      const n1 = await start('n1');
      dial(n1, n2);
      harness.pump?.();
      const late = await start('n2', n2.transport.address);
      await until('the stream', () => n1.seen('connected', late) === 1);
      expect(n1.seen('broken', late)).toBe(0);
    });

    test('follows changes of the peer set and of addresses', async () => {
      const [n1, n2] = await pair();
      const n3 = await start('n3');
      dial(n1, n3);
      await until('the stream to n3', () => n1.seen('connected', n3) === 1);
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
      const moved = await start('n3');
      dial(n1, moved);
      await until('the stream to the new address', () => n1.seen('connected', moved) === 2);
      expect(n1.transport.send(moved.id, [numbered(2)])).toBe(true);
      await until('a frame', () => moved.received.length === 1);
      expect(n3.received).toEqual([]);
    });

    test('keeps a stream when connect lists the same peers again', async () => {
      const [n1, n2] = await pair();
      dial(n1, n2);
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(true);
      await until('the frame', () => n2.received.length === 1);
      expect(n1.events.map(({ kind }) => kind)).toEqual(['connected']);
    });

    test('closes the stream of a dismissed peer, which must pass admit again', async () => {
      const [n1, n2] = await pair();
      const rejection: Rejection = { reason: 'removed', message: 'n1 was removed.' };
      n2.rejectWith = () => rejection;
      n2.transport.closeInbound(n1.id);
      await until('the rejection', () => n1.seen('refused', n2) >= 1);
      expect(n1.seen('broken', n2)).toBe(1);
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
      // No such peer is connected.
      n2.transport.closeInbound(nodeId('n9'));
      n2.rejectWith = () => undefined;
      await until('the new stream', () => n1.seen('connected', n2) === 2);
    });

    if (flushesAtStop) {
      test('delivers the frames that were sent just before it stopped', async () => {
        const [n1, n2] = await pair();
        n1.transport.send(n2.id, [numbered(1)]);
        await n1.transport.stop();
        await until('the frame', () => n2.received.length === 1);
        expect(n2.received).toEqual([{ from: 'n1', frame: numbered(1) }]);
      });
    }

    test('calls no handlers once stopped', async () => {
      const [n1, n2] = await pair();
      await n1.transport.stop();
      const before = n1.events.length;
      expect(n1.transport.send(n2.id, [numbered(1)])).toBe(false);
      n2.transport.send(n1.id, [numbered(2)]);
      await until('n2 to notice', () => n2.seen('gone', n1) >= 2);
      expect(n1.events).toHaveLength(before);
      expect(n1.received).toEqual([]);
      await n1.transport.stop();
    });
  });
}
