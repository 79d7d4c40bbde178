// Names, weights, splits, failover, and records that a client would reject.
import assert from 'node:assert/strict';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { pollUntil } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { Backend } from './backend.ts';
import { Clients, sample } from './clients.ts';
import { Cluster } from './cluster.ts';
import { WILDCARD_ENVOY } from './envoy.ts';
import type { Scenario } from './scenario.ts';
import { assertUnavailable } from './xds-client.ts';

const TARGETS = ['late', 'payment', 'payment.shop', 'admin.payment.shop', 'weighted', 'odd'];
const SAMPLE_CALLS = 400;

/** Backends that run until the scenario ends. */
export class Backends implements Disposable {
  readonly #cluster: Cluster;
  readonly #started: Backend[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async start(name: string, host = '127.0.0.1'): Promise<Backend> {
    const backend = await Backend.start(name, { host });
    this.#started.push(backend);
    return backend;
  }

  /** Starts a backend and registers it. */
  async serve(service: string, name: string, fields: Instance = {}): Promise<Backend> {
    const backend = await this.start(name);
    await this.#cluster.register(service, name, { ...backend.address, ...fields });
    return backend;
  }

  [Symbol.dispose](): void {
    for (const backend of this.#started) backend[Symbol.dispose]();
  }
}

export interface Fixture {
  readonly cluster: Cluster;
  readonly clients: Clients;
  readonly backends: Backends;
}

/** Allows five standard deviations of the binomial distribution: about one false alarm in 10^6. */
export function assertShares(
  clients: Clients,
  target: string,
  shares: Readonly<Record<string, number>>,
) {
  return clients.each(async (client) => {
    const counts = await sample(client, target, SAMPLE_CALLS);
    const actual = JSON.stringify([...counts]);
    assert.deepEqual([...counts.keys()].toSorted(), Object.keys(shares), actual);
    for (const [name, share] of Object.entries(shares)) {
      const error = Math.abs((counts.get(name) ?? 0) - SAMPLE_CALLS * share);
      const bound = 5 * Math.sqrt(SAMPLE_CALLS * share * (1 - share));
      assert.ok(error <= bound, `${name} should get ${share} of the calls to ${target}: ${actual}`);
    }
  });
}

async function unknownService({ cluster, clients, backends }: Fixture): Promise<void> {
  await clients.each((client) => assertUnavailable(client, 'late'));
  await backends.serve('late', 'late-1');
  await clients.reach('late', 'late-1');
  // The backend keeps running, so a client that ignores the removal of the last instance reaches it.
  assert.match(await cluster.rollcall('deregister late-1 --drain-ms 30000'), /all watchers/);
  // The drain of a last instance ends at the ACK, which a client sends before it applies the change.
  await clients.each((client) =>
    pollUntil(() => assertUnavailable(client, 'late').then(() => true), { what: 'the removal' }),
  );
  await backends.serve('late', 'late-2');
  await clients.reach('late', 'late-2');
}

async function namesAndFailover({ cluster, clients, backends }: Fixture): Promise<void> {
  const admin = await backends.start('admin');
  const ports = { admin: admin.address.port };
  await backends.serve('payment', 'east');
  await backends.serve('payment-west', 'west');
  await backends.serve('payment', 'shop-1', { namespace: 'shop', ports });
  await backends.serve('payment', 'shop-2', { namespace: 'shop' });
  await cluster.rollcall('failover payment payment-west');
  await clients.reach('payment', 'east');
  await clients.reach('payment.shop', 'shop-1', 'shop-2');
  await clients.each(async (client) => {
    // Wildcard CDS has no clusters for named ports.
    if (client.name.startsWith(WILDCARD_ENVOY)) return;
    assert.deepEqual([...(await sample(client, 'admin.payment.shop', 20))], [['admin', 20]]);
  });
  await cluster.rollcall('maintenance on east');
  await clients.reach('payment', 'west');
  await cluster.rollcall('maintenance off east');
  await clients.reach('payment', 'east');
}

/** Each change ends with a new instance. A client that reaches it has applied the whole change. */
async function weightsAndSplit({ cluster, clients, backends }: Fixture): Promise<void> {
  const a = await backends.serve('weighted', 'a');
  await backends.serve('weighted', 'b');
  await clients.reach('weighted', 'a', 'b');
  await cluster.register('weighted', 'a', { ...a.address, weight: 300 });
  await backends.serve('weighted', 'c');
  await clients.reach('weighted', 'a', 'b', 'c');
  await assertShares(clients, 'weighted', { a: 0.6, b: 0.2, c: 0.2 });
  await cluster.rollcall('split weighted v2=50 --force');
  await backends.serve('weighted', 'd', { version: 'v2' });
  await clients.reach('weighted', 'a', 'b', 'c', 'd');
  await assertShares(clients, 'weighted', { a: 0.3, b: 0.1, c: 0.1, d: 0.5 });
}

async function unusualRecords({ cluster, clients, backends }: Fixture): Promise<void> {
  const twice = await backends.serve('odd', 'twice');
  await clients.reach('odd', 'twice');
  await backends.serve('odd', 'named', { host: 'localhost' });
  await cluster.register('odd', 'duplicate', { ...twice.address, weight: 200 });
  await backends.serve('odd', 'plain');
  await clients.reach('odd', 'plain', 'twice');
  await assertShares(clients, 'odd', { plain: 0.25, twice: 0.75 });
  const six = await backends.start('ipv6', '::1').catch(() => undefined);
  if (six === undefined) return print('skipped: the IPv6 instance: cannot listen on ::1');
  await cluster.register('odd', 'ipv6', six.address);
  await cluster.register('odd', 'ipv6-long', { ...six.address, host: '0:0:0:0:0:0:0:1' });
  await clients.reach('odd', 'ipv6', 'plain', 'twice');
}

export const discovery: Scenario = async ({ grpcServer, installation }) => {
  await using cluster = await Cluster.start(grpcServer);
  using backends = new Backends(cluster);
  using clients = new Clients(cluster, { targets: TARGETS });
  await clients.start(installation);
  for (const step of [unknownService, namesAndFailover, weightsAndSplit, unusualRecords]) {
    await step({ cluster, clients, backends });
  }
  await cluster.assertNoNacks();
  return `${clients.names}: names, failover, weights, a split and unusual records, without a NACK`;
};
