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
  expect((await cli('services')).out).toMatch(
    /\nzoo +0 +0 .*stopped +zoo-1 deregistered \d+ s ago\napi +1/,
  );
  expect((await cli('top')).out).toMatch(/\ndefault +zoo .*stopped.*\ndefault +api/);
  expect((await cli('instances zoo')).err).toContain('zoo is stopped');
  expect((await cli('services -n other')).out).not.toContain('zoo');
  expect(JSON.parse((await cli('services --json')).out)).toMatchObject({
    services: [{ service_name: 'api' }],
    empty_services: [{ service_name: 'zoo' }],
  });
  const { out: token } = await cli('token create api --allow read:default/api');
  await cli('token bootstrap');
  expect((await cli('services', token)).out).toMatch(/^SERVICE.*\napi .*$/);
});

test('outages come before stopped services, and an operator retires only empty ones', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const cli = (line: string | readonly string[], token = '') =>
    runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } });
  const order = async (line: string) =>
    (await cli(line)).out.match(/\b(?:api|files|fraud|tax)(?= )/g)?.join(' ');
  for (const name of ['api', 'files', 'fraud', 'tax'])
    await cli(`register --service ${name} --id ${name}-1 --host 127.0.0.1 --port 1 --ttl 1h`);
  await cli('maintenance on fraud-1 --force');
  await cli(['deregister', 'tax-1', '--reason', 'the program exited with code 1']);
  await cli('deregister files-1');
  for (const line of ['services', 'top']) expect(await order(line)).toBe('fraud tax files api');
  expect((await cli('retire fraud --undefine')).err).toContain('default/fraud has instances');
  expect((await cli('retire file')).err).toContain('no such service');
  await cli('protect files');
  expect((await cli('retire files')).err).toContain('--undefine');
  expect((await cli('retire default/files --undefine')).out).toContain('definition removed');
  expect(await order('services')).toBe('fraud tax api');
  const { out: other } = await cli('token create a --allow read:* --allow operate:default/api');
  const { out: owner } = await cli('token create b --allow operate:default/tax');
  await cli('token bootstrap');
  expect((await cli('retire tax', other)).err).toContain('permission_denied');
  expect((await cli('retire tax', owner)).out).toContain('tax: retired');
  expect((await cli('history --service tax', owner)).out).toMatch(
    /\n\d\S+.* b +127\.0\.0\.1 +tax .*service retired/,
  );
  expect((await cli('history --service files', other)).out).toMatch(
    /service retired.*\n.*definition 1 removed/,
  );
});
