// `payment.fetch` against real servers: routing, retries and errors.
import { describe, expect, test } from 'vitest';
import { fixed, NoInstanceError } from '../../../../src/client/sdk.ts';
import { named, deadPort, serve } from './http-instances.ts';

const MANY = 20;

describe('Service.fetch', () => {
  test('sends requests to instances with the service name as host', async () => {
    await using one = await serve((request, response) => response.end(request.headers.host));
    await using client = fixed({ payment: [one.address] });
    const response = await client.service('payment').fetch('/charge?x=1');
    expect(await response.text()).toBe('payment');
    expect(response.url).toBe('http://payment/charge?x=1');
    expect(one.seen).toEqual(['GET /charge?x=1']);
  });

  test('uses round robin if configured', async () => {
    await using one = await named('one');
    await using other = await named('other');
    await using client = fixed({ payment: [one.address, other.address] });
    const payment = client.service('payment', { policy: 'round-robin' });
    for (let call = 0; call < MANY; call += 1) await (await payment.fetch('/')).text();
    expect([one.seen.length, other.seen.length]).toEqual([MANY / 2, MANY / 2]);
  });

  test('retries any request when an instance refuses connections', async () => {
    await using one = await named('one');
    await using client = fixed({ payment: [one.address, await deadPort()] });
    const payment = client.service('payment');
    for (let call = 0; call < MANY; call += 1) {
      const body = new Blob([`order ${call}`]).stream();
      const response = await payment.fetch('/', { method: 'POST', body, duplex: 'half' });
      expect(await response.text()).toBe('one');
    }
    expect(payment.explain()).toBe('2 registered: 1 open breaker in this client');
  });

  test('retries many refused requests at once, as after a busy instance crashes', async () => {
    await using one = await named('one');
    await using client = fixed({ payment: [one.address, await deadPort()] });
    const payment = client.service('payment', { policy: 'round-robin' });
    const calls = Array.from({ length: 10 * MANY }, async () => (await payment.fetch('/')).text());
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['one']));
  });

  test.for([
    { method: 'GET', answers: 'one' },
    { method: 'PUT', body: 'x', answers: 'one' },
    { method: 'POST', body: 'x', headers: { 'idempotency-key': 'k' }, answers: 'one' },
    { method: 'POST', body: 'x', answers: undefined },
    { method: 'PUT', body: new Blob(['x']).stream(), duplex: 'half' as const, answers: undefined },
  ])('retries an interrupted request only if that is safe: %o', async ({ answers, ...init }) => {
    await using one = await named('one');
    await using resetting = await serve((request) => request.socket.destroy());
    await using client = fixed({ payment: [resetting.address] });
    await using both = fixed({ payment: [resetting.address, one.address] });
    const payment = both.service('payment', { policy: 'round-robin' });
    const sent = payment.fetch('/', init).then((response) => response.text());
    const again = payment.fetch('/', { method: 'GET' }).then((response) => response.text());
    if (answers === undefined) {
      // Exactly one of the two instances received it.
      await sent.catch(() => undefined);
      expect(
        [...resetting.seen, ...one.seen].filter((line) => !line.startsWith('GET')),
      ).toHaveLength(1);
    } else expect(await sent).toBe(answers);
    expect(await again).toBe('one');
    await expect(client.service('payment').fetch('/')).rejects.toThrow('fetch failed');
  });

  test('retries on another instance when one is shutting down', async () => {
    await using one = await named('one');
    await using closing = await serve((_request, response) =>
      response.writeHead(503).end('closing'),
    );
    await using client = fixed({ payment: [one.address, closing.address] });
    const payment = client.service('payment', { policy: 'round-robin' });
    for (let call = 0; call < MANY; call += 1) {
      expect(await (await payment.fetch('/')).text()).toBe('one');
    }
    // Three consecutive failures eject it.
    expect(closing.seen.length).toBe(3);
  });

  test('returns the last response if all are shutting down, and does not retry a POST', async () => {
    await using closing = await serve((_request, response) =>
      response.writeHead(503).end('closing'),
    );
    await using client = fixed({ payment: [closing.address] });
    const payment = client.service('payment');
    const response = await payment.fetch('/', { method: 'POST', body: 'x' });
    expect([response.status, await response.text()]).toEqual([503, 'closing']);
    expect(closing.seen).toHaveLength(1);
  });

  test('explains why no instance is available', async () => {
    await using client = fixed({ payment: [] });
    const failed = client.service('payment').fetch('/');
    await expect(failed).rejects.toThrow(NoInstanceError);
    await expect(failed).rejects.toMatchObject({
      code: 'ROLLCALL_NO_INSTANCE',
      message: 'no instance of payment: 0 instances registered as payment in namespace default',
    });
  });

  test('honours the abort signal without penalizing the instance', async () => {
    await using silent = await serve(() => undefined);
    await using client = fixed({ payment: [silent.address] });
    const payment = client.service('payment');
    const stop = new AbortController();
    silent.server.once('request', () => stop.abort(new Error('changed my mind')));
    await expect(payment.fetch('/', { signal: stop.signal })).rejects.toThrow('changed my mind');
    expect(silent.seen).toHaveLength(1);
  });

  test('accepts the URLs and requests of generated clients, and rejects others', async () => {
    await using one = await named('one');
    await using client = fixed({ payment: [one.address] });
    const { fetch: detached } = client.service('payment');
    expect(await (await detached(new Request('http://payment/a'))).text()).toBe('one');
    expect(await (await detached(new URL('http://payment/b'))).text()).toBe('one');
    await expect(detached('http://orders/')).rejects.toThrow(
      'http://orders is not this service: use a relative path, or http://payment/…',
    );
  });

  test('follows an external redirect like the built-in fetch', async () => {
    await using other = await named('other');
    await using one = await serve((_request, response) =>
      response.writeHead(302, { location: `http://${other.address}/there` }).end(),
    );
    await using client = fixed({ payment: [one.address] });
    expect(await (await client.service('payment').fetch('/')).text()).toBe('other');
    expect(other.seen).toEqual(['GET /there']);
  });
});
