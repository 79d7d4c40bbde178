// etcd as the peer system, built from its Go module or taken from the PATH. Runs three members on
// loopback with default settings except for a large quota. A registration with its own TTL takes
// two commits: a lease grant and a put. An update takes only a put.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../support/poll.ts';
import { freePorts } from '../../support/free-ports.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import { countField } from '../load/message-fields.ts';
import { etcdCodec } from './etcd-messages.ts';
import { EtcdSecurity } from './etcd-security.ts';
import { prefixEnd, watchPrefix } from './etcd-watch.ts';
import { buildGo, ETCD_VERSION } from './go-program.ts';
import { batchesOf, instanceValue, ttlMs } from './payload.ts';
import type { Security, Target } from './target.ts';

const grantRequest = etcdCodec('LeaseGrantRequest');
const grantResponse = etcdCodec('LeaseGrantResponse');
const putRequest = etcdCodec('PutRequest');
const transaction = etcdCodec('TxnRequest');
const rangeRequest = etcdCodec('RangeRequest');
/** RangeResponse.kvs. */
const rangedPairs = 2;
const keepAliveRequest = etcdCodec('LeaseKeepAliveRequest');
const keepAliveResponse = etcdCodec('LeaseKeepAliveResponse');
const statusResponse = etcdCodec('StatusResponse');

const paths = {
  grant: '/etcdserverpb.Lease/LeaseGrant',
  keepAlive: '/etcdserverpb.Lease/LeaseKeepAlive',
  put: '/etcdserverpb.KV/Put',
  transaction: '/etcdserverpb.KV/Txn',
  range: '/etcdserverpb.KV/Range',
  status: '/etcdserverpb.Maintenance/Status',
} as const;

const module = 'go.etcd.io/etcd/server/v3';
const goProgram = {
  name: 'etcd',
  module,
  version: ETCD_VERSION,
  main: `package main

import (
	"os"

	"${module}/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
`,
};

interface Member {
  readonly name: string;
  readonly address: string;
  readonly arguments: readonly string[];
  readonly log: string;
  child: ChildProcess | undefined;
}

function startMember(program: string, member: Member): void {
  const log = openSync(member.log, 'a');
  member.child = spawn(program, member.arguments, { stdio: ['ignore', log, log] });
  closeSync(log);
}

const alive = (member: Member): boolean =>
  member.child !== undefined && member.child.exitCode === null && member.child.signalCode === null;

async function memberStatus(address: string): Promise<Record<string, unknown> | undefined> {
  const connection = openConnection(address);
  try {
    return statusResponse.decode(await connection.unary(paths.status, new Uint8Array(0), 500));
  } catch {
    return undefined;
  } finally {
    connection.close();
  }
}

async function findLeader(members: readonly Member[]): Promise<number | undefined> {
  for (const [position, member] of members.entries()) {
    if (!alive(member)) continue;
    const status = await memberStatus(member.address);
    const header = status?.['header'] as { member_id?: string } | undefined;
    const leader = status?.['leader'];
    if (leader !== undefined && leader !== '0' && leader === header?.member_id) return position;
  }
  return undefined;
}

const flags = (values: Readonly<Record<string, string>>): readonly string[] =>
  Object.entries(values).flatMap(([name, value]) => [`--${name}`, value]);

async function buildMembers(
  directory: string,
  tls: EtcdSecurity | undefined,
): Promise<readonly Member[]> {
  const ports = await freePorts(6);
  const names = ['m1', 'm2', 'm3'];
  const url = (position: number): string =>
    `${tls ? 'https' : 'http'}://127.0.0.1:${ports[position] ?? 0}`;
  const cluster = names.map((name, position) => `${name}=${url(position + 3)}`).join(',');
  return names.map((name, position) => ({
    name,
    address: `127.0.0.1:${ports[position] ?? 0}`,
    log: join(directory, `${name}.log`),
    child: undefined,
    arguments: flags({
      name,
      'data-dir': join(directory, name),
      'log-level': 'warn',
      logger: 'zap',
      'quota-backend-bytes': String(8 * 2 ** 30),
      'listen-client-urls': url(position),
      'advertise-client-urls': url(position),
      'listen-peer-urls': url(position + 3),
      'initial-advertise-peer-urls': url(position + 3),
      'initial-cluster': cluster,
      'initial-cluster-state': 'new',
      ...tls?.addMember(name, new URL(url(position)).host),
    }),
  }));
}

function findProgram(): { readonly program: string; readonly version: string } {
  try {
    return { program: buildGo(goProgram), version: goProgram.version };
  } catch (error) {
    const { message } = error instanceof Error ? error : new Error('unknown', { cause: error });
    process.stderr.write(`${message}; using etcd from the PATH\n`);
  }
  try {
    const output = execFileSync('etcd', ['--version'], { encoding: 'utf8' });
    return { program: 'etcd', version: /etcd Version: (\S+)/.exec(output)?.[1] ?? '?' };
  } catch {
    throw new Error(
      '--peer etcd needs go or etcd in the PATH; on Debian: apt-get install etcd-server',
    );
  }
}

async function grant(connection: GrpcConnection, ttlSeconds: number): Promise<unknown> {
  const response = await connection.unary(paths.grant, grantRequest.encode({ TTL: ttlSeconds }));
  return grantResponse.decode(response)['ID'];
}

