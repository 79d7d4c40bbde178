// Runs `rollcall dev`, plus one node that serves DNS on the standard port for simple resolvers.
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { cliCommand, type Deployment } from '../../../support/deployment/deployment.ts';
import { fetchStatus } from '../../../support/grpc-client.ts';
import { serverCommand } from '../../../support/process-cluster.ts';
import { childrenOf } from '../../../support/process-state.ts';

const MEMBERS = '127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420';
const RESOLVER = { id: 'n4', clientAddress: '127.0.0.1:7430', peerAddress: '127.0.0.1:7431' };

/** Returns a function that kills the first node with SIGKILL; `rollcall dev` restarts it. */
export async function startRegistry(
  deployment: Deployment,
  directory: string,
): Promise<() => void> {
  const dev = deployment.spawn(cliCommand('dev --data-dir', join(directory, 'dev')));
  await dev.prints('accepts writes');
  const server = serverCommand({ ...RESOLVER, dataDir: join(directory, RESOLVER.id) });
  const resolver = deployment.spawn([...server, '--listen-dns', '127.0.0.2:53', '--join', MEMBERS]);
  await resolver.until(
    'the node for resolvers to join',
    async () => (await fetchStatus(RESOLVER.clientAddress, 1000)).members.length === 4,
  );
  return () => process.kill(defined(childrenOf(dev.pid)[0], 'a node runs'), 'SIGKILL');
}
