// Instances that close idle connections without announcing it, as gunicorn and nginx do.
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { fixed, type Rollcall } from '../../../../src/client/sdk.ts';
import { serve } from './http-instances.ts';

const viaFetch = async (client: Rollcall): Promise<string> =>
  (await client.service('shop').fetch('/')).text();
const viaAgent = async (client: Rollcall): Promise<string> => {
  const request = get('http://shop/', { agent: client.httpAgent() });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return text(response);
};

test.concurrent.for([
  ['fetch', viaFetch],
  ['the agent', viaAgent],
] as const)('%s closes an idle connection before the instance does', async ([, send]) => {
  await using instance = await serve((_request, response) => response.end('ok'));
  instance.server.keepAliveTimeout = 0;
  const accepted = once(instance.server, 'connection');
  await using client = fixed({ shop: [instance.address] });
  expect(await send(client)).toBe('ok');
  const [socket] = (await accepted) as [Socket];
  // Timers fire in order, so this holds on a busy host too: the client's is due first.
  const instanceTimeout = once(AbortSignal.timeout(2000), 'abort').then(async () => {
    for (let tick = 0; tick < 10; tick++) await setImmediate();
    return 'instance';
  });
  const closed = once(socket, 'close').then(() => 'client');
  expect(await Promise.race([closed, instanceTimeout])).toBe('client');
});

test.concurrent('the idle timeout does not apply during a slow request of the application', async () => {
  await using instance = await serve((request, response) => {
    if (request.url === '/') response.end('ok');
    else AbortSignal.timeout(1500).addEventListener('abort', () => response.end('slow'));
  });
  instance.server.keepAliveTimeout = 0;
  await using client = fixed({ shop: [instance.address] });
  await viaFetch(client);
  await setImmediate();
  expect(await (await fetch(`http://${instance.address}/slow`)).text()).toBe('slow');
});
