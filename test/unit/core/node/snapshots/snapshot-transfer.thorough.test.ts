// Snapshot transfer between two stores: each chunk is sent once, resent if lost or corrupt, and
// never mixed with another snapshot.
import { describe, expect, test } from 'vitest';
import { logIndex } from '../../../../../src/shared/lib/ids.ts';
import type { SnapshotChunk } from '../../../../../src/core/ports/peer-protocol.ts';
import { checksumOf } from '../../../../../src/core/ports/snapshot-stream.ts';
import { createRegistry, registryDefaults } from '../../../../../src/core/registry/index.ts';
import { OTHER, SOURCE, SourceNode, TransferFixture } from './snapshot-fixture.ts';

const RUN_MS = 20_000;

const text = ({ data, crc, last }: SnapshotChunk): string =>
  `${crc} ${last} ${Buffer.from(data).toString('hex')}`;

const replaceLast = (env: TransferFixture, change: (chunk: SnapshotChunk) => SnapshotChunk) => {
  env.mangle = (chunk) => (chunk.last ? change(chunk) : chunk);
};

async function envWith(count: number): Promise<TransferFixture> {
  const env = new TransferFixture();
  await env.node().fill(count);
  return env;
}

/** Expects the receiver to have exactly the content of the source's store. */
function expectContent(env: TransferFixture, from = SOURCE): void {
  expect(env.offered).toBe(true);
  const { state } = env.node(from);
  const { sealed } = env.state;
  expect(sealed?.header.meta).toEqual(state.last?.meta);
  expect(sealed?.header.configuration).toEqual(state.last?.configuration);
  expect(sealed?.content.records).toEqual(state.records);
}

async function expectTransfer(env: TransferFixture, withinMs = RUN_MS, from = SOURCE) {
  await env.run(withinMs, from);
  expectContent(env, from);
}

const countBy = (env: TransferFixture): Map<number, number> => {
  const counts = new Map<number, number>();
  for (const { chunk } of env.requests) counts.set(chunk, (counts.get(chunk) ?? 0) + 1);
  return counts;
};

describe('a snapshot', () => {
  test('arrives complete and in order, with each chunk requested once', async () => {
    const env = await envWith(50);
    await expectTransfer(env);
    const counts = countBy(env);
    expect(counts.size).toBeGreaterThan(10);
    expect(Math.max(...counts.values())).toBe(1);
  });

  test('of an empty registry is one chunk', async () => {
    const env = await envWith(0);
    await expectTransfer(env);
  });

  test('loads into a registry with the same content, hash and deduplication table', async () => {
    const env = await envWith(30);
    await env.run(RUN_MS);
    await env.install();
    const { registry } = env.node().catalogue;
    const atOpen = { ...env.target.atOpen, ...env.state.last };
    const records = [...env.state.records].map(([key, value]) => ({ key, value }));
    const meta = env.state.last?.meta ?? atOpen.meta;
    const loaded = createRegistry(registryDefaults, {
      appliedIndex: logIndex(10),
      meta,
      records,
    });
    expect(loaded.meta()).toEqual(registry.meta());
    expect(loaded.instanceCount).toBe(30);
  });

  test('is a point-in-time copy despite concurrent writes', async () => {
    const env = await envWith(40);
    const before = env.node().catalogue.registry.meta();
    let writing: Promise<void> | undefined;
    env.mangle = (chunk) => {
      if (chunk.chunk === 2) writing ??= env.node().fill(20, 'later');
      return chunk;
    };
    await env.run(RUN_MS);
    await writing;
    expect(env.node().catalogue.registry.meta()).not.toEqual(before);
    expect(env.state.sealed?.header.meta).toEqual(before);
    expect(env.state.sealed?.header.index).toBe(10);
  });

  test('resumes at the same chunk after the link breaks', async () => {
    const env = await envWith(50);
    env.mangle = (chunk) => {
      if (chunk.chunk === 5) env.cut = true;
      return chunk;
    };
    await env.run(1500);
    expect(env.cut).toBe(true);
    const before = env.requests.length;
    env.mangle = (chunk) => chunk;
    env.cut = false;
    await expectTransfer(env);
    expect(env.events).toEqual(['snapshot_pull_begun', 'snapshot_pull_resumed']);
    const again = env.requests.slice(before);
    expect(Math.min(...again.map(({ chunk }) => chunk))).toBeGreaterThanOrEqual(5);
    expect(new Set(env.requests.map(({ snapshotId }) => snapshotId))).toEqual(
      new Set(['', '1000']),
    );
  });

  test('requests only the corrupt chunk again', async () => {
    const env = await envWith(50);
    let garbled = 0;
    env.mangle = (chunk) => {
      if (chunk.chunk !== 4 || garbled++ > 0) return chunk;
      const data = Uint8Array.from(chunk.data);
      data[7] = (data[7] ?? 0) ^ 1;
      return { ...chunk, data };
    };
    await expectTransfer(env);
    const repeated = [...countBy(env)].filter(([, count]) => count > 1);
    expect(repeated).toEqual([[4, 2]]);
  });

  test('is abandoned and restarted when a chunk stays corrupt', async () => {
    const env = await envWith(50);
    let garbled = 0;
    env.mangle = (chunk) => {
      if (chunk.chunk !== 4 || garbled++ > 6) return chunk;
      return { ...chunk, crc: chunk.crc ^ 1 };
    };
    await expectTransfer(env);
    expect(countBy(env).get(0)).toBe(2);
  });

  test('survives lost, delayed and duplicated chunks', async () => {
    const env = await envWith(50);
    let count = 0;
    env.mangle = (chunk) => {
      count++;
      if (count % 3 === 0) return undefined;
      if (count % 4 === 0) env.pull.onChunk(SOURCE, chunk);
      return chunk;
    };
    await expectTransfer(env, 120_000);
  });

  test('starts over when the source restarts', async () => {
    const env = await envWith(50);
    let restarted = false;
    env.mangle = (chunk) => {
      if (chunk.chunk === 5 && !restarted) {
        restarted = true;
        const node = env.node();
        node.source.stop();
        node.source = node.newSource(7_000_000);
      }
      return chunk;
    };
    await expectTransfer(env);
    expect(new Set(env.requests.map(({ snapshotId }) => snapshotId))).toEqual(
      new Set(['', '1000', '7000000']),
    );
  });

  test('is replaced immediately if the source has compacted its log beyond it', async () => {
    const env = await envWith(5);
    await env.run(RUN_MS);
    await env.install();
    env.appliedIndex = logIndex(10);
    await env.node().fill(5, 'more');
    env.node().compacted = logIndex(15);
    env.offered = false;
    const startMs = env.clock.now();
    await expectTransfer(env);
    expect(env.state.sealed?.header.index).toBe(20);
    expect(env.clock.now() - startMs).toBeLessThan(1000);
  });

  test('starts over from another node when the source stops responding', async () => {
    const env = await envWith(50);
    await env.node(OTHER).fill(20, 'other');
    env.mangle = (chunk) =>
      chunk.chunk < 5 || Number(chunk.snapshotId) > 800_000 ? chunk : undefined;
    await env.run(1000);
    await expectTransfer(env, RUN_MS, OTHER);
  });

  test('stays with its source after a leader change while it makes progress', async () => {
    const env = await envWith(50);
    await env.node(OTHER).fill(20, 'other');
    await env.run(10);
    await env.run(RUN_MS, OTHER);
    expectContent(env);
  });
});

