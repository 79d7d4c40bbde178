// `rollcall xds bootstrap`. The xds-clients suite gives its output to real clients.
import { expect, test } from 'vitest';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';

const TOKEN = `rct_${'a'.repeat(43)}`;

test('a gRPC bootstrap names one server, and warns if that loses failover', async () => {
  const several = await run('xds bootstrap --endpoints a:1,b:1 --node-id checkout-1');
  expect(JSON.parse(several.out)).toEqual({
    xds_servers: [
      { server_uri: 'a:1', channel_creds: [{ type: 'insecure' }], server_features: ['xds_v3'] },
    ],
    node: { id: 'checkout-1', locality: {} },
  });
  expect(several.err).toContain('names only a:1');
  expect((await run('xds bootstrap --endpoints a:1')).err).toBe('');
});

test('the token goes into the metadata for gRPC, and into a header for Envoy', async () => {
  const bootstrap = async (flags: string): Promise<unknown> => {
    const context = new FakeContext();
    context.environment['ROLLCALL_TOKEN'] = TOKEN;
    return JSON.parse((await run(`xds bootstrap ${flags}`, context)).out);
  };
  expect(await bootstrap('')).toHaveProperty(['node', 'metadata', 'rollcall.token'], TOKEN);
  expect(await bootstrap('--envoy')).toHaveProperty(
    'dynamic_resources.ads_config.grpc_services.0.initial_metadata',
    [{ key: 'authorization', value: `Bearer ${TOKEN}` }],
  );
});

test.for([
  ['--route 80=web', 'requires --envoy'],
  ['--envoy --route web', 'PORT=SERVICE'],
  ['--envoy --route 80=my_web', 'PORT=SERVICE'],
  ['--envoy --route example.org:80=web', 'IP:PORT=SERVICE'],
  ['--envoy --route 80=a --route localhost:80=b', 'Another --route'],
  ['--server-uri 10.0.0.1:1,10.0.0.2:1', 'ipv4:'],
  ['--namespace shop', 'SERVICE.NAMESPACE'],
  ['--tls-ca /nonexistent/ca.crt', '--tls-ca'],
] as const)('%s is rejected', async ([flags, message]) => {
  expect(await run(`xds bootstrap ${flags}`)).toMatchObject({
    exitCode: 2,
    out: '',
    err: expect.stringContaining(message),
  });
});
