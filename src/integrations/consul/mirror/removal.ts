// `--remove`: deletes the records of a stopped Consul mirror on both sides.
import { type RegistryClient, runBounded } from '../../../client/index.ts';
import { purgeMirror, recordsOf } from '../../mirror/administration.ts';
import { requireNodes } from './catalog.ts';
import { CONSUL_MIRROR, isExportNode } from './copy.ts';
import { CONCURRENT_REQUESTS, type ConsulClient } from './http-client.ts';
import { asSourceError } from '../../mirror/source.ts';

export interface RemovalOptions {
  readonly client: RegistryClient;
  readonly consul: ConsulClient;
  readonly requestId: () => string;
  readonly isDryRun: boolean;
}

/**
 * Returns the numbers of copies in Rollcall and of nodes in Consul. Removes nothing if the mirror is
 * active or Consul cannot be read.
 */
export async function removeMirrored(
  { client, consul, requestId, isDryRun }: RemovalOptions,
  signal: AbortSignal,
): Promise<{ readonly copies: number; readonly nodes: number }> {
  const listed = await consul
    .get('catalog/nodes?consistent', requireNodes, signal)
    .catch(asSourceError);
  const nodes = listed.items.filter(isExportNode);
  if (isDryRun) {
    return { copies: (await recordsOf(client, CONSUL_MIRROR)).length, nodes: nodes.length };
  }
  const copies = await purgeMirror(client, CONSUL_MIRROR, requestId);
  const failure = await runBounded(nodes, CONCURRENT_REQUESTS, ({ name }) =>
    consul.put('catalog/deregister', { Node: name }, signal),
  );
  if (failure !== undefined) asSourceError(failure);
  return { copies, nodes: nodes.length };
}
