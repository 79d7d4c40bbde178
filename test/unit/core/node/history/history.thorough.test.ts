// Journal reads: equal on every node, whether blocks are in memory or on disk, and complete after
// restarts and snapshots.
import { afterEach, describe, expect, test } from 'vitest';
import { EXIT } from '../../../../../src/shared/lib/exit-codes.ts';
import { serviceHash } from '../../../../../src/core/registry/codec/journal-codec.ts';
import type { JournalQuery, PastChange } from '../../../../../src/core/registry/index.ts';
import {
  MemoryCluster,
  type MemoryClusterOptions,
  registration,
} from '../../../../support/memory-cluster.ts';
import { deregistration } from '../../../../support/registration.ts';

const UNFILTERED: JournalQuery = {
  namespace: '*',
  serviceName: '',
  instanceId: '',
  sinceMs: 0,
  view: undefined,
};
const clusters: MemoryCluster[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.stop();
});

async function start(options: MemoryClusterOptions = {}): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected(options);
  clusters.push(cluster);
  const isWriting = (): boolean =>
    cluster.ids.every((id) => cluster.node(id).status().commandLevel >= 5);
  await cluster.clock.until(isWriting, 'command level 5', 20_000);
  return cluster;
}

/** Reads the whole journal page by page, in a comparable form. */
async function read(
  cluster: MemoryCluster,
  at: string,
  query: Partial<JournalQuery> = {},
  pageSize = 7,
): Promise<readonly string[]> {
  const all: PastChange[] = [];
  for (let below = Infinity; ;) {
    const page = cluster.node(at).history({ ...UNFILTERED, ...query }, below, pageSize);
    const { changes, more } = await cluster.finish(page);
    all.push(...changes);
    below = changes.at(-1)?.position ?? 0;
    if (!more) return all.map(format);
  }
}

const format = ({
  revision: at,
  instanceId,
  before,
  after,
  actor,
  from,
  reason,
}: PastChange): string =>
  `${at} ${instanceId} ${before?.revision ?? '-'}>${after?.revision ?? '-'} ${actor}@${from} ${reason}`;

/** Marks are 20-bit hashes, so a few thousand names contain a collision. */
function servicesWithOneMark(): readonly [string, string] {
  const names = new Map<number, string>();
  for (let nth = 0; ; nth++) {
    const name = `service-${nth}`;
    const mark = serviceHash('default', name);
    const other = names.get(mark);
    if (other !== undefined) return [other, name];
    names.set(mark, name);
  }
}

/** Changes a few instances through each node, so that followers forward the writes. */
async function change(cluster: MemoryCluster, count: number, port = 1): Promise<void> {
  const writes = Array.from({ length: count }, (_, nth) => {
    const at = nth % cluster.ids.length;
    const id = `i-${nth % 9}`;
    const body = nth % 10 === 9 ? deregistration(id) : registration(id, { port: port + nth });
    const by = { requestId: '', actor: `user-${at}`, from: `10.0.0.${at}` };
    return cluster.finish(cluster.node(cluster.ids[at] ?? '').writes.execute(body, by));
  });
  await Promise.all(writes);
  await cluster.waitForSync();
}

