// The end of a run with incidents: the cluster is lost and restored from a backup. No client is left to
// send a heartbeat, so every service must be served by its last resorts (G27), on all nodes (G12).
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import type { Violation } from '../checkers/history.ts';
import { LAST_RESORT, ttlOf } from '../checkers/instance-text.ts';
import { LONG_TTL_MS, ROUTED_PREFIX } from './clients/targets.ts';
import { findLeader, readFinals, untilHealthy } from './cluster-view.ts';
import type { Testbed } from './environments/testbed.ts';
import { addVoter } from './faults/member-command.ts';
import { runCommands } from './runbook.ts';
import type { RunRecord } from './verdict/evidence.ts';

type Final = RunRecord['finals'][number];

/** `before` is a list from just before the backup. */
export async function restoreCluster(
  testbed: Testbed,
  before: Final,
  { directory, signal }: { readonly directory: string; readonly signal: AbortSignal },
): Promise<readonly Violation[]> {
  const file = join(directory, 'registry.backup');
  await runCommands(`rollcall snapshot save '${file}'`, testbed.endpoints);
  const [first, ...others] = testbed.nodes;
  const node = defined(first, 'the cluster has a node');
  await Promise.all(testbed.nodes.map((one) => one.kill('SIGKILL')));
  await node.disk.wipe();
  const addresses = `--listen-client ${node.clientAddress} --listen-peer ${node.peerAddress}`;
  await runCommands(
    `rollcall snapshot restore '${file}' --node-id ${node.id} --data-dir '${node.dataDir}' ${addresses}`,
    [],
  );
  node.start();
  const cluster = { testbed, leader: () => findLeader(testbed) };
  for (const other of others) await addVoter(cluster, await testbed.replaceNode(other));
  await untilHealthy(testbed, signal);
  const { finals, hashes } = await readFinals(testbed);
  const violations = finals.flatMap((final) => checkRestored(before, final));
  if (new Set(Object.values(hashes)).size === 1) return violations;
  const evidence = `after a restore, the hashes are ${JSON.stringify(hashes)}`;
  return [...violations, { guarantee: 'G12', evidence }];
}

/** Covers the instances that outlive a run, in services without a definition. */
function checkRestored(before: Final, { node, instances }: Final): readonly Violation[] {
  const restored = new Map(instances);
  // An instance with checks and no TTL stays healthy, and outranks the candidates of its service.
  const checked = new Set(
    before.instances.flatMap(([, content]) => (ttlOf(content) === 0 ? serviceOf(content) : [])),
  );
  return before.instances.flatMap(([id, content]) => {
    if (id.startsWith(ROUTED_PREFIX) || !isHealthy(content) || ttlOf(content) !== LONG_TTL_MS)
      return [];
    const now = restored.get(id) ?? 'missing';
    const isOutranked = checked.has(serviceOf(content)) && now.includes(' UNHEALTHY ');
    if (now.includes(LAST_RESORT) || isOutranked) return [];
    return [{ guarantee: 'G27', evidence: `after a restore, ${node} lists ${id} as ${now}` }];
  });
}

const serviceOf = (content: string): string => content.split(' ', 1)[0] ?? '';
const isHealthy = (content: string): boolean => content.split(' ', 2)[1] === 'HEALTHY';
