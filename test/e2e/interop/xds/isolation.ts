// The private namespaces of the xds-clients suite, in which it can define a host name.
import { print } from '../../../support/print.ts';
import { ISOLATION, useHosts, whyNoNamespaces } from '../tools/namespaces.ts';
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
export const defineClusterName = (): Promise<void> =>
  useHosts(NODE_HOSTS.map((host) => `${host} ${CLUSTER_NAME}`));
