// Current and historical reads return the same results from a real node and the test registry.
import { describe, expect, test } from 'vitest';
import { fixed, type Rollcall } from '../../../../src/client/sdk.ts';
import { BACKENDS } from './backends.ts';

const server = { port: 1, close: () => undefined };

const register = (client: Rollcall, service: string, id: string, tags: readonly string[] = []) =>
  client.register(service, server, { id, host: '10.0.0.1', tags, signals: false });

describe.for(Object.entries(BACKENDS))('%s', ([, open]) => {
  test('lists the current state, and the state at the revision of a change', async () => {
    await using env = await open();
    const { client } = env;
    const first = await register(client, 'pay', 'pay-1', ['v1']);
    const second = await register(client, 'pay', 'pay-2', ['v2']);
    await register(client, 'web', 'web-1');
    await second.status('draining');
    await first.leave();

    const [left] = await client.history({ id: 'pay-1' });
    const atRevision = Number(left?.revision) - 1;
    const ids = async (options: Parameters<Rollcall['instances']>[1]) =>
      (await client.instances('pay', options)).map(({ id, status: is }) => `${id} ${is}`);
    expect(await ids({})).toEqual(['pay-2 draining']);
    expect(await ids({ atRevision })).toEqual(['pay-1 healthy', 'pay-2 draining']);
    expect(await ids({ atRevision, tags: ['v1'] })).toEqual(['pay-1 healthy']);
    expect(await ids({ atRevision: ' 2 ' })).toEqual(['pay-1 healthy', 'pay-2 healthy']);
    expect(await ids({ atRevision, namespace: 'blue' })).toEqual([]);
    expect(await ids({ atRevision, namespace: '*', consistency: 'stale' })).toHaveLength(2);

    expect(await client.instance('pay-1')).toBeUndefined();
    expect(await client.instance('pay-1', { atRevision })).toEqual(left?.instance);
    expect(await client.instance('pay-2', { atRevision: 1 })).toBeUndefined();
    expect(await client.instance('pay-2')).toMatchObject({ id: 'pay-2', status: 'draining' });

    expect(await client.services()).toMatchObject([
      { namespace: 'default', service: 'pay', healthy: 0, total: 1, tags: ['v2'], revision: '5' },
      { namespace: 'default', service: 'web', healthy: 1, total: 1, tags: [], revision: '3' },
    ]);
    expect(await client.services({ atRevision: 2, namespace: '*' })).toMatchObject([
      { service: 'pay', healthy: 2, total: 2, tags: ['v1', 'v2'], revision: '2' },
    ]);
  });

  test('rejects future and invalid revisions by name', async () => {
    await using env = await open();
    const { client } = env;
    await register(client, 'pay', 'pay-1');
    const future = {
      name: 'ClientError',
      status: 'FAILED_PRECONDITION',
      fate: 'final',
      message: 'failed_precondition: at_revision: 9 is a future revision, the newest revision is 1',
    };
    const at = { atRevision: '9' };
    await expect(client.instances('pay', at)).rejects.toMatchObject(future);
    await expect(client.instance('pay-1', at)).rejects.toMatchObject(future);
    await expect(client.services(at)).rejects.toMatchObject(future);
    await expect(client.services({ atRevision: 0 })).rejects.toThrow(
      new TypeError('atRevision: 0 is not an integer from 1 to 9007199254740991'),
    );
    await expect(client.instances('Pay')).rejects.toThrow('use pay');
    await expect(client.instance('a', { atRevison: 1 } as never)).rejects.toThrow(
      'did you mean atRevision?',
    );
  });
});

test('fixed addresses are unchanged since the first revision', async () => {
  await using client = fixed({ pay: [{ address: '127.0.0.1:8080', tags: ['a'] }], none: [] });
  const [instance] = await client.instances('pay', { atRevision: 1, tags: ['a'] });
  expect(instance).toMatchObject({ host: '127.0.0.1', port: 8080 });
  expect(await client.instances('pay', { tags: ['b'] })).toEqual([]);
  expect(await client.instance(instance?.id ?? '')).toEqual(instance);
  expect(await client.instance('other')).toBeUndefined();
  expect(await client.services()).toMatchObject([{ service: 'pay', healthy: 1, tags: ['a'] }]);
  await expect(client.services({ atRevision: 2 })).rejects.toThrow('2 is a future revision');
});
