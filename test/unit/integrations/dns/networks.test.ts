// Authentication by source address: all APIs select the same network grant, and DNS enforces its
// scope.
import { encode } from 'dns-packet';
import { describe, expect, test } from 'vitest';
import { DnsClients, networkViews } from '../../../../src/integrations/dns/client-access.ts';
import { type CommandBody, resolveGrant } from '../../../../src/core/registry/index.ts';
import { type DnsResponse, queryOverUdp, queryOf } from '../../../support/dns-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { makeGrant, fixtureOf } from '../../core/registry/access-fixture.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { type DnsFixture, startDnsFixture } from './dns-fixture.ts';
import { hasLoopbackRange, NO_LOOPBACK_RANGE } from '../../../support/loopback-range.ts';

const NOW_MS = 1_000_000;

const network = (name: string, allow: string, ranges: readonly string[], expiresAtMs = 0) =>
  makeGrant(name, allow, { credential: { kind: 'network', ranges }, expiresAtMs });

describe('the longest matching prefix wins on every API', () => {
  const { send, registry } = fixtureOf({});
  const grants = [
    network('wide', 'read:wide/*', ['10.0.0.0/8']),
    network('office', 'read:office/*', ['10.1.0.0/16', 'fd00:1::/32']),
    network('desk', 'read:desk/*', ['10.1.1.1/32', 'fd00:1::5/128']),
    // Counts as an IPv4 /16, despite the longer prefix.
    network('written as IPv6', 'read:mapped/*', ['::ffff:10.2.0.0/112']),
    network('ended', 'read:ended/*', ['10.3.0.0/16', '172.16.0.0/12'], NOW_MS),
    network('all of IPv6', 'read:six/*', ['::/0']),
  ];
  for (const grant of grants) expect(send('bootstrap', grant).kind).toBe('granted');
  const clients = new DnsClients();
  clients.update({ requiresGrant: true, networks: networkViews(registry.grants.networks, NOW_MS) });

  test.for([
    ['10.9.9.9', 'wide'],
    ['10.1.2.3', 'office'],
    ['10.1.1.1', 'desk'],
    ['::ffff:10.1.1.1', 'desk'],
    ['::FFFF:a01:101', 'desk'],
    ['10.2.0.7', 'written as IPv6'],
    ['fd00:1::6', 'office'],
    ['FD00:1:0::5', 'desk'],
    ['2001:db8::1', 'all of IPv6'],
    // An expired grant is skipped, like a revoked one.
    ['10.3.1.1', 'wide'],
    ['192.0.2.1', undefined],
    ['::ffff:192.0.2.1', undefined],
  ])('%s matches grant %s', ([address = '', name]) => {
    const client = { digest: '', actor: '', from: address };
    const { grant } = resolveGrant(registry.grants, client, NOW_MS);
    expect(grant?.name).toBe(name);
    expect(clients.scopeOf(address)).toEqual(name === undefined ? 'denied' : grant?.view);
  });

  test('a client that matches only an expired grant is identified by it, but denied by DNS', () => {
    const from = '172.16.0.1';
    const { grant } = resolveGrant(registry.grants, { digest: '', actor: '', from }, NOW_MS);
    expect(grant?.name).toBe('ended');
    expect(clients.scopeOf(from)).toBe('denied');
  });
});

const nameOf = (service: string): string => `${service}.default.svc.cluster.local`;

/** Sends a query from the local address `from`. */
async function queryFrom(dns: DnsFixture, from: string, service: string): Promise<DnsResponse> {
  const query = encode(queryOf(nameOf(service), 'A'));
  return queryOverUdp({ host: '127.0.0.1', port: dns.port }, [query], 5000, from);
}

/** Returns the response without the echoed question. */
const responseTo = async (...args: Parameters<typeof queryFrom>): Promise<object> => {
  const { rcode, answers, authorities, additionals, flags } = await queryFrom(...args);
  return { rcode, answers, authorities, additionals, flags };
};

// A dual-stack socket reports IPv4 clients as IPv4-mapped addresses.
test.for(['127.0.0.1', '::ffff:127.0.0.1'])(
  'listening at %s, DNS limits each network to its visible scope',
  async (host, { skip }) => {
    skip(!hasLoopbackRange, NO_LOOPBACK_RANGE);
    await using dns = await startDnsFixture({ host });
    const { node } = dns.env;
    await newestLevel(node);
    await dns.register('a', { host: '10.0.0.1' });
    await dns.register('b', { serviceName: 'ledger', host: '10.0.0.2' });
    const write = async (body: CommandBody): Promise<void> => {
      const grant = node.registry.grants.byName('bootstrap')?.number;
      const { kind } = await node.writes.execute(body, {
        requestId: '',
        actor: '',
        from: '',
        grant,
      });
      expect(['granted', 'revoked']).toContain(kind);
    };
    await write(makeGrant('bootstrap', 'all:*', { purpose: 'bootstrap' }));
    await write(network('office', 'read:default/payment', ['127.0.1.0/24']));
    await write(network('host', 'read:*', ['127.0.1.9/32']));

    const isApplied = async (): Promise<boolean> =>
      (await queryFrom(dns, '127.0.1.9', 'ledger')).answers?.length === 1;
    await pollUntil(isApplied, { what: 'the grants to take effect' });
    expect((await queryFrom(dns, '127.0.1.1', 'payment')).answers).toMatchObject([
      { data: '10.0.0.1' },
    ]);
    const hidden = await responseTo(dns, '127.0.1.1', 'ledger');
    expect(hidden).toMatchObject({ rcode: 'SERVFAIL', answers: [] });
    // What a search list makes of an external name.
    expect((await queryFrom(dns, '127.0.1.1', 'example.com')).rcode).toBe('NXDOMAIN');
    expect(hidden).toEqual(await responseTo(dns, '127.0.1.1', 'nowhere'));
    const refused = await responseTo(dns, '127.0.2.1', 'payment');
    expect(refused).toMatchObject({ rcode: 'REFUSED', answers: [] });
    expect(refused).toEqual(await responseTo(dns, '127.0.2.1', 'nowhere'));

    // Change the grant during queries: each response must reflect either the old or the new rules.
    const codes: string[] = [];
    const polling = (async () => {
      while (codes.at(-1) !== 'SERVFAIL') {
        const { rcode, answers } = await queryFrom(dns, '127.0.1.9', 'ledger');
        codes.push(answers?.length === 1 ? 'told' : rcode);
      }
    })();
    await write({ kind: 'revokeGrant', name: 'host' });
    await polling;
    expect(codes.filter((code) => code !== 'told')).toEqual(['SERVFAIL']);
    expect(await responseTo(dns, '127.0.1.9', 'ledger')).toEqual(hidden);
  },
);
