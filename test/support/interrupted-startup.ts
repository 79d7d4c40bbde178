// Interrupts node startup at an observed stage. The signal goes to the node, its process group, the
// child process that reads the state first, or all of them (as a supervisor signals a cgroup).
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { RegistryClient } from '../../src/client/index.ts';
import { clientFor } from './client-for.ts';
import { pollUntil } from './poll.ts';
import { ProcessCluster, type ProcessNode } from './process-cluster.ts';
import { childrenOf } from './process-state.ts';

export const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGKILL'] as const;
export const targets = ['group', 'reader', 'everything'] as const;
/**
 * `born`: the node's process exists. `reads`: the child has been reading the state for the given
 * milliseconds. `read`: the child has exited.
 */
export const stages = ['born', 'reads', 'reads 50', 'reads 150', 'reads 300', 'read'] as const;

export interface Interruption {
  readonly signal: (typeof signals)[number];
  readonly target: (typeof targets)[number];
  readonly stage: (typeof stages)[number];
}

const TIMEOUT_MS = 60_000;
export const INSTANCES = 300;
/** Compacts the log to its last 100 entries. */
const flags = ['--limit-log-entries', '100', '--limit-log-bytes', '65536'];
const TTL_MS = 3_600_000;

/** A wrapper command gives each server its own process group. */
const wrap = (): readonly string[] => ['env'];

/**
 * Returns a stopped cluster with compacted logs, so that only the state stores have all instances.
 */
export async function compactedCluster(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start({ nodes, flags, wrap, startWithinMs: TIMEOUT_MS });
  try {
    const client = clientOf(cluster);
    const numbers = Array.from({ length: INSTANCES }, (_, at) => at);
    while (numbers.length > 0) {
      await Promise.all(numbers.splice(0, 25).map((number) => register(client, number)));
    }
    client.close();
    for (const node of cluster.nodes) {
      await pollUntil(async () => Number((await node.status()).first_index) > 1, {
        what: `the log of ${node.id} to be compacted`,
        timeoutMs: TIMEOUT_MS,
      });
    }
    await stopAll(cluster);
    return cluster;
  } catch (error) {
    await cluster.stop('SIGKILL');
    throw error;
  }
}

const clientOf = ({ endpoints }: ProcessCluster): RegistryClient =>
  clientFor(endpoints, { timeoutMs: 10_000 });

async function register(client: RegistryClient, number: number): Promise<void> {
  const instance = { service_name: 's', instance_id: `i${number}`, host: '10.0.0.1', port: 1 };
  await client.register({ instance: { ...instance, ttl_ms: TTL_MS } });
}

async function stopAll({ nodes }: ProcessCluster): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
}

/** Starts each node, interrupts it, and kills any remaining processes. */
export async function interrupt(cluster: ProcessCluster, how: Interruption): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => interruptOne(node, how)));
}

async function interruptOne(
  node: ProcessNode,
  { signal, target, stage }: Interruption,
): Promise<void> {
  node.start();
  const { pid } = node;
  const readers = stage === 'born' ? [] : await readersOf(node);
  const [, waitMs = '0'] = stage.split(' ');
  await delay(Number(waitMs));
  if (stage === 'read') {
    await pollUntil(() => !node.running || childrenOf(pid).length === 0, {
      what: `${node.id} to finish reading`,
      timeoutMs: TIMEOUT_MS,
      everyMs: 1,
    });
  }
  if (target !== 'reader') node.signal(signal);
  // The child has its own process group and must be signalled separately.
  if (target !== 'group') for (const reader of readers) send(reader, signal);
  await pollUntil(
    () => !node.running || readFileSync(node.logFile, 'utf8').includes(readyOf(pid)),
    {
      what: `${node.id} to end or to be ready`,
      timeoutMs: TIMEOUT_MS,
    },
  );
  if (node.running) await node.kill('SIGTERM');
}

const readyOf = (pid: number): string => `"pid":${pid},"version"`;

async function readersOf({ id, pid, running }: ProcessNode): Promise<readonly number[]> {
  await pollUntil(() => !running || childrenOf(pid).length > 0, {
    what: `a process that reads the state of ${id}`,
    timeoutMs: TIMEOUT_MS,
    everyMs: 1,
  });
  return childrenOf(pid);
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}

/** Throws if an acknowledged write is missing or a state store was marked as suspect. */
export async function expectNoDataLoss(cluster: ProcessCluster): Promise<void> {
  for (const node of cluster.nodes) {
    const log = readFileSync(node.logFile, 'utf8');
    const event = /[^\n]*(state_set_aside|state_discarded|state_missing)[^\n]*/.exec(log)?.[0];
    if (event !== undefined) throw new Error(`${node.id} marked its state as suspect: ${event}`);
  }
  await cluster.startStopped();
  for (const node of cluster.nodes) {
    await pollUntil(async () => Number((await node.status()).instances) === INSTANCES, {
      what: `${node.id} to have ${INSTANCES} instances`,
      timeoutMs: TIMEOUT_MS,
      explain: () => cluster.logTails(),
    });
  }
  await stopAll(cluster);
}
