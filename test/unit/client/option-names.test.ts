// Misspelled options in untyped code.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { rollcall, type Rollcall } from '../../../src/client/sdk.ts';
import { testRegistry } from '../../../src/client/testing/test-registry.ts';

const server = { port: 8080, close: () => undefined };

test.for<readonly [what: string, options: object, problem: string]>([
  ['a client', { endpoint: '127.0.0.1:1' }, 'endpoint: unknown option: did you mean endpoints?'],
  ['a client', { tls: { certs: 'me.crt' } }, 'certs: unknown option: did you mean cert?'],
  ['a client', { tls: true }, 'tls: must be an object: { ca, cert, key }'],
  ['a client', { token: 7 }, 'token: must be a file path or the content of the file'],
  ['a registration', { metdata: { a: 'b' } }, 'metdata: unknown option: did you mean metadata?'],
  ['a service', { polcy: 'random' }, 'polcy: unknown option: did you mean policy?'],
])('%s is rejected with %j', async ([what, options, problem]) => {
  const client = testRegistry().client();
  const begin = async (): Promise<unknown> => {
    if (what === 'a client') return rollcall(options);
    if (what === 'a service') return client.service('payment', options);
    return client.register('payment', server, { signals: false, ...options });
  };
  await expect(begin()).rejects.toThrow(new TypeError(problem));
});

test.for<readonly [option: string, use: (client: Rollcall, options: object) => unknown]>([
  ['retries', (client, options) => client.service('payment', options)],
  ['pool', (client, options) => client.httpAgent({ maxSockets: 1, ...options })],
  ['balancer', (client, options) => client.grpc(options)],
  ['timeoutMs', (client, options) => client.service('payment').ready({ min: 0, ...options })],
  [
    'drainTimeout',
    (client, options) =>
      client.register('a', server, { signals: false, host: '10.0.0.1', ...options }),
  ],
])('the unknown option %s causes one warning', async ([option, use]) => {
  const warnings: string[] = [];
  const collect = ({ message }: Error): void => void warnings.push(message);
  process.on('warning', collect);
  try {
    await using client = testRegistry().client();
    await use(client, { [option]: 3 });
    await use(client, { [option]: 3 });
    await setImmediate();
  } finally {
    process.off('warning', collect);
  }
  expect(warnings.filter((message) => message.includes('unknown option'))).toEqual([
    expect.stringContaining(`unknown option "${option}" is ignored`),
  ]);
});
