// The rows of the console's tables: sort orders, namespaces, hosts and the shared prefix of IDs.
import { expect, test } from 'vitest';
import { Catalogue, sumCounts } from '../../../../src/programs/console/model/catalogue.ts';
import type { Instance } from '../../../../src/programs/console/model/messages.ts';
import { readRoute } from '../../../../src/programs/console/model/route.ts';
import { findRows } from '../../../../src/programs/console/model/search.ts';
import { sharedPrefixes } from '../../../../src/shared/text/shared-prefix.ts';
import {
  GROUP_COLUMNS,
  INSTANCE_COLUMNS,
  nextOrder,
  parseOrder,
  sortRows,
} from '../../../../src/programs/console/model/sorting.ts';
import { instanceOf, messageOf, put, remove } from './instance-of.ts';

function catalogueOf(instances: readonly Instance[]): Catalogue {
  const catalogue = new Catalogue();
  catalogue.apply(messageOf(instances.map(put), { reset: true }), 0);
  return catalogue;
}

test('services without a healthy instance come first, then those with the most failures', () => {
  const services = {
    a: ['healthy'],
    b: ['healthy', 'draining'],
    c: ['healthy', 'healthy', 'unhealthy'],
    d: ['healthy', 'unhealthy'],
    e: ['starting'],
    f: ['unhealthy'],
    g: ['healthy'],
  } as const;
  const catalogue = catalogueOf(
    Object.entries(services).flatMap(([name, statuses]) =>
      statuses.map((status, at) => instanceOf(`${name}${at}`, { service_name: name, status })),
    ),
  );
  const order = (sort: string): string =>
    sortRows(catalogue.services(), sort, GROUP_COLUMNS)
      .map(({ name }) => name)
      .join('');
  expect(['', '-health', '-name', 'constructor'].map(order)).toEqual([
    'fedcbag',
    'agbcdef',
    'gfedcba',
    'fedcbag',
  ]);
});

test.for([
  ['', 'p-10 p-1 p-2'],
  ['id', 'p-1 p-2 p-10'],
  ['version', 'p-10 p-2 p-1'],
  ['-version', 'p-2 p-10 p-1'],
  ['address', 'p-2 p-10 p-1'],
])(
  'instances in the order "%s" compare numbers by value, with empty values last',
  ([sort = '', ids]) => {
    const catalogue = catalogueOf([
      instanceOf('p-10', { version: '2.9.0', host: '10.0.0.10', status: 'unhealthy' }),
      instanceOf('p-2', { version: '2.10.0', host: '10.0.0.9' }),
      instanceOf('p-1', { host: '10.0.1.1' }),
    ]);
    const entries = catalogue.services().flatMap((service) => catalogue.entries(service));
    const sorted = sortRows(entries, sort, INSTANCE_COLUMNS);
    expect(sorted.map(({ instance }) => instance.instance_id).join(' ')).toBe(ids);
  },
);

const after = (sort: string, clicked: string): string =>
  nextOrder(parseOrder(sort, GROUP_COLUMNS), clicked);

test('a click on the sorted column reverses it, and on another column sorts by that', () => {
  expect([after('', 'health'), after('-name', 'name'), after('name', 'zone')]).toEqual([
    '-health',
    'name',
    'zone',
  ]);
});

test('a host has the instances of all services, without copies, and does not count removed ones', () => {
  const gone = instanceOf('gone', { host: 'db' });
  const catalogue = catalogueOf([
    gone,
    instanceOf('a', { host: 'DB', maintenance: true }),
    instanceOf('a@shop', { host: 'db', service_name: 'shop', copy_of: 'a' }),
    instanceOf('b', { host: 'db', namespace: 'lab' }),
    instanceOf('c', { host: 'cache' }),
  ]);
  catalogue.apply(messageOf([remove(gone)]), 0);
  const hosts = catalogue.hosts.list('');
  expect(hosts.map(({ name, entries }) => [name, entries.size])).toEqual([
    ['cache', 1],
    ['db', 3],
  ]);
  expect(sumCounts(hosts)).toMatchObject({ healthy: 2, maintenance: 1 });
  expect([catalogue.hosts.find('Db'), catalogue.hosts.find('d')]).toEqual([hosts[1], undefined]);
  expect(catalogue.hosts.list('lab').map(({ entries }) => [...entries.keys()])).toEqual([
    ['lab/b'],
  ]);
  expect(catalogue.namespaces()).toEqual(['default', 'lab']);
});

