// Host names, reverse names and the settings of the Consul zone.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { decode, encode, type Question } from 'dns-packet';
import { afterAll, expect, test } from 'vitest';
import { type DnsResponse, queryOf, queryOverTcp } from '../../../support/dns-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startWriteFixture } from '../consul/api/write-fixture.ts';
import { startDnsFixture } from './dns-fixture.ts';

const recursor = createSocket('udp4', (message, { port, address }) => {
  const { id, questions = [] } = decode(message);
  const answers = questions
    .filter(({ name, type }) => type === 'A' && /^[abc]\./i.test(name))
    .map(({ name }) => ({ type: 'A' as const, name, data: '127.0.0.99' }));
  recursor.send(encode({ type: 'response', id, questions, answers }), port, address);
});
await once(recursor.bind(0, '127.0.0.1'), 'listening');
afterAll(() => void recursor.close());

const consulDns = {
  domains: ['corp', 'sd.corp'],
  onlyPassing: true,
  recursors: [`127.0.0.1:${recursor.address().port}`],
};
const dns = disposeAfterAll(await startDnsFixture({ consulDatacenter: 'dc1', consulDns }));
const api = disposeAfterAll(await startWriteFixture({ env: dns.env }));
const addresses = {
  db: '127.0.0.5',
  alias: 'db.service.corp',
  chain: 'alias.service.sd.corp',
  native: 'db.default.svc.cluster.local',
  self: 'self.service.corp',
  ping: 'pong.service.corp',
  pong: 'ping.service.corp',
  managed: 'a.example.test',
  gone: 'gone.example.test',
};
for (const [Name, Address] of Object.entries(addresses))
  await api.register({ Name, Address, Port: 1 });
for (const ID of ['a', 'b', 'c'])
  await api.register({ ID, Name: 'three', Address: `${ID}.example.test` });
await api.register({ Name: 'warns', Check: { TTL: '1h', Status: 'warning' } });
await api.put('catalog/register', { Node: 'six', Address: '::2' });

/** The data of each record, after checking that its owner is the previous record's target. */
function chainOf(name: string, { rcode, answers = [] }: DnsResponse): string {
  const data = answers.map((one) =>
    one.type === 'SRV' ? one.data.target : 'data' in one ? one.data : '',
  );
  expect(answers.map((one) => one.name)).toEqual([name, ...data].slice(0, -1));
  return data.filter((one) => typeof one === 'string').join(' ') || rcode;
}

test.for<readonly [string, Question['type'], string]>([
  ['alias.service.corp', 'A', 'db.service.corp 127.0.0.5'],
  ['alias.service.corp', 'AAAA', 'db.service.corp'],
  ['chain.service.corp', 'A', 'alias.service.sd.corp db.service.corp 127.0.0.5'],
  ['native.service.corp', 'A', 'db.default.svc.cluster.local 127.0.0.5'],
  ['self.service.corp', 'A', 'self.service.corp'],
  ['ping.service.corp', 'A', 'pong.service.corp ping.service.corp'],
  ['managed.service.corp', 'A', 'a.example.test 127.0.0.99'],
  ['gone.service.corp', 'A', 'gone.example.test'],
  ['a.example.test', 'A', 'REFUSED'],
  ['db.service.consul', 'A', 'REFUSED'],
  ['db.service.sd.corp', 'SRV', '7f000005.addr.dc1.sd.corp'],
  ['warns.service.corp', 'A', 'NXDOMAIN'],
  ['six.node.corp', 'AAAA', '::2'],
  ['7.0.0.127.in-addr.arpa', 'PTR', 'ip-127-0-0-7.node.dc1.corp'],
  [`2.${'0.'.repeat(31)}ip6.arpa`, 'PTR', 'six.node.dc1.corp'],
  ['9.0.0.127.in-addr.arpa', 'PTR', 'REFUSED'],
])('%s %s returns %s over TCP and UDP', async ([name, type, expected]) => {
  const server = { host: '127.0.0.1', port: dns.port };
  expect(chainOf(name, await queryOverTcp(server, queryOf(name, type), 30_000))).toBe(expected);
  expect(chainOf(name, await dns.query(name, type))).toBe(expected);
});

test('the CNAME rotates over the instances', async () => {
  const name = 'three.service.corp';
  const seen = new Set<string>();
  for (let count = 0; count < 30; count++) seen.add(chainOf(name, await dns.query(name, 'A')));
  expect([...seen].toSorted()).toEqual(
    ['a', 'b', 'c'].map((one) => `${one}.example.test 127.0.0.99`),
  );
});
