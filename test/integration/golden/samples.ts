// Samples of the small formats, each with its decoded value. Every recorded version has the bytes
// in samples.json, and their meaning must never change. Peer frames have their own samples in
// test/unit/core/transport/golden.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { logIndex, nodeId, revision, term } from '../../../src/shared/lib/ids.ts';
import {
  bootstrapRecord,
  decodeClusterRecord,
  encodeClusterRecord,
  encodeMembership,
  withMembers,
  withRejoins,
} from '../../../src/core/ports/cluster-record.ts';
import { decodePageToken, encodePageToken } from '../../../src/core/ports/page-token.ts';
import { decodeChunk, encodeChunk } from '../../../src/core/ports/snapshot-stream.ts';
import {
  decodeResumeToken,
  digestOf,
  encodeResumeToken,
} from '../../../src/core/ports/watch-token.ts';
import {
  type Command,
  decodeCommand,
  EMPTY_HTTP_TARGET,
  encodeCommand,
} from '../../../src/core/registry/index.ts';
import {
  IDENTITY_FILE,
  readIdentity,
  writeIdentity,
} from '../../../src/core/storage/data-dir/identity.ts';
import { decodeMeta, encodeMeta, type StateMeta } from '../../../src/core/storage/state/keys.ts';
import { decodeMessage, encodeHello, encodeRejection } from '../../../src/core/transport/wire.ts';
import { tempDir } from '../../support/disposable.ts';
import {
  agentMaintenance,
  checkOf,
  commandOf,
  register,
  report,
  reportedCheck,
} from '../../unit/core/registry/fixtures.ts';
import { fullPut } from '../../unit/core/registry/definitions/definition-fixture.ts';
import { sampleHello } from '../../support/peer-frames.ts';
import { MARKED_TEXT } from '../../support/unusual-text.ts';

interface Sample {
  readonly name: string;
  /** Encodes the value with this version. */
  readonly encode: () => Uint8Array | Promise<Uint8Array>;
  readonly decode: (bytes: Buffer) => unknown;
  readonly value: unknown;
}

const clusterUuid = '0123456789abcdef0123456789abcdef';
const digest = digestOf('a selector');
const resume = { clusterUuid, selectorDigest: digest, revision: revision(2 ** 41), more: true };
const listing = { clusterUuid, selectorDigest: digest };
const page = { revision: revision(77), position: ['default', 'payments', 'pay-1'] };

const members = ['n1', 'n2', 'n3'].map((id) => ({
  nodeId: nodeId(id),
  incarnation: id.repeat(16),
  peerAddress: `${id}.example:7401`,
  clientAddress: `${id}.example:7400`,
}));
const record = bootstrapRecord('golden', members);
const changed = withMembers(
  record,
  record.members.map((member) => ({ ...member, learner: member.nodeId === 'n3' })),
);
/** n3 is being readmitted. */
const rejoining = withRejoins(
  withMembers(
    record,
    changed.members.filter(({ learner }) => !learner),
  ),
  [
    {
      member: {
        nodeId: nodeId('n3'),
        incarnation: 'c'.repeat(32),
        peerAddress: 'n3.example:7401',
        clientAddress: 'n3.example:7400',
      },
      lost: 'n3'.repeat(16),
      voter: true,
    },
  ],
);

