// The `backup` permission allows SaveSnapshot and nothing else.
import { Metadata } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { DnsClients, networkViews } from '../../../src/integrations/dns/client-access.ts';
import { bootstrap } from '../../../src/api/handlers/grants.ts';
import { runProgram } from '../../../src/programs/cli/program.ts';
import { parseRules, ruleText } from '../../../src/shared/input/access-rules.ts';
import { requiredLevel, resolveGrant } from '../../../src/core/registry/index.ts';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { FakeContext } from '../../support/cli-context.ts';
import { callerWith } from '../../support/caller-with.ts';
import { fixtureOf, makeGrant } from '../core/registry/access-fixture.ts';
import { adminContext } from './contexts.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

test('a backup token saves a backup, and is denied registry data', async () => {
  await using http = await startHttpFixture();
  const { node } = http.env;
  await newestLevel(node);
  const instance = { service_name: 'payment', instance_id: 'a', host: '10.0.0.1', port: 80 };
  await http.send('POST', '/v1/register', instance);
  const input = { proof: '', requestId: '', secret: '' };
  const { token } = await bootstrap(adminContext({ node }), input, callerWith(''));
  const admin = { authorization: `Bearer ${token}` };
  const grant = { name: 'nightly', allow: ['backup:*'] };
  const created: { token: string } = (await http.send('POST', '/v1/tokens', grant, admin)).json;
  const headers = { authorization: `Bearer ${created.token}` };
  const save = async (): Promise<string> => {
    const metadata = new Metadata();
    metadata.set('authorization', headers.authorization);
    const chunks = await http.env.cluster().saveSnapshot({}, metadata).toArray();
    return Buffer.concat(chunks.map(({ data }) => data)).toString('latin1');
  };
  expect(await save()).toMatch(/^rollcall backup\n.*payment/s);

  const cli = Object.assign(new FakeContext(), {
    runtime: systemRuntime,
    environment: { ROLLCALL_TOKEN: created.token },
  });
  await runProgram(['token', 'list', '--endpoints', http.env.address], cli, '1');
  expect(cli.out.join()).toContain('backup:*');
  expect(cli.out.join()).not.toContain('all:*');

  const paths = ['services', 'instances/a', 'history', 'prometheus/sd', 'tokens/history'];
  for (const path of ['/metrics', ...paths.map((one) => `/v1/${one}`)]) {
    const { status, text } = await http.fetch(path, { headers });
    expect([path, status, text]).toEqual([path, 403, expect.stringContaining('only backups')]);
  }
  expect((await http.send('POST', '/v1/register', instance, headers)).status).toBe(403);
  expect((await http.send('POST', '/v1/tokens', grant, headers)).status).toBe(403);
  expect((await http.fetch('/v1/cluster', { headers })).text).toMatch(/"withheld":\[.*"members"/);

  // A backup rule does not widen the grant's other rules.
  await http.send('PUT', '/v1/tokens/nightly', { allow: ['backup:* read:other/*'] }, admin);
  expect((await http.fetch('/v1/instances/a', { headers })).status).toBe(404);
  expect((await http.fetch('/metrics', { headers })).status).toBe(403);
  expect(await save()).toMatch(/^rollcall backup/);

  await http.send('PUT', '/v1/tokens/nightly', { allow: ['read,register:*'] }, admin);
  await expect(save()).rejects.toThrow('requires backup:* or operate:*');
  const withDns = await http.send('PUT', '/v1/tokens/nightly', { allow: ['dns,backup:*'] }, admin);
  expect(withDns.text).toContain('dns applies only to network grants');
});

test.for([
  ['Backup = *', 'backup:*', 13],
  ['backup:*/* read:*', 'read,backup:*', 13],
  ['backup,dns:*', 'dns,backup:*', 13],
  ['backup:* all:*', 'all:*', 6],
] as const)('%s is stored as %s, at command level %i', ([allow, stored, level]) => {
  const rules = parseRules('allow', [allow]);
  expect(rules.map(ruleText).join(' ')).toBe(stored);
  expect(requiredLevel({ kind: 'changeGrant', name: 'x', rules, expiresAtMs: undefined })).toBe(
    level,
  );
});

test.for(['backup:shop/*', 'operate,backup:*/web'])('%s is rejected', (allow) => {
  expect(() => parseRules('allow', [allow])).toThrow('contains all services: use backup:*');
});

test('a backup rule makes no name visible through DNS', () => {
  const { send, registry } = fixtureOf({});
  const credential = { kind: 'network', ranges: ['10.0.0.0/8'] } as const;
  send('bootstrap', makeGrant('vault', 'backup:* dns:shop/*', { credential }));
  const clients = new DnsClients();
  clients.update({ requiresGrant: true, networks: networkViews(registry.grants.networks, 0) });
  expect(clients.scopeOf('10.0.0.1')).toMatchObject({ key: 'shop/*' });
});

test('a backup-only grant does not shadow another grant for the same range', () => {
  const { send, registry } = fixtureOf({});
  const credential = { kind: 'network', ranges: ['10.0.0.0/8'] } as const;
  send('bootstrap', makeGrant('archive', 'backup:*', { credential }));
  send('bootstrap', makeGrant('office', 'read:shop/*', { credential }));
  const clients = new DnsClients();
  clients.update({ requiresGrant: true, networks: networkViews(registry.grants.networks, 0) });
  expect(clients.scopeOf('10.0.0.1')).toMatchObject({ key: 'shop/*' });
  const { grant } = resolveGrant(registry.grants, { digest: '', actor: '', from: '10.0.0.1' }, 0);
  expect(grant?.name).toBe('office');
});
