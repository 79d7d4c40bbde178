// The two streams of a link under high latency or low bandwidth: urgent frames overtake bulk, and
// bulk saturates the connection.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import type { PeerFrame } from '../../../../src/core/ports/peer-protocol.ts';
import { appendEntriesWith } from '../../../support/append-frame.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { numbered, startEndpoint, type TransportEndpoint, until } from './transport-endpoint.ts';

const n2Id = nodeId('n2');
const PAYLOAD_BYTES = 256 << 10;

const bulk = (index: number): PeerFrame => appendEntriesWith(new Uint8Array(PAYLOAD_BYTES), index);
const sendBulk = (from: TransportEndpoint, count: number): void => {
  for (let index = 1; index <= count; index++) {
    expect(from.transport.send(n2Id, [bulk(index)], 'bulk')).toBe(true);
  }
};
const bulkAt = ({ received }: TransportEndpoint): number =>
  received.filter(({ frame }) => frame.kind === 'raft').length;

describe('a link', () => {
  test('lets urgent frames overtake bulk on a slow connection', async () => {
    await using n1 = await startEndpoint('n1');
    await using n2 = await startEndpoint('n2');
    // The bulk data takes 16 s, so the test fails if it has to wait for it.
    await using relay = await startSocketRelay(n2.transport.address, { bytesPerMs: 512 });
    await n1.connect('n2', relay.address);
    sendBulk(n1, 32);
    await until('some of the bulk', () => bulkAt(n2) > 0);
    expect(n1.transport.send(n2Id, [numbered(7)])).toBe(true);
    await until('the small frame', () => n2.received.some(({ frame }) => 'id' in frame));
    expect(bulkAt(n2)).toBeLessThan(32);
  });

  test('keeps 8 MiB in flight regardless of latency', async () => {
    await using n1 = await startEndpoint('n1');
    await using n2 = await startEndpoint('n2');
    await using relay = await startSocketRelay(n2.transport.address, { delayMs: 100 });
    await n1.connect('n2', relay.address);
    sendBulk(n1, 32);
    // With HTTP/2's initial window size this would take 128 round trips, or 25 s.
    await until('all of it', () => bulkAt(n2) === 32);
  });

  test('reconnects both streams when the bulk stream is lost', async () => {
    await using n1 = await startEndpoint('n1');
    await using n2 = await startEndpoint('n2');
    await using relay = await startSocketRelay(n2.transport.address);
    n1.dial({ n2: relay.address });
    await until('both streams', () => relay.accepted() === 2);
    sendBulk(n1, 1);
    await until('the bulk', () => bulkAt(n2) === 1);
    relay.cutNewest();
    await until('the next link', () => n1.count('connected n2') === 2);
    expect(n1.events).toEqual(['connected n2', 'broken n2', 'connected n2']);
    sendBulk(n1, 1);
    n1.transport.send(n2Id, [numbered(1)]);
    await until('frames of both kinds', () => n2.received.length === 3);
    expect(relay.accepted()).toBe(4);
  });

  test('does not report a high-latency peer as gone while reconnecting', async () => {
    // A dial takes 1.8 s and would normally count as unanswered after 1 s. A busy machine has one
    // more second of margin.
    await using n1 = await startEndpoint('n1', { heartbeatMs: 500, dialTimeoutMs: 20_000 });
    await using n2 = await startEndpoint('n2');
    await using relay = await startSocketRelay(n2.transport.address, { delayMs: 300 });
    await n1.connect('n2', relay.address);
    const before = n1.count('gone n2');
    relay.cut();
    await until('the next stream', () => n1.count('connected n2') === 2);
    expect(n1.count('gone n2')).toBe(before);
  });
});
