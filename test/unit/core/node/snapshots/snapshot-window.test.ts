// The chunk window: which chunks are requested, when they are resent, and which responses count.
import { describe, expect, test } from 'vitest';
import type {
  SnapshotChunk,
  SnapshotRequest,
} from '../../../../../src/core/ports/peer-protocol.ts';
import { checksumOf } from '../../../../../src/core/ports/snapshot-stream.ts';
import { type NodeId, nodeId } from '../../../../../src/shared/lib/ids.ts';
import { ChunkWindow } from '../../../../../src/core/node/snapshots/snapshot-window.ts';
import { nodeOf } from '../node-of.ts';

function harness() {
  const sent: SnapshotRequest[] = [];
  let nowMs = 0;
  let id = 40;
  const pull = {
    request(_source: NodeId, snapshotId: string, chunk: number): number {
      sent.push({ kind: 'snapshotRequest', id: ++id, snapshotId, chunk });
      return id;
    },
  };
  const window = new ChunkWindow(nodeOf({ clock: { now: () => nowMs } }), pull, nodeId('n1'));
  const reply = (chunk: number, more: Partial<SnapshotChunk> = {}): SnapshotChunk => {
    const data = new Uint8Array([chunk]);
    const { id: to = 0 } = sent.findLast((request) => request.chunk === chunk) ?? {};
    const crc = checksumOf(data);
    const snapshotId = 'one';
    return { kind: 'snapshotChunk', id: to, snapshotId, chunk, crc, data, last: false, ...more };
  };
  const advance = (ms: number): void => {
    nowMs += ms;
    window.tick(nowMs);
  };
  window.begin();
  return { window, sent, reply, advance, chunks: () => sent.map(({ chunk }) => chunk) };
}

/** The first chunk is consumed and the next sixteen are requested. */
function afterFirstChunk() {
  const env = harness();
  env.window.receive(env.reply(0));
  env.window.next();
  env.window.advance();
  return env;
}

const sixteen = Array.from({ length: 16 }, (_, position) => position + 1);

describe('the window', () => {
  test('requests the first chunk alone, then sixteen at a time from the snapshot that it names', () => {
    const { window, sent, reply } = harness();
    expect(sent).toMatchObject([{ snapshotId: '', chunk: 0 }]);
    expect(window.next()).toBeUndefined();
    expect(window.receive(reply(0))).toBe('accepted');
    expect(window.next()).toMatchObject({ chunk: 0 });
    expect(window.next()).toBeUndefined();
    window.advance();
    expect(sent.slice(1)).toMatchObject(sixteen.map((chunk) => ({ snapshotId: 'one', chunk })));
  });

  test('delivers chunks once and in order, whatever order they arrive in', () => {
    const { window, reply } = afterFirstChunk();
    expect(window.receive(reply(2))).toBe('accepted');
    expect(window.receive(reply(2))).toBe('stale');
    expect(window.next()).toBeUndefined();
    window.receive(reply(1));
    expect([window.next()?.chunk, window.next()?.chunk, window.next()]).toEqual([1, 2, undefined]);
    expect(window.receive(reply(1))).toBe('stale');
  });

  test('resends after a 500 ms timeout, and still accepts the late first response', () => {
    const { window, sent, reply, advance, chunks } = afterFirstChunk();
    const late = reply(1);
    advance(499);
    expect(sent).toHaveLength(17);
    advance(1);
    expect(chunks()).toEqual([0, ...sixteen, 1]);
    expect(window.receive(late)).toBe('accepted');
    expect(chunks()).toHaveLength(18);
  });

  test('immediately resends a request that a later response has overtaken', () => {
    const { window, reply, chunks } = afterFirstChunk();
    window.receive(reply(3));
    expect(chunks().slice(17)).toEqual([1, 2]);
    window.receive(reply(4));
    expect(chunks()).toHaveLength(19);
  });

  test('resends immediately after a reconnect, whatever the backoff was', () => {
    const { window, reply, advance, chunks } = afterFirstChunk();
    for (let waitedMs = 0; waitedMs < 5000; waitedMs += 100) advance(100);
    const before = chunks().length;
    expect(window.onReconnected()).toBe(true);
    expect(chunks().slice(before)).toEqual([1]);
    // The source's own stream may reopen slightly later.
    advance(500);
    expect(chunks().slice(before)).toEqual([1, 1]);
    window.receive(reply(1));
    expect(chunks().slice(before + 2)).toEqual(sixteen.slice(1));
  });

  test('does not resend while chunks keep arriving, and backs off after each timeout', () => {
    const { window, reply, advance, chunks } = afterFirstChunk();
    // A slow link: each chunk takes 400 ms, so the last arrives after more than 6 s.
    for (const chunk of sixteen.slice(0, 8)) {
      advance(400);
      window.receive(reply(chunk));
    }
    expect(chunks()).toHaveLength(17);
    const repeatedAfterMs: number[] = [];
    for (let waitedMs = 100; waitedMs <= 16_000; waitedMs += 100) {
      const before = chunks().length;
      advance(100);
      if (chunks().length > before) repeatedAfterMs.push(waitedMs);
    }
    expect(repeatedAfterMs).toEqual([500, 1500, 3500, 7500, 11_500, 15_500]);
  });

  test('requests nothing beyond the last chunk once it is known', () => {
    const { window, reply, chunks } = afterFirstChunk();
    window.receive(reply(2, { last: true }));
    expect(chunks()).toEqual([0, ...sixteen, 1]);
    window.receive(reply(1));
    window.next();
    window.next();
    window.advance();
    expect(chunks()).toHaveLength(18);
  });

  test('ignores responses from another snapshot or an earlier pull', () => {
    const { window, reply } = harness();
    expect(window.receive(reply(0, { id: 40 }))).toBe('stale');
    window.receive(reply(0));
    window.next();
    window.advance();
    expect(window.receive(reply(1, { snapshotId: 'two' }))).toBe('stale');
    expect(window.receive(reply(17))).toBe('stale');
    expect(window.receive(reply(1, { snapshotId: '' }))).toBe('gone');
  });
});
