// `fetch` through undici's dispatchers, of which the SDK may use only the public members.
import { type Dispatcher, EnvHttpProxyAgent } from 'undici';
import { expect, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import { serve } from './http-instances.ts';

const publicPart = (agent: Dispatcher): never =>
  Object.freeze({ constructor: agent.constructor, dispatch: agent.dispatch.bind(agent) }) as never;

test.for([
  ['shop', 'instance'],
  ['other, shop:80', 'instance'],
  ['127.0.0.1', 'instance'],
  ['*', 'instance'],
  ['shop:81', 'proxy'],
  ['', 'proxy'],
] as const)('with no_proxy %j, a request goes to the %s', async ([noProxy, expected]) => {
  await using instance = await serve((_request, response) => response.end('instance'));
  await using proxy = await serve((_request, response) => response.end('proxy'));
  proxy.server.on('connect', (_request, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    proxy.server.emit('connection', socket);
  });
  const agent = new EnvHttpProxyAgent({ httpProxy: `http://${proxy.address}`, noProxy });
  await using client = fixed({ shop: [instance.address] });
  try {
    const response = await client.service('shop').fetch('/', { dispatcher: publicPart(agent) });
    expect(await response.text()).toBe(expected);
  } finally {
    await agent.destroy();
  }
});

test("a request that is exempt by name keeps the agent's options, and reaches each instance", async () => {
  await using small = await serve((_request, response) => response.end('1'));
  await using large = await serve((_request, response) => response.end('1234'));
  await using proxy = await serve((_request, response) => response.end());
  const httpProxy = `http://${proxy.address}`;
  const agent = new EnvHttpProxyAgent({ httpProxy, noProxy: 'shop', maxResponseSize: 2 });
  const get = async (address: string): Promise<string> => {
    await using client = fixed({ shop: [address] });
    return await (
      await client.service('shop').fetch('/', { dispatcher: publicPart(agent) })
    ).text();
  };
  try {
    expect(await get(small.address)).toBe('1');
    const cause = { code: 'UND_ERR_RES_EXCEEDED_MAX_SIZE' };
    await expect(get(large.address)).rejects.toMatchObject({ cause });
  } finally {
    await agent.destroy();
  }
});
