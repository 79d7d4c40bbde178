// A label may contain any byte (RFC 2181, section 11). None may act as a separator or a wildcard.
import { expect, test } from 'vitest';
import { labelBytes, RR_TYPE } from '../../../../src/integrations/dns/wire.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { makeGrant } from '../../core/registry/access-fixture.ts';
import { queryOverUdp } from '../../../support/dns-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { type DnsFixture, startDnsFixture } from './dns-fixture.ts';

const ZONE = ['cluster', 'local'];
const SVC = ['svc', ...ZONE];

async function query(labels: readonly string[], dns: DnsFixture) {
  const header = Buffer.from([0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
  const message = Buffer.concat([
    header,
    labelBytes(labels),
    Buffer.from([0, 0, RR_TYPE.srv, 0, 1]),
  ]);
  const { rcode, answers } = await queryOverUdp(
    { host: '127.0.0.1', port: dns.port },
    [message],
    5000,
  );
  return { rcode, records: answers?.length };
}

/** Starts a server whose only client has the permissions `rules`. */
async function startWith(rules: string): Promise<DnsFixture> {
  const dns = await startDnsFixture();
  const { node } = dns.env;
  await newestLevel(node);
  await dns.register('w', { namespace: 'shop', serviceName: 'web' });
  await dns.register('l', { namespace: 'bank', serviceName: 'ledger' });
  const write = (body: CommandBody) => {
    const grant = node.registry.grants.byName('bootstrap')?.number;
    return node.writes.execute(body, { requestId: '', actor: '', from: '', grant });
  };
  const responds = (rcode: string) =>
    pollUntil(async () => (await query(['web', 'shop', ...SVC], dns)).rcode === rcode, {
      what: 'the grant to take effect',
    });
  await write(makeGrant('bootstrap', 'all:*', { purpose: 'bootstrap' }));
  const network = (name: string, range: string) =>
    write(makeGrant(name, rules, { credential: { kind: 'network', ranges: [range] } }));
  await network('other', '10.0.0.0/8');
  await responds('REFUSED');
  await network('client', '127.0.0.1/32');
  await responds('NOERROR');
  return dns;
}

const restricted = disposeAfterAll(await startWith('read:*/web'));
const unrestricted = disposeAfterAll(await startWith('read:*'));

test('a restricted network resolves only its services, in any letter case', async () => {
  expect(await query(['WEB', 'Shop', ...SVC], restricted)).toMatchObject({ records: 1 });
  expect(await query(['LEDGER', 'bank', ...SVC], restricted)).toMatchObject({ rcode: 'SERVFAIL' });
  expect(await query(['LEDGER', 'bank', ...SVC], unrestricted)).toMatchObject({ records: 1 });
});

test('the names above a visible virtual address exist (RFC 8020)', async () => {
  for (const labels of [['virtual', 'shop'], ['shop']]) {
    expect(await query([...labels, ...SVC], restricted)).toEqual({ rcode: 'NOERROR', records: 0 });
  }
});

test.for<[string, string[], string]>([
  ['a slash in the namespace', ['web', 'bank/ledger', ...SVC], 'NXDOMAIN'],
  ['the same with a port', ['_tcp', 'web', 'bank/ledger', ...SVC], 'NXDOMAIN'],
  ['the same for a virtual address', ['web', 'bank/ledger/virtual', ...SVC], 'NXDOMAIN'],
  ['the same for instances', ['web', 'bank/ledger', 'addr', ...ZONE], 'NXDOMAIN'],
  ['a slash in the service', ['web/x', 'shop', ...SVC], 'NXDOMAIN'],
  ['an address as the namespace', ['web', '/127.64.0.1', ...SVC], 'NXDOMAIN'],
  ['an asterisk as the namespace', ['*', ...SVC], 'NXDOMAIN'],
  ['an asterisk as the service', ['*', 'shop', ...SVC], 'NXDOMAIN'],
  ['a dot', ['web.shop', ...SVC], 'NXDOMAIN'],
  ['a NUL', ['web\0', 'shop', ...SVC], 'NXDOMAIN'],
  ['the zone inside a label', ['web', 'shop', 'svc\x07cluster\x05local'], 'REFUSED'],
  ['a dot in the reverse domain', ['1', '0', '64', '127', 'in-addr.arpa'], 'REFUSED'],
  ['a slash in a reverse name', ['1', '0', '64', '127.64.0.1/', 'in-addr', 'arpa'], 'REFUSED'],
])('%s does not resolve', async ([, labels, rcode]) => {
  for (const dns of [restricted, unrestricted]) {
    expect(await query(labels, dns)).toEqual({ rcode, records: 0 });
  }
});
