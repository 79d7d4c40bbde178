// `explain` and `history` return the same results from a real node and from the test registry.
import { describe, expect, test } from 'vitest';
import { ClientError, fixed, type Rollcall } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { BACKENDS } from './backends.ts';

/** Omits fields that vary between runs. Only a real node knows the client's address. */
const stripAges = (text: string): string =>
  text
    .replaceAll(/\d+ s ago \([^)]*\)/g, 'WHEN')
    .replaceAll(/\d+ s\./g, 'N s.')
    .replaceAll(' by a client at 127.0.0.1', '');

const register = (client: Rollcall, id: string, port: number, tags: readonly string[] = []) =>
  client.register(
    'pay',
    { port, close: () => undefined },
    { id, host: '10.0.0.1', tags, signals: false },
  );

describe.for(Object.entries(BACKENDS))('%s', ([, open]) => {
  test('explains the traffic of each instance, and reports the actor of each change', async () => {
    await using env = await open();
    const { client } = env;
    const first = await register(client, 'pay-1', 1, ['v2']);
    const second = await register(client, 'pay-2', 2, ['v2']);
    await register(client, 'pay-3', 3);
    await second.status('draining');

    const one = await client.explain('pay-2');
    const hint = 'To restore traffic, run rollcall set-status pay-2 healthy.';
    expect(stripAges(one.summary)).toBe(`pay-2 gets no traffic: it is draining, set WHEN. ${hint}`);
    expect(one.reasons).toEqual([{ id: 'pay-2', status: 'draining', sentence: one.summary }]);
    expect(stripAges((await client.explain('pay-1')).summary)).toBe(
      'pay-1 gets traffic: it is healthy. It has no heartbeat on record since its registration WHEN, and is removed after 30 s without a heartbeat.',
    );

    const pay = client.service('pay', { tags: ['v2'] });
    await pay.ready();
    expect(await pay.explainInstances()).toEqual({
      revision: '4',
      summary: '3 registered: 1 draining',
      reasons: [
        {
          id: 'pay-2',
          status: 'draining',
          sentence: `pay-2 gets no traffic: it is draining. ${hint}`,
        },
        {
          id: 'pay-3',
          status: 'healthy',
          sentence:
            'pay-3 gets no traffic from this client: it lacks the tags v2, which this client requires.',
        },
      ],
    });

    await first.leave();
    expect(stripAges((await client.explain('pay-1')).summary)).toBe('pay-1 was deregistered WHEN.');
    expect(stripAges((await client.explain('PAY-1')).summary)).toBe(
      'PAY-1 is not registered in namespace default, and pay-1 was deregistered WHEN.',
    );
    expect((await client.explain('pay-4')).summary).toBe(
      'pay-4 is not registered in namespace default: did you mean pay-2?',
    );

    const all = await client.history({ service: 'pay' });
    expect(all.map(({ kind, instance, what }) => [kind, instance.id, what])).toEqual([
      ['remove', 'pay-1', 'removed, was healthy at 10.0.0.1:1'],
      ['put', 'pay-2', 'reported draining, now draining'],
      ['put', 'pay-3', 'registered at 10.0.0.1:3'],
      ['put', 'pay-2', 'registered at 10.0.0.1:2'],
      ['put', 'pay-1', 'registered at 10.0.0.1:1'],
    ]);
    expect(all[0]).toMatchObject({ revision: '5', reason: 'deregistered', actor: '' });
    expect(await client.history({ id: 'pay-2', limit: 1 })).toEqual([all[1]]);
    expect(await client.history({ since: new Date((all[0]?.atMs ?? 0) + 1) })).toEqual([]);
    expect(await client.history({ namespace: 'blue' })).toEqual([]);
    expect(await client.history({ namespace: '*', limit: 2 })).toEqual(all.slice(0, 2));
  });

  test('rejects invalid arguments by name', async () => {
    await using env = await open();
    const { client } = env;
    await expect(client.explain('')).rejects.toThrow('instance_id:');
    await expect(client.explain('a', { namespace: 'A' })).rejects.toThrow('use a');
    await expect(client.history({ since: '2h' as never })).rejects.toThrow(
      'since: must be a valid',
    );
    await expect(client.history({ limit: 0 })).rejects.toThrow('limit: 0 is not an integer');
    await expect(client.history({ servce: 'pay' } as never)).rejects.toThrow(
      'did you mean service?',
    );
    const consistency = 'fresh' as never;
    await expect(client.explain('a', { consistency })).rejects.toThrow('"fresh" is not one of');
    const stopped = new Error('enough');
    await expect(client.explain('a', { signal: AbortSignal.abort(stopped) })).rejects.toBe(stopped);
    await client.close();
    const closed = { code: 'ROLLCALL_CANCELLED', message: 'this client is closed' };
    await expect(client.explain('a')).rejects.toMatchObject(closed);
  });
});

describe('the test registry', () => {
  test('paginates a long history', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    for (let port = 1; port <= 1100; port += 1) registry.put('pay', { id: 'a', host: 'h', port });
    const changes = await client.history({ id: 'a', limit: 1050 });
    expect(changes.map(({ instance }) => instance.port)).toEqual(
      Array.from({ length: 1050 }, (_, at) => 1100 - at),
    );
  });

  test('reports failed checks and missed heartbeats by its own clock', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    registry.put('pay', { id: 'a', host: 'h', port: 1, check: '/healthz' });
    registry.put('pay', { id: 'b', host: 'h', port: 2, ttlMs: 30_000 });
    registry.fail('a');
    await registry.advance(180_000);
    expect((await client.explain('a')).summary).toBe(
      'a gets no traffic: its check /healthz fails (503), checked by test, failing since 3 min ago (00:00:00 UTC). Traffic resumes after 2 consecutive successful checks. Its service is protected, so it stays registered while it can be a last resort. It has no connection of its own to the registry, so that needs a second failed instance, and both must accept connections.',
    );
    expect((await client.explain('b')).summary).toMatch(
      /^b was removed 2 min ago .*because it sent no heartbeat within its TTL of 30 s\.$/,
    );
  });

  test('fails to explain during an outage', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    registry.goAway();
    await expect(client.explain('a')).rejects.toThrow(ClientError);
    await expect(client.history()).rejects.toThrow('the registry is unavailable');
  });
});

describe('a client', () => {
  test('reports which instances it excludes locally, and for how long', async () => {
    const registry = testRegistry();
    await using client = registry.client();
    registry.put('pay', { id: 'a', host: 'h', port: 1 });
    const pay = client.service('pay');
    await pay.ready();
    const failCall = (): void => {
      using it = pay.pick();
      it.fail(Object.assign(new Error('connect'), { code: 'ECONNREFUSED' }));
    };
    failCall();
    await registry.advance(2000);
    const sentence =
      'a gets no traffic from this client: its circuit breaker is open, and the next attempt is in 8 s.';
    expect((await pay.explainInstances()).reasons).toEqual([
      { id: 'a', status: 'healthy', sentence },
    ]);
  });

  test('with fixed addresses reports them as fixed', async () => {
    await using client = fixed({ pay: ['127.0.0.1:8080'] });
    expect(await client.service('pay').explainInstances()).toMatchObject({
      summary: '1 registered',
      reasons: [],
    });
    expect((await client.explain('pay-127.0.0.1:8080')).summary).toContain(
      'it is a fixed instance',
    );
    expect(await client.history()).toEqual([]);
  });
});