describe('the history', () => {
  test('records the actor, the node and the result of each change', async () => {
    const cluster = await start();
    const by = { requestId: '', actor: 'ann', from: '10.0.0.7' };
    for (const at of cluster.ids) {
      const body = registration('a', { port: Number(at.slice(1)) });
      await cluster.finish(cluster.node(at).writes.execute(body, by));
    }
    await cluster.finish(
      cluster.node('n2').writes.execute(deregistration('a'), { ...by, from: '' }),
    );
    await cluster.waitForSync();
    for (const at of cluster.ids) {
      expect(await read(cluster, at)).toEqual([
        '4 a 3>- ann@ deregistered',
        '3 a 2>3 ann@10.0.0.7 ',
        '2 a 1>2 ann@10.0.0.7 ',
        '1 a ->1 ann@10.0.0.7 ',
      ]);
    }
  });

  test('is complete and equal on every node before a flush, after it and after a restart', async () => {
    let hold: PromiseWithResolvers<void> | undefined;
    const state = (id: string) => ({
      beforeDurable: () => (id === 'n3' && hold !== undefined ? hold.promise : Promise.resolve()),
    });
    const cluster = await start({ state });
    hold = Promise.withResolvers<void>();
    await change(cluster, 300);
    const lines = await read(cluster, 'n1');
    expect(lines.length).toBeGreaterThan(250);
    const revisions = lines.map((line) => Number.parseInt(line, 10));
    expect(revisions).toEqual(Array.from(revisions, (_, at) => revisions.length - at));
    for (const at of ['n2', 'n3']) expect(await read(cluster, at)).toEqual(lines);

    hold.resolve();
    hold = undefined;
    await cluster.clock.advance(1000);
    for (const at of cluster.ids) expect(await read(cluster, at, {}, 1000)).toEqual(lines);
    await cluster.crash('n3');
    await cluster.startNode('n3');
    await cluster.waitForSync();
    expect(await read(cluster, 'n3')).toEqual(lines);

    const ofOne = lines.filter((line) => line.includes(' i-4 '));
    expect(await read(cluster, 'n3', { instanceId: 'i-4', namespace: 'default' }, 3)).toEqual(
      ofOne,
    );
    expect(await read(cluster, 'n3', { namespace: 'blue' })).toEqual([]);
  });

  test('is included in a snapshot and continues after it', async () => {
    const cluster = await start({ retention: { logEntries: 50, chunkBytes: 4096 } });
    await change(cluster, 200);
    await cluster.clock.advance(5000);
    await cluster.join('n4');
    expect(cluster.node('n4').status().firstIndex).toBeGreaterThan(1);
    await change(cluster, 40, 1000);
    const lines = await read(cluster, 'n1');
    expect(lines.length).toBeGreaterThan(200);
    expect(await read(cluster, 'n4')).toEqual(lines);
  });

  test('hides a service whose hash collides with one that the client may see', async () => {
    const [own, hidden] = servicesWithOneMark();
    const cluster = await start();
    for (const [id, service] of [
      ['a', own],
      ['b', hidden],
    ] as const) {
      await cluster.finish(cluster.write('n1', registration(id, { service })));
    }
    expect(await read(cluster, 'n1')).toEqual(['2 b ->2 @ ', '1 a ->1 @ ']);
    const view = { scopes: [{ namespace: 'default', service: own }], key: own };
    expect(await read(cluster, 'n1', { view })).toEqual(['1 a ->1 @ ']);
    expect(await read(cluster, 'n1', { view, namespace: 'default' })).toEqual(['1 a ->1 @ ']);
  });

  test('stops the node if its disk fails, and sends the caller to another node', async () => {
    let isFailing = false;
    const beforeRead = (): void => {
      if (isFailing) throw new Error('EIO');
    };
    const cluster = await start({ state: () => ({ beforeRead }) });
    await cluster.finish(cluster.write('n1', registration('a')));
    isFailing = true;
    await expect(read(cluster, 'n1')).rejects.toMatchObject({ code: 'shuttingDown' });
    expect(cluster.fatals.splice(0)).toEqual([
      { id: 'n1', code: EXIT.diskError, reason: 'the state on disk cannot be read back' },
    ]);
  });

  test('limits concurrent reads', async () => {
    const cluster = await start();
    const reads = Array.from({ length: 17 }, () =>
      cluster.node('n1').history(UNFILTERED, Infinity, 1),
    );
    const settled = await cluster.finish(Promise.allSettled(reads));
    const rejected = settled.filter(({ status }) => status === 'rejected');
    expect(rejected).toEqual([
      { status: 'rejected', reason: expect.objectContaining({ code: 'resourceExhausted' }) },
    ]);
  });
});
