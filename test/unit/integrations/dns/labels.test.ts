// A label may contain any byte (RFC 2181, section 11). None may act as a separator or a wildcard.
import { beforeAll, expect, test } from 'vitest';
import { labelBytes, RR_TYPE } from '../../../../src/integrations/dns/wire.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { makeGrant } from '../../core/registry/access-fixture.ts';
import { queryOverUdp } from '../../../support/dns-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startDnsFixture } from './dns-fixture.ts';

const RESTRICTED = '127.0.1.1';
const UNRESTRICTED = '127.0.2.1';
const ZONE = ['cluster', 'local'];
const SVC = ['svc', ...ZONE];

async function query(labels: readonly string[], from: string) {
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
    from,
  );
  return { rcode, records: answers?.length };
}

const dns = disposeAfterAll(await startDnsFixture());
beforeAll(async () => {
  const { node } = dns.env;
  await newestLevel(node);
  await dns.register('w', { namespace: 'shop', serviceName: 'web' });
  await dns.register('l', { namespace: 'bank', serviceName: 'ledger' });
  const write = (body: CommandBody) => {
    const grant = node.registry.grants.byName('bootstrap')?.number;
    return node.writes.execute(body, { requestId: '', actor: '', from: '', grant });
  };
  const allow = (name: string, rules: string, address: string) =>
    write(makeGrant(name, rules, { credential: { kind: 'network', ranges: [`${address}/32`] } }));
  await write(makeGrant('bootstrap', 'all:*', { purpose: 'bootstrap' }));
  await allow('restricted', 'read:*/web', RESTRICTED);
  await allow('unrestricted', 'read:*', UNRESTRICTED);
  await pollUntil(
    async () => (await query(['ledger', 'bank', ...SVC], UNRESTRICTED)).records === 1,
    { what: 'the grants to take effect' },
  );
});

test('a restricted network resolves only its services, in any letter case', async () => {
  expect(await query(['WEB', 'Shop', ...SVC], RESTRICTED)).toMatchObject({ records: 1 });
  expect(await query(['LEDGER', 'bank', ...SVC], RESTRICTED)).toMatchObject({ rcode: 'NXDOMAIN' });
});

test('the names above a visible virtual address exist (RFC 8020)', async () => {
  for (const labels of [['virtual', 'shop'], ['shop']]) {
    expect(await query([...labels, ...SVC], RESTRICTED)).toEqual({ rcode: 'NOERROR', records: 0 });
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
  for (const from of [RESTRICTED, UNRESTRICTED]) {
    expect(await query(labels, from)).toEqual({ rcode, records: 0 });
  }
});