test('the list of hosts stays in natural order as hosts come and go', () => {
  const catalogue = catalogueOf([]);
  const numbers = new Map<string, number>();
  for (let step = 1; step <= 200; step++) {
    const [id, number] = [`i${step % 17}`, (step * step) % 23];
    numbers.set(id, number);
    const instance = instanceOf(id, { host: `web-${number}`, revision: String(step) });
    catalogue.apply(messageOf([put(instance)]), 0);
    expect(catalogue.hosts.list('').map(({ name }) => name)).toEqual(
      [...new Set(numbers.values())].toSorted((a, b) => a - b).map((one) => `web-${one}`),
    );
  }
});

test('hosts follow changes of status, address and service, and disappear with their instances', () => {
  const catalogue = catalogueOf([instanceOf('a', { host: 'x' }), instanceOf('b', { host: 'y' })]);
  const shown = (): readonly string[] =>
    catalogue.hosts
      .list('default')
      .map((host) => `${host.name} ${host.counts.healthy}/${catalogue.entries(host).length}`);
  expect(shown()).toEqual(['x 1/1', 'y 1/1']);
  const moved = instanceOf('a', { host: 'y', service_name: 'ledger', revision: '2' });
  catalogue.apply(messageOf([put(moved)]), 0);
  expect(shown()).toEqual(['y 2/2']);
  catalogue.apply(
    messageOf([
      put(instanceOf('b', { host: 'z', status: 'draining', revision: '3' })),
      remove(moved),
    ]),
    0,
  );
  expect(shown()).toEqual(['y 0/1', 'z 0/1']);
  catalogue.purgeRemoved(60_000);
  expect(shown()).toEqual(['z 0/1']);
});

test.for([
  ['pods', 'pay-7d9f-|x2k4p pay-7d9f-|x9zzq'],
  ['a rollout and an outsider', 'pay-7d9f-|a pay-7d9f-|b pay-|5c6b-c |canary'],
  ['equal ends', 'kafka-|east-0 kafka-|east-1 kafka-|west-0 kafka-|west-1'],
  ['equal suffixes', 'ip-10-0-|1.internal ip-10-0-|2.internal'],
  ['one ID within another', '|web- web-|1'],
  ['pods of two ReplicaSets', 'pay-7d9f-|x2k4q pay-5c6b-|b7wzn pay-5c6b-|m4hhd'],
  ['an only pod', 'tax-7d9f8b6c5-|x2k4q'],
  ['a single ID', '|pay-1'],
])('the elided prefix leaves the part that differs: %s', ([, marked = '']) => {
  const ids = marked.replaceAll('|', '').split(' ');
  const lengths = sharedPrefixes(ids);
  const split = ids.map((id) => `${id.slice(0, lengths.get(id))}|${id.slice(lengths.get(id))}`);
  expect(split.join(' ')).toBe(marked);
});

test.for(['failing', 'unhealthy'])('the URL accepts status=%s', (status) => {
  expect(readRoute(`#/services?status=${status}`)).toMatchObject({ status: 'unhealthy' });
});

test('a service without instances stays first for as long as the node reports it', () => {
  const catalogue = new Catalogue();
  const last = instanceOf('z1', { service_name: 'zoo' });
  catalogue.apply(
    messageOf([put(instanceOf('a1', { service_name: 'api' })), put(last), remove(last)]),
    0,
  );
  const listed = (text: string) =>
    findRows(catalogue, catalogue.services(), { text, status: undefined, sort: '' }).map(
      ({ key }) => key,
    );
  catalogue.setEmpty([last]);
  catalogue.purgeRemoved(120_000);
  expect([listed(''), listed('zo')]).toEqual([['default/zoo', 'default/api'], ['default/zoo']]);
  catalogue.setEmpty([]);
  expect(listed('')).toEqual(['default/api']);
});
