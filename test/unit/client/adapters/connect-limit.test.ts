// A slow connection attempt leaves time for another instance, and limits nothing else.
import { once } from 'node:events';
import { request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { Agent } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import { responseTo } from '../../../support/http-response.ts';
import { silentPort } from '../../../support/silent-port.ts';
import { type HttpInstance, serve } from './http-instances.ts';

const IN_TURN = { policy: 'round-robin' } as const;
const echo = (): Promise<HttpInstance> => serve((body, response) => void body.pipe(response));
const post = (): RequestInit => ({
  method: 'POST',
  body: new Blob(['x']).stream(),
  duplex: 'half',
});

test('a streamed POST moves away from a host that drops packets', async () => {
  await using live = await echo();
  await using lost = await silentPort();
  await using client = fixed({ a: [lost.address, live.address], b: [lost.address, live.address] });
  const agent = client.httpAgent(IN_TURN);
  // Below undici's own connect timeout.
  const signal = AbortSignal.timeout(9500);
  const calls = [1, 2].flatMap(() => [
    client
      .service('a', IN_TURN)
      .fetch('/', { ...post(), signal })
      .then((one) => one.text()),
    responseTo(request('http://b/', { method: 'POST', agent, signal }).end('x')).then(text),
  ]);
  expect(await Promise.all(calls)).toEqual(['x', 'x', 'x', 'x']);
  expect(live.seen).toHaveLength(4);
});

test('an abandoned request is not sent when its connection opens after all', async () => {
  await using one = await echo();
  await using other = await echo();
  await using client = fixed({ pay: [one.address, other.address] });
  let openFirst: (() => Socket) | undefined;
  const dispatcher = new Agent({
    connect({ port }, callback) {
      const open = (): Socket => {
        const socket: Socket = connect(Number(port), '127.0.0.1', () => callback(null, socket));
        return socket;
      };
      if (openFirst === undefined) openFirst = open;
      else open();
    },
  });
  onTestFinished(() => dispatcher.destroy());
  const init = { ...post(), dispatcher: dispatcher as never };
  expect(await (await client.service('pay').fetch('/', init)).text()).toBe('x');
  const late = openFirst?.();
  await new Promise((resolve) => late?.once('close', resolve));
  expect([late?.bytesWritten, ...one.seen, ...other.seen]).toEqual([0, 'POST /']);
});

test('the last instance gets all the remaining time', async () => {
  await using lost = await silentPort();
  await using client = fixed({ pay: [lost.address] });
  const options = { timeoutMs: 100 };
  const expected = { name: 'TimeoutError' };
  await expect(client.service('pay', options).fetch('/')).rejects.toMatchObject(expected);
  const call = request('http://pay/', { agent: client.httpAgent(options) }).end();
  await expect(responseTo(call)).rejects.toMatchObject(expected);
});

test.for(['request', 'agent'] as const)(
  'destroying the %s ends a connection attempt',
  async (what) => {
    await using one = await silentPort();
    await using other = await silentPort();
    await using client = fixed({ pay: [one.address, other.address] });
    const agent = client.httpAgent();
    const call = request('http://pay/', { agent }).end();
    setImmediate(() => (what === 'agent' ? agent : call).destroy());
    expect(await once(call, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
  },
);

test("the application's own timeout keeps its error, and ejects an instance if it repeats", async () => {
  await using one = await silentPort();
  await using other = await silentPort();
  await using client = fixed({ pay: [one.address, other.address] });
  const agent = client.httpAgent(IN_TURN);
  for (let sent = 0; sent < 12; sent++) {
    const call = request('http://pay/', { agent }).end();
    setImmediate(() => call.destroy(new Error('too slow')));
    await expect(responseTo(call)).rejects.toThrow('too slow');
  }
  expect(client.service('pay', IN_TURN).explain()).toContain('1 open breaker');
});

test('a connecting socket reports its lookup, as for any host name', async () => {
  await using lost = await silentPort();
  await using client = fixed({ pay: [lost.address] });
  const call = request('http://pay/', { agent: client.httpAgent() }).on('error', () => undefined);
  const lookup = await new Promise((resolve) =>
    call.once('socket', (socket) => resolve(once(socket, 'lookup'))),
  );
  call.destroy();
  expect(lookup).toEqual([null, '127.0.0.1', 4, 'pay']);
});