const meta: StateMeta = {
  appliedIndex: logIndex(12),
  appliedTerm: 3,
  owner: 'a'.repeat(32),
  configuration: undefined,
  meta: { revision: revision(7), registryTimeMs: 1500, hash: '00c1d2e3f4a5b6c7' },
};
const configuration = { index: logIndex(9), payload: new Uint8Array(encodeMembership(changed)) };
const command = commandOf(register({ instanceId: 'pay-1', tags: ['blue'] }), {
  requestId: 'order-66',
});
const extendedCheck = checkOf('http', {
  target: {
    ...EMPTY_HTTP_TARGET,
    expectedStatuses: '200-299,401',
    bodyContains: 'ok',
    tls: true,
    tlsVerify: true,
    tlsCa: 'PEM',
    tlsServerName: 'pay.example',
  },
});
const levelNineCommand = commandOf(register({ instanceId: 'pay-1', checks: [extendedCheck] }));
const levelTenCommand = commandOf({
  kind: 'changeGrant',
  name: 'resolvers',
  rules: [{ permissions: ['dns'], namespace: '*', service: '*' }],
  expiresAtMs: undefined,
});
const levelThirteenCommand = commandOf({
  kind: 'changeGrant',
  name: 'nightly',
  rules: [{ permissions: ['backup'], namespace: '*', service: '*' }],
  expiresAtMs: undefined,
});
const levelFourteenCommand = commandOf(
  {
    kind: 'setAgentMaintenance',
    namespace: 'default',
    agent: 'a',
    reason: undefined,
    keepsFlag: true,
  },
  { requestId: MARKED_TEXT },
);
const levelElevenCommand = commandOf(fullPut);
const levelTwelveCommands = {
  registration: register({
    ttlMs: 0,
    permanent: true,
    origin: { source: 'consul', agent: '10.0.0.7', details: '{}' },
    checks: [
      reportedCheck('up', 5000, { initialStatus: 'warning', deregisterAfterMs: 60_000 }),
      checkOf('http', {
        target: { ...EMPTY_HTTP_TARGET, body: '{}', maxRedirects: 10, warningStatuses: '429' },
        address: '10.0.0.8',
      }),
    ],
  }),
  report: report('pay-1', 'up', 'warning', 'slow'),
  'agent maintenance': agentMaintenance('10.0.0.7', 'disk'),
};
const levelTwentyThreeCommand = commandOf({
  kind: 'markMissedTtl',
  items: [
    {
      namespace: 'default',
      instanceId: 'pay-1',
      generation: revision(7),
      removeAtMs: 30_000,
      connection: 'crashed',
    },
  ],
});
const chunk = {
  header: {
    clusterId: 'golden',
    clusterUuid: record.clusterUuid,
    index: logIndex(4711),
    term: term(9),
    configuration,
    meta: meta.meta,
  },
  records: [{ key: 'i/default/pay-1', value: new Uint8Array([1, 2, 200]) }],
  total: 1,
};
const hello = { ...sampleHello('n1', 'n2'), configurationIndex: logIndex(41), lastTerm: term(7) };
const refusal = { reason: 'removed', message: 'n1 was removed' } as const;

const text = (value: string): Uint8Array => Buffer.from(value);

const replacing = {
  formatVersion: 2,
  nodeId: 'n1',
  clusterId: 'golden',
  incarnation: 'b'.repeat(32),
  clusterUuid: '',
  replaces: {
    incarnations: ['a'.repeat(32)],
    clusterUuid: record.clusterUuid,
    members: [{ nodeId: nodeId('n2'), peerAddress: 'n2.example:7401' }],
    found: 'The log is damaged: 0000000001.wal, byte 512',
    setAside: true,
  },
} as const;

/** Identities are always encoded and decoded through a file. */
async function throughIdentityFile<T>(work: (directory: string) => Promise<T>): Promise<T> {
  using temp = tempDir('identity');
  return await work(temp.path);
}

/** A decoded command shares memory with its input, so copy it. */
function withOwnBytes(read: Command): Command {
  const { body } = read;
  if (body.kind !== 'register') return read;
  return {
    ...read,
    body: { ...body, item: { ...body.item, body: new Uint8Array(body.item.body) } },
  };
}

