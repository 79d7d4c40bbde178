// The upgrade from a release before 0.7.0, whose nodes cannot share a cluster with later ones.
import { readFileSync } from 'node:fs';
import { Load } from '../../../support/harness/load.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { type Build, startAs, startCluster, until, untilNewestLevel } from './roll.ts';

/**
 * Kills all nodes during writes, which leaves entries that are not committed. Two nodes of the later
 * build must serve before the third starts.
 */
export async function stopAndStart(from: Build, to: Build, seed: number): Promise<string> {
  await using cluster = await startCluster(from);
  await using load = await Load.begin(cluster, { seed });
  const [first, ...others] = cluster.nodes;
  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
  for (const node of others) startAs(cluster, node, to);
  await load.untilMore(50, 'writes on a quorum');
  startAs(cluster, defined(first, 'a node'), to);
  await untilNewestLevel(cluster);
  return await load.verify();
}

const UPGRADE_STEP = /before 0\.7\.0, .*stop all such nodes, and start them with the new version/;

const stepIn = ({ logFile }: ProcessNode): string | undefined =>
  UPGRADE_STEP.exec(readFileSync(logFile, 'utf8'))?.[0];

/** Both sides log the step when one node is upgraded alone. */
export async function rejectEarlierNode(from: Build, to: Build): Promise<string> {
  await using cluster = await startCluster(from);
  const [first, second] = cluster.nodes;
  await first?.kill('SIGTERM');
  const upgraded = startAs(cluster, defined(first, 'a node'), to);
  await until(cluster, 'the message on the new node', () => stepIn(upgraded) !== undefined);
  const old = defined(second, 'a node');
  await until(cluster, 'the message on an old node', () => stepIn(old) !== undefined);
  return stepIn(old) ?? '';
}