describe('a snapshot that cannot be used', () => {
  test('because records are missing is discarded and reported', async () => {
    const env = await envWith(50);
    replaceLast(env, ({ data, ...rest }) => ({
      ...rest,
      data: new Uint8Array(data),
      last: false,
    }));
    await env.run(3000);
    expect(env.offered).toBe(false);
    expect(env.state.sealed).toBeUndefined();
    expect(env.pull.problem).toContain('a chunk has trailing bytes');
  });

  test('because it belongs to another cluster is rejected at its first chunk', async () => {
    const env = await envWith(50);
    env.clusterUuid = 'ffffffffffffffffffffffffffffffff';
    await env.run(3000);
    expect(env.offered).toBe(false);
    expect(env.pull.problem).toContain('the snapshot belongs to another cluster');
    expect(Math.max(...countBy(env).keys())).toBe(0);
  });

  test('because the source altered a record undetected is rejected by its hash (G13)', async () => {
    const env = await envWith(50);
    env.mangle = (chunk) => {
      if (chunk.chunk !== 5) return chunk;
      const data = chunk.data.slice();
      data[data.length - 5] = (data[data.length - 5] ?? 0) ^ 1;
      return { ...chunk, data, crc: checksumOf(data) };
    };
    await env.run(3000);
    expect(env.offered).toBe(false);
    expect(env.state.sealed).toBeUndefined();
    expect(env.pull.problem).toContain('hash');
  });

  test('because the local log is beyond it is offered without being pulled', async () => {
    const env = await envWith(50);
    env.appliedIndex = logIndex(10);
    await env.run(3000);
    expect(env.offered).toBe(true);
    expect(Math.max(...countBy(env).keys())).toBe(0);
    env.pull.iterationEnded();
    expect(env.pull.installing).toBeUndefined();
  });

  test('because the source compacted its log beyond it is not served', async () => {
    const env = await envWith(10);
    env.node().compacted = logIndex(11);
    await env.run(3000);
    expect(env.offered).toBe(false);
    expect(env.pull.problem).toContain('n1 cannot provide the snapshot');
    await env.clock.advance(5000);
    expect(env.pull.problem, 'it is not needed any more').toBeUndefined();
    env.node().compacted = logIndex(10);
    await expectTransfer(env, 3000);
  });

  test('because the disk is full is retried without failing the node', async () => {
    let full = true;
    const env = new TransferFixture();
    const stage = env.target.stage.bind(env.target);
    env.target.stage = (header) =>
      full ? Promise.reject(new Error('ENOSPC: no space left on device')) : stage(header);
    await env.node().fill(20);
    await env.run(3000);
    expect(env.pull.problem).toContain('staging failed: ENOSPC');
    full = false;
    await expectTransfer(env, 3000);
  });

  test('because the core rejected it is discarded, and not pulled again immediately', async () => {
    const env = await envWith(10);
    await env.run(3000);
    expect(env.state.sealed).toBeDefined();
    env.pull.iterationEnded();
    await env.clock.settle();
    expect(env.state.sealed).toBeUndefined();
    const before = env.requests.length;
    env.pull.onNeeded(SOURCE);
    expect(env.requests.length).toBe(before);
  });
});