export const samples: readonly Sample[] = [
  {
    name: 'identity 2',
    encode: () =>
      throughIdentityFile(async (directory) => {
        await writeIdentity(directory, replacing);
        return readFileSync(join(directory, IDENTITY_FILE));
      }),
    decode: (bytes) =>
      throughIdentityFile(async (directory) => {
        writeFileSync(join(directory, IDENTITY_FILE), bytes);
        return readIdentity(directory);
      }),
    value: replacing,
  },
  {
    name: 'resume token',
    encode: () => text(encodeResumeToken(resume)),
    decode: (bytes) => decodeResumeToken(bytes.toString(), digest),
    value: { ...resume, selectorDigest: Buffer.from(digest) },
  },
  {
    name: 'page token',
    encode: () => text(encodePageToken(listing, page)),
    decode: (bytes) => decodePageToken(bytes.toString(), listing, 3),
    value: page,
  },
  {
    name: 'cluster record',
    encode: () => encodeClusterRecord(record),
    decode: decodeClusterRecord,
    value: record,
  },
  {
    name: 'membership',
    encode: () => encodeMembership(changed),
    decode: decodeClusterRecord,
    value: changed,
  },
  {
    name: 'membership with a return',
    encode: () => encodeMembership(rejoining),
    decode: decodeClusterRecord,
    value: rejoining,
  },
  {
    name: 'state metadata 1',
    encode: () => encodeMeta(meta),
    decode: decodeMeta,
    value: meta,
  },
  {
    name: 'state metadata 2',
    encode: () => encodeMeta({ ...meta, configuration }),
    decode: decodeMeta,
    value: { ...meta, configuration },
  },
  {
    name: 'command',
    encode: () => encodeCommand(command),
    decode: (bytes) => withOwnBytes(decodeCommand(bytes)),
    value: command,
  },
  {
    name: 'command of level 9',
    encode: () => encodeCommand(levelNineCommand),
    decode: (bytes) => withOwnBytes(decodeCommand(bytes)),
    value: levelNineCommand,
  },
  {
    name: 'command of level 10',
    encode: () => encodeCommand(levelTenCommand),
    decode: (bytes) => decodeCommand(bytes),
    value: levelTenCommand,
  },
  {
    name: 'command of level 11',
    encode: () => encodeCommand(levelElevenCommand),
    decode: (bytes) => decodeCommand(bytes),
    value: levelElevenCommand,
  },
  ...Object.entries(levelTwelveCommands).map(([name, body]) => ({
    name: `${name} of level 12`,
    encode: () => encodeCommand(commandOf(body)),
    decode: (bytes: Buffer) => withOwnBytes(decodeCommand(bytes)),
    value: commandOf(body),
  })),
  {
    name: 'command of level 13',
    encode: () => encodeCommand(levelThirteenCommand),
    decode: (bytes) => decodeCommand(bytes),
    value: levelThirteenCommand,
  },
  {
    name: 'command of level 14',
    encode: () => encodeCommand(levelFourteenCommand),
    decode: (bytes) => decodeCommand(bytes),
    value: levelFourteenCommand,
  },
  {
    name: 'command of level 23',
    encode: () => encodeCommand(levelTwentyThreeCommand),
    decode: (bytes) => decodeCommand(bytes),
    value: levelTwentyThreeCommand,
  },
  {
    name: 'snapshot of one chunk',
    encode: () => encodeChunk(chunk),
    decode: (bytes) => decodeChunk(bytes, { first: true, last: true }),
    value: chunk,
  },
  {
    name: 'hello',
    encode: () => encodeHello(hello),
    decode: decodeMessage,
    value: [{ kind: 'hello', hello }],
  },
  {
    name: 'refusal',
    encode: () => encodeRejection(refusal),
    decode: decodeMessage,
    value: [{ kind: 'refusal', refusal }],
  },
];

/** All samples as encoded by this version, by name. */
export async function samplesInHex(): Promise<Readonly<Record<string, string>>> {
  const encoded: Record<string, string> = {};
  for (const { name, encode } of samples) {
    encoded[name] = Buffer.from(await encode()).toString('hex');
  }
  return encoded;
}
