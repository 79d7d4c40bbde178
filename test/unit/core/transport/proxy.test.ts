// Peer connections ignore HTTP proxy environment variables.
import { expect, test } from 'vitest';
import { useWebProxy } from '../../../support/web-proxy.ts';
import { startEndpoint } from './transport-endpoint.ts';

test('a peer is dialed directly even if the environment sets an HTTP proxy', async () => {
  await using proxy = await useWebProxy();
  await using n1 = await startEndpoint('n1');
  await using n2 = await startEndpoint('n2');
  await n1.connect('n2', n2.transport.address);
  expect(proxy.connections()).toBe(0);
});
