// The in-memory registry, whose manual clock covers expiry and long outages.
import { createServer } from 'node:http';
import { describe, expect, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';

const at = (port: number) => ({ host: '10.0.0.1', port });

describe('a service that loses its instances', () => {
  test('is empty once they have expired', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    registry.put('pay', { ...at(1), ttlMs: 30_000 });
    const pay = client.service('pay');
    await pay.ready();
    await registry.advance(31_000);
    expect(registry.instances).toEqual([]);
    expect(pay.instances).toEqual([]);
  });

  test('is empty while their checks fail', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    const id = registry.put('pay', { ...at(1), check: '/healthz' });
    const pay = client.service('pay');
    await pay.ready();
    registry.fail(id);
    await registry.advance(0);
    expect(pay.instances).toEqual([]);
    expect(pay.explain()).toBe('1 registered: 1 failing /healthz (503)');
  });

  test('is empty at once if they deregistered', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    const id = registry.put('pay', at(1));
    const pay = client.service('pay');
    await pay.ready();
    registry.remove(id);
    await registry.advance(0);
    expect(pay.instances).toEqual([]);
  });
});

describe('an outage', () => {
  test('of an hour changes no list, and the registration is restored afterwards', async () => {
    const lines: string[] = [];
    const logger = {
      info: (line: string) => lines.push(line),
      warn: (line: string) => lines.push(line),
    };
    const registry = testRegistry();
    await using client = registry.client({ logger });
    const server = createServer().listen(0, '127.0.0.1');
    const me = await client.register('pay', server, { signals: false });
    const pay = client.service('pay');
    await pay.ready();
    const [before] = pay.instances;
    registry.goAway();
    await registry.advance(3_600_000);
    expect(pay.instances).toEqual([before]);
    expect(pay.freshness.live).toBe(false);
    expect(pay.freshness.ageMs).toBeGreaterThan(3_500_000);
    registry.comeBack();
    await registry.advance(60_000);
    expect(pay.instances[0], 'the same object').toBe(before);
    expect(pay.freshness.live).toBe(true);
    expect(lines).toEqual([
      'rollcall: the registry is unavailable, retrying: the registry is unavailable',
      'rollcall: the registry is available again',
    ]);
    expect(await me.leave()).toEqual({ pending: 0 });
    expect(server.listening).toBe(false);
  });
});

describe('changes', () => {
  test('resume from a token in another process', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    const first = registry.put('pay', at(1));
    const seen: string[] = [];
    let from = '';
    for await (const change of client.service('pay').changes()) {
      seen.push(change.kind);
      from = change.token;
      if (change.kind === 'reset') registry.remove(first, { reason: 'redeployed' });
      else break;
    }
    const second = registry.put('pay', at(2));
    await using later = registry.client();
    for await (const change of later.service('pay').changes({ from })) {
      expect(change).toMatchObject({ kind: 'put', instance: { id: second }, reason: '' });
      break;
    }
    expect(seen).toEqual(['reset', 'remove']);
  });
});

describe('fixed', () => {
  test('applies the selector to a stream of changes', async () => {
    await using client = fixed({ pay: ['127.0.0.1:1', { address: '127.0.0.1:2', tags: ['a'] }] });
    const changes = client.service('pay', { tags: ['a'] }).changes();
    const first = await changes[Symbol.asyncIterator]().next();
    expect(first.value).toMatchObject({ instances: [{ port: 2 }] });
  });

  test('has exactly the given instances, immediately', async () => {
    await using client = fixed({ pay: ['127.0.0.1:8080', { address: '[::1]:81', zone: 'z' }] });
    const pay = client.service('pay');
    expect(pay.instances).toMatchObject([
      { host: '127.0.0.1', port: 8080, weight: 100 },
      { host: '::1', port: 81, zone: 'z' },
    ]);
    expect(pay.freshness).toEqual({ live: true, revision: '1', ageMs: 0 });
    expect(client.service('other').instances).toEqual([]);
    expect(() => fixed({ pay: ['nowhere'] })).toThrow('pay: invalid address "nowhere"');
  });
});
