// npm run suite -- syncs: uses strace to count each node's disk syncs with 256 registrations in
// flight. It counts synchronous log writes (pwrite64 with O_DSYNC), fsync and fdatasync, including
// LevelDB's. A node may sync at most once per 16 acknowledged writes.
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect } from 'vitest';
import { closedLoop } from '../../../bench/load/closed-loop.ts';
import { openConnection } from '../../../bench/load/grpc-connection.ts';
import { registerRequest } from '../../../bench/targets/payload.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { requireProgram } from '../../../support/required-program.ts';
import { scenario } from '../../../support/scenario.ts';

const inFlight = 256;
const writesPerSync = 16;

/** Counts the syncs in one trace: descriptors opened with O_DSYNC sync at each write. */
async function countSyncs(trace: string): Promise<number> {
  const synchronous = new Set<string>();
  let count = 0;
  const unfinishedOpens = new Map<string, boolean>();
  for await (const line of createInterface({ input: createReadStream(trace) })) {
    const pid = line.split(' ', 1)[0] ?? '';
    if (line.includes('openat(')) {
      const dsync = line.includes('O_DSYNC');
      const descriptor = / = (\d+)$/.exec(line)?.[1];
      if (descriptor === undefined) unfinishedOpens.set(pid, dsync);
      else if (dsync) synchronous.add(descriptor);
      else synchronous.delete(descriptor);
    } else if (line.includes('openat resumed')) {
      const descriptor = / = (\d+)$/.exec(line)?.[1] ?? '';
      if (unfinishedOpens.get(pid) === true) synchronous.add(descriptor);
      else synchronous.delete(descriptor);
    } else if (/\b(fsync|fdatasync)\(/.test(line)) count++;
    else {
      const descriptor = /\bpwrite(?:64|v)\((\d+)/.exec(line)?.[1];
      if (descriptor !== undefined && synchronous.has(descriptor)) count++;
    }
  }
  return count;
}

scenario('group commit', async (context) => {
  requireProgram(context, 'strace');
  const traced = 'trace=openat,pwrite64,pwritev,fsync,fdatasync';
  const strace = ['strace', '-f', '--seccomp-bpf', '-s', '0', '-e', traced];
  const cluster = await ProcessCluster.start({
    wrap: (nodeId, directory) => [...strace, '-o', join(directory, `${nodeId}.trace`)],
  });
  context.onTestFinished(() => cluster.stop());
  const leader = await cluster.waitForLeader();
  const syncsNow = (): Promise<readonly number[]> =>
    Promise.all(cluster.nodes.map(({ id }) => countSyncs(join(cluster.directory, `${id}.trace`))));
  const before = await syncsNow();
  const connections = Array.from({ length: 8 }, () => openConnection(leader.clientAddress));
  const result = await closedLoop({
    inFlight,
    seconds: 10,
    maxOperations: 50_000,
    operation: (caller, sequence) =>
      defined(connections[caller % 8], 'a connection').unary(
        '/rollcall.v1.Registry/Register',
        registerRequest(`syncs-${sequence % 50}`, `syncs-${sequence}`),
      ),
  });
  for (const connection of connections) connection.close();
  await cluster.waitForEqualHashes();
  const after = await syncsNow();
  expect.soft(result.errors, 'failed writes').toBe(0);
  expect.soft(result.operations, 'acknowledged writes').toBeGreaterThanOrEqual(1000);
  const lines = cluster.nodes.map((node, position) => {
    const syncs = (after[position] ?? 0) - (before[position] ?? 0);
    const ratio = result.operations / syncs;
    // A trace without any sync has missed the disk I/O, so its ratio is meaningless.
    expect.soft(syncs, `syncs of ${node.id}`).toBeGreaterThan(0);
    expect.soft(ratio, `writes per sync of ${node.id}`).toBeGreaterThanOrEqual(writesPerSync);
    const role = node === leader ? 'leader' : 'follower';
    return `${node.id} (${role}): ${syncs} syncs, one per ${ratio.toFixed(1)} writes`;
  });
  return `${result.operations} writes, ${result.perSecond.toFixed(0)}/s under strace; ${lines.join('; ')}`;
});
