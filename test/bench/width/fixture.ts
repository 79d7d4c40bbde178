// A populated cluster of three nodes with TLS and tokens, and what the samples need beside it.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TokenSource } from '../../../src/client/index.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { Certificates } from '../../support/certificates.ts';
import { clientToken, setTokenFor } from '../../support/client-credentials.ts';
import { clientFor } from '../../support/client-for.ts';
import { tempDir } from '../../support/disposable.ts';
import { listenerAddress } from '../../support/listener-address.ts';
import { ProcessCluster, type ProcessNode } from '../../support/process-cluster.ts';
import { probeFlags } from '../stalls/stall-log.ts';
import { createGrant, enableAccessControl } from '../targets/grants.ts';
import { populate, type Population, smallService } from './population.ts';

const LISTENERS = ['http', 'dns', 'consul'] as const;
const LISTEN_FLAGS = LISTENERS.map((name) => `--listen-${name}=127.0.0.1:0`);

export const NODE_OPTIONS = probeFlags(4);

export interface Fixture extends AsyncDisposable {
  readonly population: Population;
  readonly cluster: ProcessCluster;
  /** The node that receives all requests. */
  readonly node: ProcessNode;
  readonly addresses: Readonly<Record<(typeof LISTENERS)[number], string>>;
  readonly certificates: Certificates;
  /** The working directory of commands. Its file `token` has the admin's token. */
  readonly directory: string;
  /** The values of `$NAME` in the samples. */
  readonly variables: Map<string, string>;
  /** The variables with which a program reaches the cluster as its admin. */
  readonly environment: Readonly<Record<string, string>>;
}

/** A token from the working directory: `token` has all permissions, and `reader` may read `zoo`. */
export const tokenOf = ({ directory }: Fixture, file = 'token'): string =>
  readFileSync(join(directory, file), 'utf8').trim();

export const expand = ({ variables }: Fixture, text: string): string =>
  text.replaceAll(/\$([A-Z_]+)/g, (_, name: string) => defined(variables.get(name), `$${name}`));

/** One node without TLS that has the service `remote`, as the other side of a mirror. */
async function startOtherCluster(resources: AsyncDisposableStack): Promise<string> {
  const { endpoints } = resources.use(await ProcessCluster.start({ nodes: 1 }));
  using client = clientFor(endpoints);
  await client.registerBatch({ instances: smallService('remote') });
  return endpoints.join();
}

async function writeTokens(cluster: ProcessCluster, directory: string): Promise<string> {
  const address = defined(cluster.endpoints[0], 'a node');
  await enableAccessControl(cluster);
  const token = clientToken(address);
  const reader = await createGrant(address, { name: 'reader', allow: ['read:default/zoo'] });
  const networks = ['127.0.0.1'];
  await createGrant(address, { name: 'dns', proof: 'NETWORK', networks, allow: ['dns:*'] });
  for (const [file, text] of Object.entries({ token, reader }))
    writeFileSync(join(directory, file), text, { mode: 0o600 });
  return token;
}

export async function startFixture(population: Population): Promise<Fixture> {
  await using resources = new AsyncDisposableStack();
  const directory = resources.use(tempDir('width')).path;
  mkdirSync(join(directory, 'scratch'));
  const certificates = resources.use(new Certificates({ validMs: 10 * 365 * 86_400_000 }));
  certificates.writeCaKey();
  const flags = [...LISTEN_FLAGS, '--tls-client-auth=token'];
  const cluster = resources.use(
    await ProcessCluster.start({ flags, certificates, nodeFlags: NODE_OPTIONS }),
  );
  // A later cluster may get the same ports.
  resources.defer(() => setTokenFor(cluster.endpoints, ''));
  const from = await writeTokens(cluster, directory);
  const token = new TokenSource({ sourceName: 'width', from }, Date.now);
  using client = clientFor(cluster.endpoints, { token, tls: certificates.files() });
  await populate(client, population);
  const node = await cluster.waitForLeader();
  const [http = '', dns = '', consul = ''] = await Promise.all(
    LISTENERS.map((name) => listenerAddress(node.logFile, name)),
  );
  const variables = new Map([
    ['OTHER', await startOtherCluster(resources)],
    ['ENDPOINT', node.clientAddress],
    ['NODE', node.id],
    ['DATA_DIR', node.dataDir],
    ['CERTS', certificates.directory],
  ]);
  const environment = {
    ROLLCALL_ENDPOINTS: node.clientAddress,
    ROLLCALL_TLS_CA: certificates.path('ca.crt'),
    ROLLCALL_TLS_CERT: certificates.path('caller.crt'),
    ROLLCALL_TLS_KEY: certificates.path('caller.key'),
    ROLLCALL_TOKEN_FILE: join(directory, 'token'),
  };
  const owned = resources.move();
  return {
    population,
    cluster,
    node,
    addresses: { http, dns, consul },
    certificates,
    directory,
    variables,
    environment,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
