// `rollcall mirror consul`: its URL forms, token and TLS settings, the dry run and --remove.
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { consulUrl } from '../../src/programs/cli/mirror/consul-access.ts';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { Certificates } from '../support/certificates.ts';
import { FakeContext } from '../support/cli-context.ts';
import { run } from '../support/cli-run.ts';
import { until } from '../support/poll.ts';
import { startWriteFixture } from '../unit/integrations/consul/api/write-fixture.ts';
import { runAt } from '../unit/programs/cli/live-cli.ts';
import { agentEntry, ConsulStandIn } from '../unit/integrations/consul/mirror/consul-stand-in.ts';
import { record, startSite } from '../unit/integrations/mirror/mirror-fixture.ts';

test.for([
  ['consul:8500', false, 'http://consul:8500'],
  ['consul', false, 'http://consul:8500'],
  ['consul', true, 'https://consul:8501'],
  ['consul:80', false, 'http://consul'],
  ['consul:8501/', false, 'https://consul:8501'],
  ['[::1]:8500', false, 'http://[::1]:8500'],
  ['HTTP://Consul:8500/v1/', true, 'http://consul:8500'],
  ['https://example.test/consul/ui/dc1/services', false, 'https://example.test/consul'],
] as const)('the address %s (TLS settings: %s) means %s', ([text, hasTls, expected]) => {
  expect(consulUrl(text, hasTls)).toBe(expected);
});

test.for(['', 'a b', 'unix:///run/consul', 'http://me:secret@consul', 'consul:8500?token=secret'])(
  'the address "%s" is rejected without being repeated',
  (text) => expect(() => consulUrl(text, false)).toThrow(/^(?!.*secret).*URL of Consul/),
);

test('a dry run over mTLS writes nothing, and errors name the setting but not the token', async () => {
  using certificates = new Certificates();
  certificates.issue('consul', { hosts: ['server.dc1.consul'] });
  certificates.issue('mirror', { kind: 'client' });
  const path = (name: string) => certificates.path(name);
  const [ca, cert, key] = ['ca.crt', 'consul.crt', 'consul.key'].map((one) =>
    readFileSync(path(one)),
  );
  using consul = await ConsulStandIn.start({ ca, cert, key, requestCert: true });
  await using site = await startSite();
  consul.token = randomUUID();
  consul.keys = ['a'];
  consul.put({ ...agentEntry('web-1'), Check: { Status: 'passing', Type: 'docker' } });
  await site.put(record('p'));
  writeFileSync(path('token'), `${consul.token}\n`);
  const wrong = randomUUID();
  const environment = { CONSUL_HTTP_TOKEN: wrong };
  const cli = (flags: string) =>
    runAt(site.address, `mirror consul ${consul.url} ${flags}`, { environment });

  let flags = '--dry-run';
  for (const [remedy, fix] of [
    [
      '--from-tls-ca',
      `--from-tls-ca ${path('ca.crt')} --from-tls-cert ${path('mirror.crt')} --from-tls-key ${path('mirror.key')}`,
    ],
    ['--from-tls-server-name', '--from-tls-server-name server.dc1.consul'],
    ['403 ACL not found: <token>', `--from-token-file ${path('token')}`],
  ] as const) {
    expect(await cli(flags)).toMatchObject({ exitCode: 1, err: expect.stringContaining(remedy) });
    flags += ` ${fix}`;
  }
  expect((await cli(`--from-token-file ${wrong}`)).err).not.toContain(wrong);
  const { out, err } = await cli(`${flags} --both-ways`);
  expect(out).toMatch(/^add +default +web +web-1:node-a$/m);
  expect(out).toMatch(/^add +rollcall-ip-127-0-0-1 +payment +p$/m);
  expect(out).toMatch(/^datacenters: dc1, dc2: /m);
  expect(out).toMatch(/^unsupported-check: service:web-1 on node-a: docker checks/m);
  expect(out).toMatch(/^Migration blockers:$/m);
  expect(out).toMatch(/^kv: a: 1 key; .*: keep Consul running and/m);
  expect(err).toContain('3 findings. Only check types were inspected');
  expect(err).toMatch(/read on key_prefix "", session_prefix "" and query_prefix ""/);
  expect(consul.requests.filter((one) => !one.startsWith('GET'))).toEqual([]);
  expect((await site.client.listInstances({})).instances).toHaveLength(1);
});

