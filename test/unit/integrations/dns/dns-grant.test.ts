// The `dns` permission allows DNS queries and nothing else.
import { encode } from 'dns-packet';
import { expect, test } from 'vitest';
import { bootstrap } from '../../../../src/api/handlers/grants.ts';
import { DnsClients, networkViews } from '../../../../src/integrations/dns/client-access.ts';
import { requiredLevel, resolveGrant } from '../../../../src/core/registry/index.ts';
import { parseRules, ruleText } from '../../../../src/shared/input/access-rules.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { bootstrapGrant, makeGrant, fixtureOf } from '../../core/registry/access-fixture.ts';
import { callerWith } from '../../../support/caller-with.ts';
import { queryOverUdp, queryOf } from '../../../support/dns-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { adminContext } from '../../api/contexts.ts';
import { failure, newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { startDnsFixture } from './dns-fixture.ts';

const network = (name: string, allow: string, range: string) =>
  makeGrant(name, allow, { credential: { kind: 'network', ranges: [range] } });

test('a dns grant resolves the names it covers, and gRPC still needs a token', async () => {
  await using dns = await startDnsFixture();
  const { node } = dns.env;
  await newestLevel(node);
  await dns.register('a');
  await dns.register('b', { serviceName: 'ledger' });
  const options = { requestId: '', actor: '', from: '' };
  await node.writes.execute(bootstrapGrant, options);
  const grant = node.registry.grants.byName('bootstrap')?.number;
  await node.writes.execute(network('office', 'dns:*/payment', '127.0.0.0/8'), {
    ...options,
    grant,
  });

  const query = (service: string) => {
    const message = encode(queryOf(`${service}.default.svc.cluster.local`, 'A'));
    return queryOverUdp({ host: '127.0.0.1', port: dns.port }, [message], 5000);
  };
  const isHidden = async (): Promise<boolean> => (await query('ledger')).rcode === 'SERVFAIL';
  await pollUntil(isHidden, { what: 'the grant to take effect' });
  expect((await query('payment')).answers).toHaveLength(1);
  const denied = await failure(rpc(dns.env.registry(), 'listInstances', {}));
  expect(JSON.stringify(denied)).toMatch(/no token was sent.*office permits only DNS queries/);
});

test('a dns grant can be created and changed over HTTP, but gives no access to HTTP routes', async () => {
  await using http = await startHttpFixture();
  await newestLevel(http.env.node);
  const instance = { service_name: 'payment', instance_id: 'a', host: '10.0.0.1', port: 80 };
  await http.send('POST', '/v1/register', instance);
  const { node } = http.env;
  const context = adminContext({ node });
  const input = { proof: '', requestId: '', secret: '' };
  const { token } = await bootstrap(context, input, callerWith(''));
  const admin = { authorization: `Bearer ${token}` };
  const office = { name: 'office', proof: 'NETWORK', networks: ['any'], allow: ['dns:*'] };
  const created = await http.send('POST', '/v1/tokens', office, admin);
  expect(created.text).toContain('"allow":["dns:*"]');

  const paths = ['services', 'instances/a', 'history', 'prometheus/sd', 'tokens', 'cluster/hour'];
  for (const path of ['/metrics', ...paths.map((one) => `/v1/${one}`)]) {
    expect([path, (await http.fetch(path)).status]).toEqual([path, 401]);
  }
  expect((await http.send('POST', '/v1/register', instance)).status).toBe(401);

  // A dns rule does not widen the grant's other rules.
  await http.send('PUT', '/v1/tokens/office', { allow: ['dns:* read:other/*'] }, admin);
  expect((await http.fetch('/v1/instances/a')).status).toBe(404);
  expect((await http.fetch('/metrics')).status).toBe(403);

  for (const rejected of [
    await http.send('POST', '/v1/tokens', { name: 'ci', allow: ['dns:*'] }, admin),
    await http.send('PUT', '/v1/tokens/bootstrap', { allow: ['dns:*'] }, admin),
  ]) {
    expect([rejected.status, rejected.text]).toEqual([
      400,
      expect.stringContaining('network grants'),
    ]);
  }
});

test.for([
  ['dns:*', 'dns:*', 10],
  ['dns:* read:shop/*', 'dns:* read:shop/*', 10],
  ['dns,read:*', 'read:*', 6],
  ['all:*', 'all:*', 6],
] as const)('%s is stored as %s, at command level %i', ([allow, stored, level]) => {
  const rules = parseRules('allow', [allow]);
  expect(rules.map(ruleText).join(' ')).toBe(stored);
  expect(requiredLevel(makeGrant('x', allow))).toBe(level);
  expect(requiredLevel({ kind: 'changeGrant', name: 'x', rules, expiresAtMs: undefined })).toBe(
    level,
  );
});

test.for(['a', 'z'])(
  'DNS-only grant %s and another grant for the same range both apply',
  (name) => {
    const { send, registry } = fixtureOf({});
    send('bootstrap', network(name, 'dns:*', '10.0.0.0/8'));
    send('bootstrap', network('office', 'read:shop/*', '10.0.0.0/8'));
    const clients = new DnsClients();
    clients.update({ requiresGrant: true, networks: networkViews(registry.grants.networks, 0) });
    expect(clients.scopeOf('10.0.0.1')).toBeUndefined();
    const { grant } = resolveGrant(registry.grants, { digest: '', actor: '', from: '10.0.0.1' }, 0);
    expect(grant?.name).toBe('office');
  },
);

test('a name that the grant does not cover fails in every form, whether or not it exists', async () => {
  await using dns = await startDnsFixture();
  const { node } = dns.env;
  await newestLevel(node);
  await dns.register('a', { host: '127.0.0.2' });
  for (const namespace of ['default', 'shop'])
    await dns.register('b', { namespace, serviceName: 'ledger', host: '127.0.0.3' });
  const options = { requestId: '', actor: '', from: '' };
  await node.writes.execute(bootstrapGrant, options);
  const grant = node.registry.grants.byName('bootstrap')?.number;
  const office = network('office', 'dns:default/payment', '127.0.0.0/8');
  await node.writes.execute(office, { ...options, grant });
  const codeOf = async (start: string, type: 'A' | 'AAAA' | 'SRV' = 'A'): Promise<string> => {
    const message = encode(queryOf(`${start}.cluster.local`, type));
    return (await queryOverUdp({ host: '127.0.0.1', port: dns.port }, [message], 5000)).rcode;
  };
  const isApplied = async (): Promise<boolean> =>
    (await codeOf('ledger.default.svc')) === 'SERVFAIL';
  await pollUntil(isApplied, { what: 'the grant to take effect' });

  const forms = ['S.N.svc', 'S.virtual.N.svc', '_tcp.S.N.svc', '_http._tcp.S.N.svc', 'b.S.N.addr'];
  const names = ['default', 'shop', 'nowhere'].flatMap((namespace) =>
    ['ledger', 'absent'].flatMap((service) =>
      forms.map((form) => form.replace('S', service).replace('N', namespace)),
    ),
  );
  for (const name of names)
    for (const type of ['A', 'AAAA', 'SRV'] as const)
      expect(await codeOf(name, type), `${type} ${name}`).toBe('SERVFAIL');
  // A resolver that minimises its queries would take NXDOMAIN for the services below (RFC 8020).
  for (const name of ['shop.svc', 'nowhere.svc']) expect(await codeOf(name)).toBe('NOERROR');
  expect(await codeOf('absent.payment.default.addr')).toBe('NXDOMAIN');
});
