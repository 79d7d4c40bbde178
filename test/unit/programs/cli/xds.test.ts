// `rollcall xds bootstrap`. The xds-clients suite gives its output to real clients.
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';

const TOKEN = `rct_${'a'.repeat(43)}`;

test('a gRPC bootstrap names all endpoints, and warns that a running client stays', async () => {
  const several = await run('xds bootstrap --endpoints a:1,b:1 --node-id checkout-1');
  const server = { channel_creds: [{ type: 'insecure' }], server_features: ['xds_v3'] };
  expect(JSON.parse(several.out)).toEqual({
    xds_servers: [
      { server_uri: 'a:1', ...server },
      { server_uri: 'b:1', ...server },
    ],
    node: { id: 'checkout-1', locality: {} },
  });
  expect(several.err).toContain('no updates while a:1 is down');
  expect((await run('xds bootstrap --endpoints a:1')).err).toBe('');
  const balanced = await run('xds bootstrap --endpoints a:1,b:1 --server-uri 127.0.0.1:7404');
  expect([JSON.parse(balanced.out).xds_servers.length, balanced.err]).toEqual([1, '']);
});

test('the load balancer listens on loopback, and probes every node', async () => {
  const { out } = await run('xds bootstrap --haproxy --endpoints a:1,[fd00::2]:1 --probe-port 9');
  expect(out).toContain('bind 127.0.0.1:7404');
  expect(out).toContain('node1 a:1 check port 9\n  server node2 [fd00::2]:1 check port 9');
});

test('the token goes into the metadata for gRPC, and into a header for Envoy', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'rollcall-xds-'));
  const file = join(directory.path, 'client.token');
  writeFileSync(file, TOKEN, { mode: 0o600 });
  const bootstrap = async (flags: string): Promise<unknown> => {
    const context = new FakeContext();
    context.environment['ROLLCALL_TOKEN'] = `rct_${'b'.repeat(43)}`;
    return JSON.parse((await run(`xds bootstrap --token-file ${file} ${flags}`, context)).out);
  };
  expect(await bootstrap('')).toHaveProperty(['node', 'metadata', 'rollcall.token'], TOKEN);
  expect(await bootstrap('--envoy')).toHaveProperty(
    'dynamic_resources.ads_config.grpc_services.0.initial_metadata',
    [{ key: 'authorization', value: `Bearer ${TOKEN}` }],
  );
});

test.for(['ROLLCALL_TOKEN', 'ROLLCALL_TOKEN_FILE'])('%s is never copied', async (variable) => {
  const runWith = (flags: string) => {
    const context = new FakeContext();
    context.environment[variable] = TOKEN;
    return run(`xds bootstrap ${flags}`, context);
  };
  for (const flags of ['', '--envoy']) {
    const { exitCode, out, err } = await runWith(flags);
    expect([exitCode, out, err]).toEqual([2, '', expect.stringContaining('token create')]);
    expect(err).not.toContain(TOKEN);
  }
  expect((await runWith('--haproxy')).exitCode).toBe(0);
});

test('Envoy gets its routes and their clusters from the nodes, with the call policy', async () => {
  const line = 'xds bootstrap --envoy --route 80=web --node-id a';
  const { out } = await run(line);
  expect(JSON.parse(out)).toMatchObject({
    node: { metadata: { 'rollcall.clusters': 'web' } },
    dynamic_resources: { cds_config: { ads: {} } },
    static_resources: { clusters: [{ name: 'rollcall_ads' }] },
  });
  expect(out).toContain('"route_config_name": "web"');
  expect(await run(`${line} --call-policy`)).toEqual({
    exitCode: 0,
    out,
    err: expect.stringContaining('no longer needed'),
  });
});

test.for([
  ['--route 80=web', 'requires --envoy'],
  ['--envoy --route web', 'PORT=SERVICE'],
  ['--envoy --route 80=my_web', 'PORT=SERVICE'],
  ['--envoy --route example.org:80=web', 'IP:PORT=SERVICE'],
  ['--envoy --route 80=a --route localhost:80=b', 'Another --route'],
  ['--server-uri 10.0.0.1:1,10.0.0.2:1', 'ipv4:'],
  ['--probe-port 9', 'requires --haproxy'],
  ['--haproxy --server-uri dns:///a:1', 'IP:PORT'],
  ['--namespace shop', 'SERVICE.NAMESPACE'],
  ['--tls-ca /nonexistent/ca.crt', '--tls-ca'],
] as const)('%s is rejected', async ([flags, message]) => {
  expect(await run(`xds bootstrap ${flags}`)).toMatchObject({
    exitCode: 2,
    out: '',
    err: expect.stringContaining(message),
  });
});