const expiring: NonNullable<Target['expiring']> = async (connection, service, count, leaseMs) => {
  const requests = await Promise.all(
    Array.from({ length: count }, async (_, n) => {
      const [lease, id] = [await grant(connection, leaseMs / 1000), `${service}-${n}`];
      const [key, value] = [Buffer.from(`/${service}/${id}`), instanceValue(service, id)];
      await connection.unary(paths.put, putRequest.encode({ key, value, lease }));
      return keepAliveRequest.encode({ ID: lease });
    }),
  );
  return (current, timeoutMs) =>
    new Promise((resolve, reject) => {
      const ttls: number[] = [];
      const onMessage = (response: Buffer): void => {
        if (ttls.push(Number(keepAliveResponse.decode(response)['TTL'] ?? 0)) < count) return;
        resolve(ttls.filter((ttl) => ttl <= 0).length);
        stream.close();
      };
      const timer = setTimeout(() => stream.close(), timeoutMs);
      const stream = current.stream(paths.keepAlive, onMessage, (error) => {
        clearTimeout(timer);
        reject(error ?? new Error('the stream ended'));
      });
      for (const request of requests) stream.write(request);
    });
};

/** The default of --max-txn-ops. */
const operationsPerTransaction = 128;
const transactionsInFlight = 16;

/** Transactions that put instances under the given lease. */
function bulkTransactions(count: number, name: string, lease: number): readonly Uint8Array[] {
  const puts = batchesOf(count, name).flatMap(({ service, ids }) =>
    ids.map((id) => {
      const key = Buffer.from(`/${service}/${id}`);
      return { request_put: { key, value: instanceValue(service, id), lease } };
    }),
  );
  return Array.from({ length: Math.ceil(count / operationsPerTransaction) }, (_, n) => {
    const from = n * operationsPerTransaction;
    return transaction.encode({ success: puts.slice(from, from + operationsPerTransaction) });
  });
}

/** Starts three members and waits for their leader. */
export async function startEtcd(
  security?: Security,
  { program, version }: ReturnType<typeof findProgram> = findProgram(),
): Promise<Target> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-peer-'));
  const tls = security && new EtcdSecurity(security);
  const members = await buildMembers(directory, tls);
  for (const member of members) startMember(program, member);
  const leader = (): Promise<number | undefined> => findLeader(members);
  await pollUntil(async () => (await leader()) !== undefined, {
    what: 'an etcd leader',
    timeoutMs: 20_000,
    everyMs: 50,
  });
  const addresses = members.map((member) => member.address);
  await tls?.enableTokens(addresses);
  /** The leases of the instances that have a version, and so may be updated. */
  const leases = new Map<string, unknown>();
  return {
    name: 'etcd',
    version,
    security,
    addresses,
    leader,
    pids: () =>
      members.filter(alive).map((member) => defined(member.child?.pid, 'a live member has a pid')),
    positionsPerRegistration: 1,
    position: async () => {
      const status = await memberStatus(members[(await leader()) ?? 0]?.address ?? '');
      const header = status?.['header'] as { revision?: string } | undefined;
      return Number(header?.revision ?? 0);
    },
    register: async (connection, service, id, instanceVersion) => {
      const lease = leases.get(id) ?? (await grant(connection, ttlMs / 1000));
      if (instanceVersion !== undefined) leases.set(id, lease);
      const value = instanceValue(service, id, instanceVersion);
      const key = Buffer.from(`/${service}/${id}`);
      await connection.unary(paths.put, putRequest.encode({ key, value, lease }));
    },
    list: async (connection, service) => {
      const key = Buffer.from(`/${service}/`);
      const request = rangeRequest.encode({ key, range_end: prefixEnd(`/${service}/`) });
      return countField(await connection.unary(paths.range, request), rangedPairs);
    },
    watch: watchPrefix,
    expiring,
    signal: (position, signal) => void members[position]?.child?.kill(signal),
    instances: async (count) => {
      const connection = openConnection(defined(members[0], 'three members').address);
      const lease = await grant(connection, ttlMs / 1000);
      let next = 0;
      const putter = async (): Promise<void> => {
        while (next < count) {
          const id = `lease-${next++}`;
          const value = instanceValue('leases', id);
          const key = Buffer.from(`/leases/${id}`);
          await connection.unary(paths.put, putRequest.encode({ key, value, lease }));
        }
      };
      await Promise.all(Array.from({ length: 128 }, putter));
      connection.close();
    },
    bulk: (count, name) => {
      const lease = Date.now();
      const requests = bulkTransactions(count, name, lease);
      return async () => {
        const leading = defined(members[(await leader()) ?? 0], 'three members');
        const connection = openConnection(leading.address);
        await connection.unary(paths.grant, grantRequest.encode({ TTL: ttlMs / 1000, ID: lease }));
        const waiting = requests.values();
        const caller = async (): Promise<void> => {
          for (const request of waiting) await connection.unary(paths.transaction, request);
        };
        await Promise.all(Array.from({ length: transactionsInFlight }, caller));
        connection.close();
      };
    },
    kill: async (position) => {
      const member = defined(members[position], 'a member');
      member.child?.kill('SIGKILL');
      await pollUntil(() => !alive(member), {
        what: 'the member to end',
        timeoutMs: 5000,
        everyMs: 1,
      });
    },
    restart: async (position) => startMember(program, defined(members[position], 'a member')),
    stop: async () => {
      for (const member of members) member.child?.kill('SIGTERM');
      await pollUntil(() => !members.some(alive), { what: 'etcd to end', timeoutMs: 15_000 });
      rmSync(directory, { recursive: true, force: true });
      tls?.[Symbol.dispose]();
    },
  };
}
