// The samples of the commands that operate the cluster, its access control and its data.
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { setClientCertFor, setTokenFor } from '../../../support/client-credentials.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { listenerAddress } from '../../../support/listener-address.ts';
import { pollUntil } from '../../../support/poll.ts';
import {
  allocateAddresses,
  type NodeAddresses,
  ProcessNode,
  serverCommand,
} from '../../../support/process-cluster.ts';
import { command, jsonFile, localCommand } from '../command.ts';
import { type Fixture, NODE_OPTIONS, tokenOf } from '../fixture.ts';
import type { Action, Sample, Step } from '../sample.ts';
import { BATCH, clearScratch, createToken, revokeToken } from './steps.ts';

const newNodes = new WeakMap<Fixture, NodeAddresses>();

/** Chooses the addresses of the node n4, and of any other node that a sample starts. */
async function chooseAddresses(fixture: Fixture): Promise<void> {
  const addresses = await allocateAddresses(fixture.cluster.directory, 'n4');
  newNodes.set(fixture, addresses);
  fixture.variables.set('PEER', addresses.peerAddress).set('CLIENT', addresses.clientAddress);
}

async function startEmptyNode(fixture: Fixture): Promise<ProcessNode> {
  const { cluster, certificates, node: leader } = fixture;
  const addresses = defined(newNodes.get(fixture), 'the addresses of n4');
  for (const path of [addresses.dataDir, addresses.logFile])
    rmSync(path, { recursive: true, force: true });
  const flags = [
    ...certificates.serverFlags('n4'),
    '--tls-client-auth=token',
    '--join',
    leader.clientAddress,
  ];
  const node = new ProcessNode(addresses, {
    command: [...serverCommand(addresses, undefined, NODE_OPTIONS), ...flags],
  });
  setClientCertFor([node.clientAddress], certificates.directory, 'caller');
  cluster.adopt(node);
  node.start();
  await listenerAddress(node.logFile, 'client');
  return node;
}

async function stopNewNode({ cluster }: Fixture): Promise<void> {
  const node = defined(
    cluster.nodes.find(({ id }) => id === 'n4'),
    'n4',
  );
  await node.kill();
  cluster.forget(node);
}

const addMember = command('member add n4 $PEER $CLIENT');
const removeMember = command('member remove n4');
const announced: readonly Step[] = [chooseAddresses, addMember];
const promote = command('member promote n4');

/** Includes the start of n4, because the leader sends it the data before the command can run. */
const promoteMember: Action = {
  label: promote.label,
  async run(fixture) {
    const node = await startEmptyNode(fixture);
    await pollUntil(async () => (await node.status()).current, {
      what: 'n4 to join',
      timeoutMs: 300_000,
      everyMs: 100,
    });
    return promote.run(fixture);
  },
};

const membership: readonly Sample[] = [
  command('status'),
  command('members'),
  command('member list'),
  { ...addMember, before: [chooseAddresses], after: [removeMember] },
  { ...removeMember, before: announced },
  { ...promoteMember, before: announced, after: [stopNewNode, removeMember], covers: 'registry' },
  {
    ...command('member replace n4'),
    before: [...announced, promoteMember, stopNewNode, startEmptyNode],
    after: [stopNewNode, removeMember],
    covers: 'registry',
  },
  // The new leader starts the TTL of every instance.
  { ...command('transfer-leader'), after: [command('transfer-leader $NODE')], covers: 'registry' },
];

function useNewToken(fixture: Fixture): void {
  renameSync(join(fixture.directory, 'scratch/token'), join(fixture.directory, 'token'));
  setTokenFor(fixture.cluster.endpoints, tokenOf(fixture));
}

const access: readonly Sample[] = [
  command('token list'),
  command('token history'),
  { ...command('token create ci --allow read:*'), after: [revokeToken] },
  {
    ...command('token change ci --allow read:default/web'),
    before: [createToken],
    after: [revokeToken],
  },
  { ...command('token rotate ci'), before: [createToken], after: [revokeToken] },
  { ...command('token rotate ci --leaked-since 1h'), before: [createToken], after: [revokeToken] },
  { ...command('token revoke ci'), before: [createToken] },
  {
    ...command('token bootstrap --data-dir $DATA_DIR --out scratch/token'),
    before: [clearScratch],
    after: [useNewToken],
  },
  command('certs renew --dir $CERTS --force'),
];

const NODE_FLAGS = '--node-id r1 --listen-client $CLIENT --listen-peer $PEER';

/** Writes the file `backup`, unless an earlier sample has. */
async function needBackup(fixture: Fixture): Promise<void> {
  if (!existsSync(join(fixture.directory, 'backup')))
    await command('snapshot save backup').run(fixture);
}

/** Restores the backup to the directory `data`, unless an earlier sample has. */
async function needData(fixture: Fixture): Promise<void> {
  if (existsSync(join(fixture.directory, 'data'))) return;
  await needBackup(fixture);
  await chooseAddresses(fixture);
  await localCommand(`snapshot restore backup --data-dir data ${NODE_FLAGS}`).run(fixture);
}

const data: readonly Sample[] = [
  { ...command('snapshot save scratch/backup'), before: [clearScratch] },
  { ...localCommand('snapshot inspect backup'), before: [needBackup] },
  {
    ...localCommand(`snapshot restore backup --data-dir scratch/data ${NODE_FLAGS}`),
    before: [clearScratch, needData],
  },
  ...[
    localCommand('check-data --data-dir data'),
    localCommand('recover --data-dir data --yes-i-accept-data-loss'),
    localCommand(`server --data-dir data ${NODE_FLAGS}`, { until: '"event":"ready"' }),
  ].map((action) => ({ ...action, before: [needData] })),
].map((sample) => ({ ...sample, covers: 'registry' }));

async function chooseBasePort({ variables }: Fixture): Promise<void> {
  variables.set('BASE_PORT', String(await freeBasePort()));
}

const initCerts = localCommand('certs init --dir scratch/certs');

const tools: readonly Sample[] = [
  command('version'),
  { ...command('debug --out scratch/debug.tar.gz'), before: [clearScratch] },
  localCommand('completion bash'),
  { ...localCommand('validate batch.json'), before: [jsonFile('batch.json', BATCH)] },
  {
    ...localCommand('init 127.0.0.1 127.0.0.2 127.0.0.3 --dir scratch/cluster'),
    before: [clearScratch],
  },
  { ...initCerts, before: [clearScratch] },
  {
    ...localCommand('certs issue ci --client --dir scratch/certs'),
    before: [clearScratch, initCerts],
  },
  {
    ...localCommand('dev --nodes 1 --base-port $BASE_PORT --data-dir scratch/dev', {
      until: 'accepts writes',
    }),
    before: [clearScratch, chooseBasePort],
  },
];

export const clusterCommands: readonly Sample[] = [...tools, ...data, ...access, ...membership];
