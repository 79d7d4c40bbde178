// What `token change` and `token revoke` say about the clients of a grant.
import { expect, test } from 'vitest';
import { AdsClient } from '../../../support/ads-client.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

test('they name the permissions, instances and watches that are affected', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const admin = (await runAt(env.address, 'token bootstrap')).out;
  const rollcall = (line: string, token = admin) =>
    runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } });
  const secret = (await rollcall('token create shop --allow register:default/cart')).out;
  const line = 'register --service cart --host 127.0.0.1 --port 1 --id cart-1 --ttl-ms 60s';
  expect((await rollcall(line, secret)).exitCode).toBe(0);
  using xds = new AdsClient(env.address, { authorization: `Bearer ${secret}` });
  xds.subscribe('eds', ['cart']);
  await xds.accept('eds');
  expect(await rollcall('token change shop --allow read:default/cart')).toEqual({
    exitCode: 0,
    out: 'the grant shop allows read:default/cart',
    err: 'shop has lost register:default/cart\n  1 instance of default/cart can no longer send heartbeats: cart-1',
  });
  expect(JSON.parse((await rollcall('token revoke shop --json')).out).impact).toEqual({
    removed: ['read:default/cart'],
    instances: [],
    watches: [{ namespace: 'default', service: 'cart', count: 1, names: ['127.0.0.1'] }],
    unchecked_nodes: [],
  });
});

test("a team's revocation names the clients of the grants that it issued", async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const admin = (await runAt(env.address, 'token bootstrap')).out;
  const rollcall = async (line: string, token = admin): Promise<string> =>
    (await runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } })).out;
  const team = await rollcall('token create shop --allow all,delegate:default/*');
  const issued = await rollcall('token create cart --allow register:default/cart', team);
  const register = 'register --service cart --host 127.0.0.1 --ttl-ms 60s';
  await rollcall(`${register} --port 1 --id of-team`, issued);
  await rollcall(`${register} --port 2 --id of-admin`);
  using xds = new AdsClient(env.address, { authorization: `Bearer ${issued}` });
  xds.subscribe('eds', ['cart']);
  await xds.accept('eds');
  expect(JSON.parse(await rollcall('token revoke shop --json')).impact).toMatchObject({
    instances: [{ service: 'cart', names: ['of-team'] }],
    watches: [{ service: 'cart', count: 1 }],
  });
});
