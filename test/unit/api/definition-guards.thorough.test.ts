// The reads and writes of service definitions that a node rejects for a permission or a rollback.
import { credentials, status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { closing } from '../../support/disposable.ts';
import { definitionsClient, rpc, withToken } from '../../support/grpc-client.ts';
import { failure, instance, newestLevel, startFixture } from './grpc/server-fixture.ts';

test('a write that ends the 0% of a running version needs force, even while it restarts', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  using client = closing(definitionsClient(env.address));
  const target = { name: 'payment' };
  const put = (definition: object) => rpc(client, 'PutDefinition', { definition });
  await rpc(env.registry(), 'Register', {
    instance: instance({ host: '127.0.0.2', version: 'v2', status: 'STARTING' }),
  });
  await put({ ...target, split: [{ selector: { version: 'v2' }, percent: 0 }] });
  const remove = (force: boolean) => rpc(client, 'DeleteDefinition', { ...target, force });
  for (const write of [() => put(target), () => remove(false)]) {
    expect(await failure(write())).toMatchObject({
      code: status.FAILED_PRECONDITION,
      message: expect.stringContaining('version v2 is running at 0%'),
    });
  }
  await remove(true);
});

test('a drain is guarded only with keep_last, which an instance does not set for itself', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const client = env.registry();
  const instance_id = 'only';
  await rpc(client, 'Register', { instance: instance({ instance_id, host: '127.0.0.2' }) });
  await expect.poll(() => env.node.registry.protection.isOn).toBe(true);
  const drain = { instance_id, status: 'DRAINING' } as const;
  expect(await failure(rpc(client, 'SetStatus', { ...drain, keep_last: true }))).toMatchObject({
    code: status.FAILED_PRECONDITION,
    message: expect.stringContaining('no instance would be left'),
  });
  for (const allowed of [drain, { ...drain, keep_last: true, force: true }]) {
    await rpc(client, 'SetStatus', allowed);
    await rpc(client, 'SetStatus', { instance_id, status: 'HEALTHY', keep_last: true });
  }
});

test('a definition and its history are hidden from a client that may not read it', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const { Access, Definitions } = clientConstructors();
  const as = (token: string) =>
    [env.address, credentials.createInsecure(), withToken(token)] as const;
  using anonymous = closing(new Access(...as('')));
  const { token: admin } = await rpc(anonymous, 'Bootstrap', {});
  using access = closing(new Access(...as(admin)));
  const { token } = await rpc(access, 'CreateGrant', { name: 'ann', allow: ['read:default/web'] });
  using writer = closing(new Definitions(...as(admin)));
  for (const name of ['web', 'secret'])
    await rpc(writer, 'PutDefinition', { definition: { name } });
  using reader = closing(new Definitions(...as(token)));
  expect((await rpc(reader, 'ListDefinitions', {})).definitions).toMatchObject([{ name: 'web' }]);
  const registryAsAnn = env.registry(withToken(token));
  for (const name of ['secret', 'absent']) {
    const denials = [
      await failure(rpc(reader, 'GetDefinition', { name })),
      await failure(rpc(registryAsAnn, 'History', { service_name: name })),
    ];
    for (const { code } of denials) expect(code).toBe(status.PERMISSION_DENIED);
  }
  expect((await rpc(registryAsAnn, 'History', {})).definition_changes).toMatchObject([
    { service_name: 'web', actor: 'bootstrap' },
  ]);
  expect((await rpc(registryAsAnn, 'Explain', { service_name: 'secret' })).summary).not.toContain(
    'definition',
  );
});
