// A host name is bound on all of its addresses, or on none if one is in use.
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { expect, test } from 'vitest';
import { type HostListener, listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { hasLoopbackRange } from '../../../support/loopback-range.ts';
import { interfaceAddresses } from '../../../../src/integrations/dns/local-addresses.ts';

// 192.0.2.0/24 is reserved for documentation.
const [FIRST, SECOND, NOWHERE] = ['127.0.0.1', hasLoopbackRange ? '127.0.0.2' : '::1', '192.0.2.1'];
const hasSecond = hasLoopbackRange || interfaceAddresses().includes(SECOND);

const listen = (port: number, ...addresses: readonly string[]): Promise<HostListener> =>
  listenAtHost(
    { host: 'here', port },
    () => createServer((socket) => socket.end('here')),
    async () => addresses.map((address) => ({ address })),
  );

async function greetingAt(host: string, port: number): Promise<string> {
  const socket = connect({ host, port });
  const [data] = await once(socket, 'data');
  return String(data);
}

test('listens on every address of a name, also with an ephemeral port', async ({ skip }) => {
  skip(!hasSecond, 'this host has only one loopback address');
  const listener = await listen(0, FIRST, NOWHERE, SECOND, SECOND);
  expect(await greetingAt(FIRST, listener.port)).toBe('here');
  expect(await greetingAt(SECOND, listener.port)).toBe('here');
  await listener.close();
  await expect(greetingAt(SECOND, listener.port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});

test('fails if one address is in use, and releases the others', async ({ skip }) => {
  skip(!hasSecond, 'this host has only one loopback address');
  const [port = 0] = await freePorts(1);
  const other = createServer();
  await once(other.listen(port, SECOND), 'listening');
  await expect(listen(port, FIRST, SECOND)).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await (await listen(port, FIRST)).close();
  other.close();
});

test('picks another ephemeral port if the first is in use on a later address', async ({ skip }) => {
  skip(!hasSecond, 'this host has only one loopback address');
  const servers: Server[] = [];
  const other = createServer().on('error', () => undefined);
  let taken = 0;
  const create = (): Server => {
    const [first, second] = servers;
    if (first !== undefined && second === undefined) {
      taken = (first.address() as AddressInfo).port;
      other.listen(taken, SECOND);
    }
    const server = createServer((socket) => socket.end('here'));
    servers.push(server);
    return server;
  };
  const resolve = async () => [{ address: FIRST }, { address: SECOND }];
  const listener = await listenAtHost({ host: 'here', port: 0 }, create, resolve);
  expect(listener.port).not.toBe(taken);
  expect(await greetingAt(SECOND, listener.port)).toBe('here');
  await listener.close();
  other.close();
});

test('fails if no address of the name is local', async () => {
  await expect(listen(0, NOWHERE)).rejects.toMatchObject({ code: 'EADDRNOTAVAIL' });
});
