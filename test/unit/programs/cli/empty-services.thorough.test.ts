// A service that has lost all instances is listed first, as down, for those who may read it.
import { expect, test } from 'vitest';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

test('services, top and instances report a service without instances', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const cli = (line: string, token = '') =>
    runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } });
  for (const name of ['api', 'zoo'])
    await cli(`register --service ${name} --id ${name}-1 --host h --port 1 --ttl 1h`);
  await cli('deregister zoo-1');
  expect((await cli('services')).out).toMatch(/\nzoo +0 +0 .*down\napi +1/);
  expect((await cli('top')).out).toMatch(/\ndefault +zoo .*down.*\ndefault +api/);
  expect((await cli('instances zoo')).err).toContain('zoo is down');
  expect((await cli('services -n other')).out).not.toContain('zoo');
  expect(JSON.parse((await cli('services --json')).out)).toMatchObject({
    services: [{ service_name: 'api' }],
    empty_services: [{ service_name: 'zoo' }],
  });
  const { out: token } = await cli('token create api --allow read:default/api');
  await cli('token bootstrap');
  expect((await cli('services', token)).out).toMatch(/^SERVICE.*\napi .*$/);
});
