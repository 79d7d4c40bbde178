// Connection targets, proxies and refused streams, over real sockets.
import { once } from 'node:events';
import { constants, createServer } from 'node:http2';
import { expect, test } from 'vitest';
import { clientFor } from '../../support/client-for.ts';
import { ScriptedRegistry } from '../../support/scripted-registry.ts';
import { startSocketRelay } from '../../support/socket-relay.ts';
import { useWebProxy } from '../../support/web-proxy.ts';

test('proxy environment variables are ignored by default', async () => {
  await using proxy = await useWebProxy();
  await using registry = await ScriptedRegistry.start(() => ({ kind: 'ok', message: {} }));
  using client = clientFor([registry.endpoint], { timeoutMs: 3000 });
  await client.listServices({});
  await client.status(registry.endpoint, 3000);
  expect(registry.calls.map(({ method }) => method)).toEqual(['ListServices', 'Status']);
  expect(proxy.connections()).toBe(0);
});

test('a proxy is used if requested', async () => {
  await using proxy = await useWebProxy();
  await using registry = await ScriptedRegistry.start(() => ({ kind: 'ok', message: {} }));
  using client = clientFor([registry.endpoint], { useProxy: true });
  await expect(client.status(registry.endpoint, 3000)).rejects.toThrow();
  expect(proxy.connections()).toBeGreaterThan(0);
  expect(registry.calls).toEqual([]);
});

test.for(['dns', 'unix', 'ipv4', 'ipv6', 'n1', '127.0.0.1'])(
  'a host called %s is a host, not a scheme',
  (host) => {
    // Nothing is called, so nothing is resolved or dialled.
    using client = clientFor([`${host}:7400`]);
    for (const stub of [client.stub(`${host}:7400`), client.clusterStub(`${host}:7400`)]) {
      expect(stub.getChannel().getTarget()).toBe(`dns:${host}:7400`);
    }
  },
);

test('a refused stream counts as not applied', async () => {
  const server = createServer();
  server.on('stream', (stream) => {
    stream.on('error', () => undefined).close(constants.NGHTTP2_REFUSED_STREAM);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const bound = server.address();
  const endpoint = `127.0.0.1:${typeof bound === 'object' && bound !== null ? bound.port : 0}`;
  const client = clientFor([endpoint]);
  try {
    await expect(client.status(endpoint, 3000)).rejects.toMatchObject({ fate: 'retry' });
  } finally {
    client.close();
    server.close();
  }
});

test("each client has one connection to a node, so another client's watches do not count", async () => {
  await using node = await ScriptedRegistry.start(() => ({ kind: 'ok', message: {} }));
  await using relay = await startSocketRelay(node.endpoint);
  using first = clientFor([relay.address]);
  using second = clientFor([relay.address]);
  for (const client of [first, second]) {
    await client.listServices({});
    await client.status(relay.address, client.timeoutMs);
  }
  expect(relay.accepted()).toBe(2);
});
