// The private namespaces of the xds-clients suite, in which it can define a host name.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../support/harness/environments/command.ts';
import { print } from '../../../support/print.ts';
import { ISOLATION, whyNoNamespaces } from '../tools/namespaces.ts';
import { CLUSTER_NAME, NODE_HOSTS } from './cluster.ts';
import { installAll } from './installation.ts';

/** See `Scenarios.isolation`. The quick scenario needs neither tools nor namespaces. */
export async function isolation(quick: boolean): Promise<readonly string[]> {
  if (quick) return [];
  await installAll();
  const reason = whyNoNamespaces();
  if (reason === undefined) return ISOLATION;
  print(`skipped: failover by host name, and so Go and Java in the rolling scenario: ${reason}`);
  return [];
}

/** Call it only inside the namespaces. */
export async function defineClusterName(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-xds-'));
  const lines = ['127.0.0.1 localhost', ...NODE_HOSTS.map((host) => `${host} ${CLUSTER_NAME}`)];
  writeFileSync(join(directory, 'hosts'), `${lines.join('\n')}\n`);
  await run('mount', ['--bind', join(directory, 'hosts'), '/etc/hosts']);
  // The mount keeps the file alive.
  rmSync(directory, { recursive: true });
}
