// Scenario: enables and then disables TLS node by node with the documented commands.
// Clients write, read and watch throughout, and are restarted with the new settings between steps.
import { join } from 'node:path';
import { Load } from '../../../support/harness/load.ts';
import { setClientCert } from '../../../support/client-credentials.ts';
import { expectThat } from './client.ts';
import type { RecoveryCluster } from './recovery-cluster.ts';

const runbook = 'tls';
const optional = 'restart with TLS optional';
const required = 'restart with TLS required';
const adaptHost = true;

/** Restarts each node gracefully with the documented command and waits for it to catch up. */
async function restartAll(
  env: RecoveryCluster,
  load: Load,
  start: (id: string) => void,
): Promise<void> {
  const ids = env.cluster.nodes.map((node) => node.id);
  for (const id of ids) {
    const node = env.node(id);
    await node.kill('SIGTERM');
    expectThat(node.exitCode === 0, `${id} exited with ${node.exitCode}`);
    start(id);
    await env.runStep('restart', 'wait for the node', { host: id, adaptHost });
    await load.untilMore(50, `writes after ${id} was restarted`);
  }
}

export async function certificates(env: RecoveryCluster): Promise<string> {
  const { cluster } = env;
  const plainNodes = new Map(cluster.nodes.map((node) => [node.id, node]));
  const startWith = (part: string) => (id: string) =>
    void env.startServer(runbook, part, id, { adaptHost });
  await env.runStep(runbook, 'create certificates');
  const summaries: string[] = [];

  await using before = await Load.begin(cluster);
  await restartAll(env, before, startWith(optional));
  summaries.push(await before.verify());
  await before[Symbol.asyncDispose]();

  setClientCert(join(cluster.directory, 'certs'), 'payment');
  try {
    await using secured = await Load.begin(cluster, { seed: 2, earlier: before.writes });
    await restartAll(env, secured, startWith(required));
    const plain = await env.run('unset ${!ROLLCALL_TLS_@}; ! rollcall services 2>&1\n');
    expectThat(plain.includes(' speaks TLS: connect with'), `a client without TLS got ${plain}`);
    await restartAll(env, secured, startWith(optional));
    summaries.push(await secured.verify());
    await secured[Symbol.asyncDispose]();
    setClientCert(undefined);

    await using after = await Load.begin(cluster, { seed: 3, earlier: secured.writes });
    await restartAll(env, after, (id) => {
      const node = plainNodes.get(id);
      if (node === undefined) return;
      cluster.adopt(node);
      node.start();
    });
    summaries.push(await after.verify());
  } finally {
    setClientCert(undefined);
  }
  return summaries.join('; ');
}
