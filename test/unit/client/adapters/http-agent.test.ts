// The node:http agent, as used by axios, got and others.
import { once } from 'node:events';
import { get, type IncomingMessage, request, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import type { ServiceAgent } from '../../../../src/client/adapters/http-agent.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { responseTo } from '../../../support/http-response.ts';
import { named, deadPort, serve } from './http-instances.ts';

const fetchText = async (
  url: string,
  agent: ServiceAgent,
  options: RequestOptions = {},
): Promise<string> => text(await responseTo(get(url, { ...options, agent })));

describe('the agent', () => {
  test('resolves service names to instances, and reuses connections', async () => {
    const ports = new Set<number | undefined>();
    await using one = await serve((req, response) => {
      ports.add(req.socket.remotePort);
      response.end(req.headers.host);
    });
    await using client = fixed({ payment: [one.address] });
    const agent = client.httpAgent();
    expect(await fetchText('http://payment/a', agent)).toBe('payment');
    expect(await fetchText('http://payment/b', agent)).toBe('payment');
    expect(ports.size).toBe(1);
    agent.destroy();
  });

  test("rejects a port in the URL unless it is the instance's", async () => {
    await using one = await named('one');
    await using client = fixed({ payment: [one.address] });
    const agent = client.httpAgent();
    expect(await fetchText(`http://payment:${one.address.split(':')[1]}/`, agent)).toBe('one');
    await expect(fetchText('http://payment:9/admin', agent)).rejects.toThrow('payment:9 is not');
    agent.destroy();
  });

  test('does not resolve other hosts', async () => {
    await using one = await named('one');
    await using client = fixed({});
    const agent = client.httpAgent();
    expect(await fetchText(`http://${one.address}/`, agent)).toBe('one');
    agent.destroy();
  });

  test('retries a refused connection, and reports the error of the last instance', async () => {
    await using one = await named('one');
    await using client = fixed({
      payment: [one.address, await deadPort()],
      dead: [await deadPort(), await deadPort()],
      empty: [],
    });
    const agent = client.httpAgent({ policy: 'round-robin' });
    const results = [];
    for (let call = 0; call < 6; call += 1) {
      results.push(await fetchText('http://payment/', agent).catch((error) => error.code));
    }
    expect(results).toEqual(Array(6).fill('one'));
    await expect(fetchText('http://dead/', agent)).rejects.toThrow('ECONNREFUSED');
    await expect(fetchText('http://empty/', agent)).rejects.toThrow('no instance of empty');
    agent.destroy();
  });

  test('discards a response that has no listener', async () => {
    const sockets = new Set<number | undefined>();
    await using one = await serve((req, response) => {
      sockets.add(req.socket.remotePort);
      response.end('x'.repeat(1_000_000));
    });
    await using client = fixed({ payment: [one.address] });
    const agent = client.httpAgent();
    for (let call = 0; call < 2; call += 1) {
      const req = request('http://payment/', { agent });
      req.end();
      await once(req, 'close');
    }
    expect(sockets.size).toBe(1);
    agent.destroy();
  });

  test('ejects an instance that times out or truncates responses', async () => {
    await using one = await named('one');
    await using other = await named('other');
    await using hanging = await serve(() => undefined);
    await using truncating = await serve((_request, response) => {
      response.writeHead(200, { 'content-length': 10 });
      response.write('half', () => response.destroy());
    });
    for (const { address } of [hanging, truncating]) {
      await using client = fixed({ payment: [one.address, other.address, address] });
      const agent = client.httpAgent({ policy: 'round-robin' });
      for (let call = 0; call < 40; call += 1) {
        const signal = AbortSignal.timeout(100);
        await fetchText('http://payment/', agent, { signal }).catch(() => undefined);
      }
      expect(client.service('payment', { policy: 'round-robin' }).explain()).toBe(
        '3 registered: 1 open breaker in this client',
      );
      agent.destroy();
    }
  });

  test('does not penalize an instance for responses that the application discards', async () => {
    await using long = await serve((_request, response) => response.write('x'));
    await using other = await serve((_request, response) => response.write('x'));
    await using client = fixed({ payment: [long.address, other.address] });
    const agent = client.httpAgent();
    for (let call = 0; call < 20; call += 1) {
      const req = get('http://payment/', { agent }).on('error', () => undefined);
      const [response] = (await once(req, 'response')) as [IncomingMessage];
      response.on('error', () => undefined);
      response.destroy();
      await once(req, 'close');
    }
    expect(client.service('payment').explain()).toBe('2 registered');
    agent.destroy();
  });

  test('ends a request at once if it is destroyed before the first registry response', async () => {
    const registry = testRegistry();
    registry.goAway();
    await using client = registry.client();
    const agent = client.httpAgent();
    const stop = new AbortController();
    const req = fetchText('http://payment/', agent, { signal: stop.signal });
    setImmediate(() => stop.abort());
    await expect(req).rejects.toThrow('aborted');
    agent.destroy();
  });

  test('a finished request leaks nothing', async () => {
    await using silent = await serve(() => undefined);
    await using client = fixed({ payment: [silent.address] });
    const agent = client.httpAgent({ policy: 'least-connections' });
    const req = request('http://payment/', { agent });
    const ended = new Promise((resolve) => req.once('error', resolve));
    silent.server.once('request', () => req.destroy());
    req.end();
    expect(await ended).toMatchObject({ code: 'ECONNRESET' });
    expect(client.service('payment', { policy: 'least-connections' }).explain()).toBe(
      '1 registered',
    );
    agent.destroy();
  });
});
