// Tests a three-node cluster in which one node starts with a flipped bit in its log: it recovers by
// itself, votes again and loses no acknowledged write.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import { pollUntil, until } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';
import { framesIn } from '../support/wal-frames.ts';

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop('SIGKILL'));

const TTL_MS = 3_600_000;

/** Registers `count` instances and returns their ids once all are acknowledged. */
async function fill(nodes: readonly ProcessNode[], count: number): Promise<readonly string[]> {
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  using client = clientFor(endpoints, { timeoutMs: 5000 });
  const ids = Array.from({ length: count }, (_, at) => `i-${at}`);
  for (const id of ids) {
    const instance = { service_name: 'payments', instance_id: id, host: '10.0.0.1', port: 1 };
    const metadata = { pad: 'x'.repeat(300) };
    // These instances get no heartbeats.
    await client.register({ instance: { ...instance, ttl_ms: TTL_MS, metadata } });
  }
  return ids;
}

/** Lists the ids with a linearizable read on this node. */
async function idsAt({ clientAddress }: ProcessNode): Promise<readonly string[]> {
  using client = clientFor([clientAddress], { timeoutMs: 3000 });
  const { instances } = await client.listInstances({ selector: { services: ['payments'] } });
  return instances.map(({ instance_id: id }) => id).toSorted();
}

/** Flips one bit in the middle of the log's data. */
function flipBit({ dataDir }: ProcessNode): void {
  const name = defined(readdirSync(join(dataDir, 'wal')).toSorted()[0], 'there is a segment');
  const path = join(dataDir, 'wal', name);
  const bytes = readFileSync(path);
  const at = bytes.findLastIndex((byte) => byte !== 0) >>> 1;
  bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at);
  writeFileSync(path, bytes);
}

/** Erases the node's last acknowledged writes, and the state that would reveal the loss. */
function eraseLastWrites({ dataDir }: ProcessNode): void {
  const path = join(dataDir, 'wal', '0000000001.wal');
  const bytes = readFileSync(path);
  for (const { at, bytes: length } of framesIn(bytes).slice(-5)) bytes.fill(0, at, at + length);
  writeFileSync(path, bytes);
  rmSync(join(dataDir, 'state'), { recursive: true });
}

const identityOf = ({ dataDir }: ProcessNode) =>
  JSON.parse(readFileSync(join(dataDir, 'identity.json'), 'utf8')) as {
    readonly incarnation: string;
    readonly formatVersion: number;
  };

async function untilVoter(node: ProcessNode): Promise<void> {
  const votes = async (): Promise<boolean> => {
    const { members, problems } = await node.status();
    const own = members.find(({ node_id: id }) => id === node.id);
    return problems.length === 0 && own?.learner === false;
  };
  await pollUntil(() => votes().catch(() => false), {
    what: `${node.id} to vote again`,
    timeoutMs: 30_000,
    explain: () => cluster?.logTails() ?? '',
  });
}

describe('a flipped bit in the log', () => {
  test.for(['follower', 'former leader'] as const)(
    'of the %s: the node rejoins as a voter with every acknowledged write (G1, G13, G14)',
    async (role) => {
      cluster = await ProcessCluster.start();
      const ids = await fill(cluster.nodes, 100);
      const leader = await cluster.waitForLeader();
      const followers = cluster.nodes.filter((node) => node !== leader);
      const node = role === 'follower' ? defined(followers[0], 'there is one') : leader;
      await node.kill('SIGKILL');
      const before = identityOf(node);
      flipBit(node);
      node.start();
      await untilVoter(node);
      const after = identityOf(node);
      expect(after).toMatchObject({ formatVersion: 1 });
      expect(after.incarnation).not.toBe(before.incarnation);
      const log = readFileSync(node.logFile, 'utf8');
      expect(log).toContain('"event":"log_quarantined"');
      await until(
        'the quarantined log to be deleted',
        () => !existsSync(join(node.dataDir, 'damaged-log')),
      );
      // Stop another node permanently, so that this node's vote is needed.
      const other = defined(
        cluster.nodes.find((one) => one !== node),
        'there are three',
      );
      await other.kill('SIGKILL');
      await cluster.waitForLeader();
      expect(await idsAt(node)).toEqual(ids.toSorted());
    },
  );

  test('while another node is down: the node reports that it is waiting, and recovers when that one returns', async () => {
    cluster = await ProcessCluster.start();
    const ids = await fill(cluster.nodes, 50);
    const leader = await cluster.waitForLeader();
    const [node, downNode] = cluster.nodes.filter((one) => one !== leader);
    if (node === undefined || downNode === undefined) throw new Error('there are three');
    await downNode.kill('SIGKILL');
    await node.kill('SIGKILL');
    flipBit(node);
    node.start();
    await pollUntil(
      async () => {
        const { problems } = await node.status().catch(() => ({ problems: [] as string[] }));
        return problems.some(
          (text) => text.includes('The log is damaged') && text.includes('needs a leader'),
        );
      },
      {
        what: 'the node to report the problem',
        timeoutMs: 20_000,
        explain: () => cluster?.logTails() ?? '',
      },
    );
    expect(existsSync(join(node.dataDir, 'damaged-log', 'wal'))).toBe(true);
    await expect(idsAt(node)).rejects.toThrow();
    // After a kill during recovery, the node resumes where it was.
    const { incarnation } = identityOf(node);
    await node.kill('SIGKILL');
    node.start();
    downNode.start();
    await untilVoter(node);
    expect(identityOf(node).incarnation).toBe(incarnation);
    expect(await idsAt(node)).toEqual(ids.toSorted());
    await cluster.waitForEqualHashes();
  });
});

test('a follower whose disk lost acknowledged writes exits, quarantines its log on restart and votes again', async () => {
  cluster = await ProcessCluster.start();
  const ids = await fill(cluster.nodes, 50);
  const leader = await cluster.waitForLeader();
  const node = defined(
    cluster.nodes.find((one) => one !== leader),
    'there are three',
  );
  await node.kill('SIGKILL');
  const before = identityOf(node);
  eraseLastWrites(node);
  node.start();
  await pollUntil(() => !node.running, {
    what: 'the node to detect the loss',
    timeoutMs: 20_000,
    explain: () => cluster?.logTails() ?? '',
  });
  expect(node.exitCode).toBe(10);
  expect(readFileSync(node.logFile, 'utf8')).toContain('the disk lost');
  node.start();
  await untilVoter(node);
  expect(identityOf(node).incarnation).not.toBe(before.incarnation);
  expect(existsSync(join(node.dataDir, 'disk-error.json'))).toBe(false);
  expect(await idsAt(node)).toEqual(ids.toSorted());
  await cluster.waitForEqualHashes();
});