test('--remove deletes only the records of the stopped mirror, on both sides', async () => {
  using consul = await ConsulStandIn.start();
  await using site = await startSite();
  consul.put(agentEntry('web-1'), { ...agentEntry('db-1'), Node: 'rollcall-1' });
  await site.put(record('p'));
  const line = `mirror consul ${consul.url.replace('http://', '')}/`;
  const context = new FakeContext();
  Object.assign(context, { runtime: systemRuntime, randomHex: () => randomUUID() });
  const running = run(`${line} --both-ways --endpoints ${site.address}`, context);
  try {
    await until('the sync', async () => (await site.mirror())?.state === 'synced');
    await until('the export', () => consul.entries.length === 3);
    expect((await runAt(site.address, 'mirrors')).out).toMatch(
      /^consul +synced +2 +0 .* consul http:/m,
    );
    expect((await runAt(site.address, `${line} --remove`)).err).toContain('is active');
  } finally {
    context.interrupt();
  }
  expect(await running).toMatchObject({
    exitCode: 0,
    out: expect.stringContaining('stopped; mirrored instances remain until you run --remove'),
    err: '',
  });
  expect((await runAt(site.address, 'status')).err).toMatch(
    /Restart rollcall mirror consul, or .* --remove$/m,
  );
  consul.access = 'none';
  for (const flag of [' --remove', ' --dry-run', '']) {
    expect(await runAt(site.address, line + flag)).toMatchObject({
      exitCode: 1,
      err: expect.stringContaining('Consul returned no nodes: set CONSUL_HTTP_TOKEN'),
    });
  }
  consul.access = 'write';
  const counts = '2 records from Rollcall and 1 node from Consul';
  expect((await runAt(site.address, `${line} --remove --dry-run`)).out).toBe(
    `would remove ${counts}`,
  );
  expect((await runAt(site.address, `${line} --remove`)).out).toBe(`removed ${counts}`);
  expect(consul.summary).toBe('db-1@rollcall-1 passing, web-1@node-a passing');
  expect((await site.client.listInstances({})).instances).toMatchObject([
    { instance_id: 'p' },
    ...['node-a', 'rollcall-1', 'server'].map((node) => ({
      instance_id: `rollcall-consul-node:${node}`,
    })),
  ]);
});

test("Rollcall's own Consul listener is rejected as the source", async () => {
  await using api = await startWriteFixture();
  for (const flag of [' --dry-run', ' --remove', '']) {
    expect(await runAt(api.env.address, `mirror consul ${api.url}${flag}`)).toMatchObject({
      exitCode: 1,
      err: expect.stringContaining('is a Rollcall node, not Consul'),
    });
  }
});

test('the dry run finds what the cluster would reject, and what becomes of each node', async () => {
  using consul = await ConsulStandIn.start();
  await using api = await startWriteFixture();
  consul.agents = ['node-a', 'twin-1', 'twin-2'];
  consul.queries = [{ Name: 'q' }];
  consul.put(
    agentEntry('tags-1', 'passing', { Tags: Array.from({ length: 5000 }, (_, n) => `t${n}`) }),
    agentEntry('shop-1', 'passing', { Address: 'https://shop.example.test/' }),
    agentEntry('db-1', 'passing', { Address: 'db.example.test' }),
    ...['twin-1', 'twin-2'].map((Node) => ({ ...agentEntry('web-1'), Node, Address: '127.0.0.3' })),
  );
  const { revision } = api.env.node.registry;
  const { out } = await runAt(api.env.address, `mirror consul ${consul.url} --dry-run`);
  expect(out).not.toMatch(/^add .*(?:tags|shop)-1/m);
  for (const line of [
    /^rejected: tags-1:node-a: not copied: tags/m,
    /^rejected: shop-1:node-a: not copied: host/m,
    /^host-name: db at db.example.test: .*--consul-recursors/m,
    /^node: twin-1: .*shares its address/m,
    /^add +node-a +127.0.0.9$/m,
    /^add +server +-$/m,
    /^prepared-queries: .*empty after --remove/m,
  ])
    expect(out).toMatch(line);
  expect(api.env.node.registry.revision).toBe(revision);
});
