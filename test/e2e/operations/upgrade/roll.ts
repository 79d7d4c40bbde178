// A rolling upgrade under load: each node is stopped, exits with 0, and restarts on the other build
// with the same data.
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { Load } from '../../../support/harness/load.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, ProcessNode, serverCommand } from '../../../support/process-cluster.ts';

/** Allows for a very busy machine. */
const timeoutMs = 240_000;

const environmentOf = ({ held }: Build): Readonly<Record<string, string>> =>
  held === true ? { ROLLCALL_HOLD_COMMAND_LEVEL: 'true' } : {};

export function startCluster(build: Build, nodes = 3): Promise<ProcessCluster> {
  const { main, execPath } = build;
  const environment = environmentOf(build);
  return ProcessCluster.start({ nodes, main, execPath, environment, startWithinMs: timeoutMs });
}

/** Starts a stopped node, with its name, addresses and data, on another build. */
export function startAs(cluster: ProcessCluster, node: ProcessNode, build: Build): ProcessNode {
  const members = cluster.nodes.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join(',');
  const server = serverCommand(node, build.main, undefined, build.execPath);
  const command = [...server, '--initial-members', members];
  const next = new ProcessNode(node, { command, environment: environmentOf(build) });
  cluster.adopt(next);
  next.start();
  return next;
}

export const until = (
  cluster: ProcessCluster,
  what: string,
  condition: () => Promise<boolean> | boolean,
): Promise<void> => pollUntil(condition, { what, timeoutMs, explain: () => cluster.logTails() });

const levelsOf = (cluster: ProcessCluster): Promise<readonly number[]> =>
  Promise.all(
    cluster.nodes.map(
      async (node) => (await node.status(2000).catch(() => undefined))?.command_level ?? 0,
    ),
  );

export const untilNewestLevel = (cluster: ProcessCluster): Promise<void> =>
  until(cluster, 'the newest level on all nodes', async () =>
    (await levelsOf(cluster)).every((level) => level === NEWEST_LEVEL),
  );

async function replaceBy(cluster: ProcessCluster, id: string, build: Build): Promise<ProcessNode> {
  const old = cluster.nodes.find((node) => node.id === id);
  if (old === undefined) throw new Error(`${id} is not a node`);
  await old.kill('SIGTERM');
  if (old.exitCode !== 0)
    throw new Error(`${id} exited with ${old.exitCode}\n${cluster.logTails()}`);
  return startAs(cluster, old, build);
}

export async function switchNode(cluster: ProcessCluster, id: string, build: Build): Promise<void> {
  const next = await replaceBy(cluster, id, build);
  const { commit_index: commit } = await (await cluster.waitForLeader(timeoutMs)).status(5000);
  await pollUntil(
    async () => {
      const status = await next.status(2000).catch(() => undefined);
      return status !== undefined && Number(status.applied_index) >= Number(commit);
    },
    {
      what: `${id} to catch up`,
      timeoutMs,
      everyMs: 50,
      explain: () => cluster.logTails(),
    },
  );
}

export interface Build {
  readonly name: string;
  readonly main: string;
  /** The Node.js executable. Default: that of this process. */
  readonly execPath?: string | undefined;
  /** Whether the nodes hold the command level. */
  readonly held?: boolean;
}

export interface UpgradePlan {
  readonly from: Build;
  /** The builds that the cluster moves through, in order. */
  readonly builds: readonly Build[];
  /** The order in which the nodes are switched to each build. */
  readonly order: readonly string[];
  readonly seed: number;
}

/** Throws if anything was lost, reordered or permanently rejected; resolves with a summary. */
export async function rollUpgrade(plan: UpgradePlan): Promise<string> {
  const { from, builds, order, seed } = plan;
  await using cluster = await startCluster(from);
  await using load = await Load.begin(cluster, { seed });
  const phases: { readonly to: string; readonly fromMs: number; readonly toMs: number }[] = [];
  for (const target of builds) {
    const fromMs = monotonicMs();
    for (const id of order) {
      await switchNode(cluster, id, target);
      await load.untilMore(50, `writes after ${id} became ${target.name}`);
    }
    phases.push({ to: target.name, fromMs, toMs: monotonicMs() });
  }
  if (builds.at(-1) !== from) await untilNewestLevel(cluster);
  const summary = await load.verify();
  const gaps = phases.map(
    (phase) =>
      `to ${phase.to}: at most ${load.longestGap(phase.fromMs, phase.toMs)} ms without a write`,
  );
  return [summary, ...gaps].join('; ');
}

/**
 * The command level rises only after the last node is upgraded. An earlier build then rejects the
 * newer data without harming it, while the other nodes keep serving. The later build can use the
 * same data again.
 */
export async function raiseLevel(from: Build, to: Build): Promise<string> {
  await using cluster = await startCluster(from);
  const ids = cluster.nodes.map(({ id }) => id);
  const last = ids.at(-1) ?? '';
  for (const id of ids) {
    const levels = await levelsOf(cluster);
    if (levels.some((level) => level >= NEWEST_LEVEL))
      throw new Error(`the level rose before ${id} was upgraded: ${levels.join()}`);
    await switchNode(cluster, id, to);
  }
  await untilNewestLevel(cluster);
  const old = await replaceBy(cluster, last, from);
  await until(cluster, `${last} to exit on ${from.name}`, () => !old.running);
  if (old.exitCode !== 14) throw new Error(`it exited with ${old.exitCode}\n${cluster.logTails()}`);
  startAs(cluster, old, to);
  await untilNewestLevel(cluster);
  return `rose to ${NEWEST_LEVEL} after ${last}, and ${from.name} exited with 14`;
}
