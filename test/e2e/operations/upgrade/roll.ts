// A rolling upgrade under load: each node is stopped, exits with 0, and restarts on the other build
// with the same data.
import { NEWEST_LEVEL } from '../../../../src/shared/model/command-levels.ts';
import { Load } from '../../../support/harness/load.ts';
import type { Certificates } from '../../../support/certificates.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, ProcessNode, serverCommand } from '../../../support/process-cluster.ts';

/** Allows for a very busy machine. */
export const timeoutMs = 240_000;

/** The same node, with its name, addresses and data, running another build. */
function asBuild(cluster: ProcessCluster, node: ProcessNode, build: Build): ProcessNode {
  const { main, execPath, held, flagsOf } = build;
  const members = cluster.nodes.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join(',');
  const flags = ['--initial-members', members, ...(flagsOf?.(node.id) ?? [])];
  return new ProcessNode(node, {
    command: [...serverCommand(node, main, undefined, execPath), ...flags],
    // Builds that lack this setting log a warning.
    environment: held === true ? { ROLLCALL_HOLD_COMMAND_LEVEL: 'true' } : {},
  });
}

/** Starts a stopped node on the other build. */
async function replaceBy(cluster: ProcessCluster, id: string, build: Build): Promise<ProcessNode> {
  const old = cluster.nodes.find((node) => node.id === id);
  if (old === undefined) throw new Error(`${id} is not a node`);
  await old.kill('SIGTERM');
  if (old.exitCode !== 0)
    throw new Error(`${id} exited with ${old.exitCode}\n${cluster.logTails()}`);
  const next = asBuild(cluster, old, build);
  cluster.adopt(next);
  next.start();
  return next;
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
  /** Further flags of a node. */
  readonly flagsOf?: (id: string) => readonly string[];
}

export interface UpgradePlan {
  readonly from: Build;
  /** The builds that the cluster moves through, in order. */
  readonly builds: readonly Build[];
  /** The order in which the nodes are switched to each build. */
  readonly order: readonly string[];
  readonly seed: number;
  /** Enables TLS for clients and nodes. */
  readonly certificates?: Certificates;
}

/** Throws if anything was lost, reordered or permanently rejected; resolves with a summary. */
export async function rollUpgrade(plan: UpgradePlan): Promise<string> {
  const { from, builds, order, seed, certificates } = plan;
  await using cluster = await ProcessCluster.start({
    main: from.main,
    execPath: from.execPath,
    startWithinMs: timeoutMs,
    ...(certificates && { certificates }),
  });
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
  const summary = await load.verify();
  const gaps = phases.map(
    (phase) =>
      `to ${phase.to}: at most ${load.longestGap(phase.fromMs, phase.toMs)} ms without a write`,
  );
  return [summary, ...gaps].join('; ');
}

export async function levelOf(node: ProcessNode): Promise<number> {
  return (await node.status(2000).catch(() => undefined))?.command_level ?? 0;
}

/**
 * The command level rises only after the last node is upgraded. An earlier build then rejects the
 * newer data without harming it, while the other nodes keep serving. The later build can use the
 * same data again.
 */
export async function raiseLevel(from: Build, to: Build): Promise<string> {
  await using cluster = await ProcessCluster.start({
    main: from.main,
    execPath: from.execPath,
    startWithinMs: timeoutMs,
  });
  const ids = cluster.nodes.map(({ id }) => id);
  const last = ids.at(-1) ?? '';
  const isAt = async (level: number): Promise<boolean> => {
    const levels = await Promise.all(cluster.nodes.map(levelOf));
    return levels.every((one) => one === level);
  };
  const until = (condition: () => Promise<boolean> | boolean, what: string): Promise<void> =>
    pollUntil(condition, { what, timeoutMs, explain: () => cluster.logTails() });
  for (const id of ids) {
    const levels = await Promise.all(cluster.nodes.map(levelOf));
    if (levels.some((level) => level >= NEWEST_LEVEL))
      throw new Error(`the level rose before ${id} was upgraded: ${levels.join()}`);
    await switchNode(cluster, id, to);
  }
  await until(() => isAt(NEWEST_LEVEL), 'the newest level on all nodes');
  const old = await replaceBy(cluster, last, from);
  await until(() => !old.running, `${last} to exit on ${from.name}`);
  if (old.exitCode !== 14) throw new Error(`it exited with ${old.exitCode}\n${cluster.logTails()}`);
  const again = asBuild(cluster, old, to);
  cluster.adopt(again);
  again.start();
  await until(() => isAt(NEWEST_LEVEL), 'all nodes to recover');
  return `rose to ${NEWEST_LEVEL} after ${last}, and ${from.name} exited with 14`;
}