describe('the source', () => {
  test('closes an idle snapshot and lists the open ones', async () => {
    const env = await envWith(50);
    env.mangle = (chunk) => {
      if (chunk.chunk === 5) env.cut = true;
      return chunk;
    };
    await env.run(1000);
    const { source } = env.node();
    expect(source.activeTransfers()).toEqual([{ peer: 'n2', index: 10 }]);
    await env.clock.advance(30_000);
    source.tick(env.clock.now());
    expect(source.activeTransfers()).toEqual([]);
    env.cut = false;
    env.mangle = (chunk) => chunk;
    await expectTransfer(env);
    expect(countBy(env).get(0)).toBe(2);
  });

  test('always returns the same bytes for the same chunk', async () => {
    const env = await envWith(50);
    const seen = new Map<string, string>();
    env.mangle = (chunk) => {
      const key = `${chunk.snapshotId} ${chunk.chunk}`;
      expect(seen.get(key) ?? text(chunk)).toBe(text(chunk));
      seen.set(key, text(chunk));
      return seen.size % 3 === 0 ? undefined : chunk;
    };
    await env.run(120_000);
    expect(env.requests.length).toBeGreaterThan(seen.size);
  });

  test('serves no more snapshots than the store can hold open (G17)', async () => {
    const env = await envWith(5);
    const node = env.node();
    const replies: string[] = [];
    for (const peer of ['a', 'b', 'c', 'd', 'e', 'f']) {
      node.source.serve(
        peer as typeof SOURCE,
        { kind: 'snapshotRequest', id: 1, snapshotId: '', chunk: 0 },
        (chunk) => replies.push(chunk.snapshotId),
      );
    }
    await env.clock.settle();
    expect(replies.filter((id) => id === '')).toHaveLength(1);
    expect(node.source.activeTransfers()).toHaveLength(5);
  });

  test('bounds its request queue (G17)', async () => {
    const env = await envWith(5);
    const { source } = env.node();
    let replies = 0;
    for (let id = 0; id < 1000; id++) {
      const request = { kind: 'snapshotRequest', id, snapshotId: 'x', chunk: id } as const;
      source.serve(SOURCE, request, () => {
        replies++;
      });
    }
    await env.clock.settle();
    expect(replies).toBeLessThanOrEqual(17);
  });

  test('stops serving its old state after installing a snapshot itself, and keeps running', async () => {
    const env = await envWith(50);
    const node = env.node();
    const { source, store } = node;
    const replies: SnapshotChunk[] = [];
    const send = async (snapshotId: string, chunk: number): Promise<SnapshotChunk | undefined> => {
      const request = { kind: 'snapshotRequest', id: 1, snapshotId, chunk } as const;
      source.serve(OTHER, request, (reply) => replies.push(reply));
      await env.clock.settle();
      return replies.at(-1);
    };
    const first = await send('', 0);
    const view = await store.snapshot();
    const stage = await store.stage(view.header);
    for (let after = '', done = false; !done;) {
      const part = await view.read(after, 1000);
      await stage.add(part.records);
      after = part.records.at(-1)?.key ?? after;
      ({ done } = part);
    }
    await stage.seal();
    await stage.install();
    expect(source.activeTransfers()).toEqual([]);
    expect(await send(first?.snapshotId ?? '', 1)).toMatchObject({ snapshotId: '' });
    expect(node.failures).toEqual([]);
    // An immediate request gets a new snapshot.
    const again = await send('', 0);
    expect(again?.data.length).toBeGreaterThan(0);
    expect(again?.snapshotId).not.toBe(first?.snapshotId);
    expect(node.failures).toEqual([]);
  });

  test('reports a fatal error if it cannot read its store', async () => {
    const node = new SourceNode(new TransferFixture().clock);
    await node.fill(3);
    const snapshot = node.store.snapshot.bind(node.store);
    node.store.snapshot = async () => ({
      ...(await snapshot()),
      read: () => Promise.reject(new Error('rot')),
    });
    node.source.serve(OTHER, { kind: 'snapshotRequest', id: 1, snapshotId: '', chunk: 0 }, () => {
      throw new Error('unexpected response');
    });
    await new TransferFixture().clock.settle();
    expect(node.failures.map(String)).toEqual(['Error: rot']);
  });
});
