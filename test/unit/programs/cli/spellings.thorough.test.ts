// The ways in which people name a service or a flag give the result of the documented form.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());
await newestLevel(env.node);
const cli = (line: string) =>
  runAt(env.address, line, { files: { 'd.yaml': 'name: d\nfailover: [e]' } });
const REGISTER = 'register --service prod/shop --host 127.0.0.1 --port 1 --ttl 1h';
await cli(`${REGISTER} --id a --version v1 --region eu --check reported`);
await cli(`${REGISTER} --id b --meta version=v2`);

test.for([
  ['instances prod/shop', 'instances shop -n prod'],
  ['instances --service shop -n prod', 'instances shop -n prod'],
  ['instances --service=prod/shop', 'instances shop -n prod'],
  ['history prod/shop', 'history --service shop -n prod'],
  ['mirror list', 'mirrors'],
] as const)('%s is %s', async ([typed, documented]) => {
  expect(await cli(`${typed} --json`)).toEqual({
    ...(await cli(`${documented} --json`)),
    exitCode: 0,
  });
});

test.for([
  ['--version v1', 'a'],
  ['--version=v1', 'a'],
  ['--region eu', 'a'],
  ['--meta version=v2', 'b'],
  ['--status Healthy,draining', 'b'],
] as const)('instances %s lists %s', async ([filter, id]) => {
  const { out } = await cli(`instances prod/shop ${filter} --json`);
  expect(JSON.parse(out)).toMatchObject({ instances: [{ instance_id: id, ttl_ms: 3_600_000 }] });
});

test.for([
  ['services --version v2', 2, '--version: is not an option of services'],
  ['services --version', 0, '1.2.3'],
  [`${REGISTER} --version`, 2, '--version: needs a value'],
  ['deregister a --drain 5', 2, 'use 5s or 5ms'],
  ['instances prod/shop -n test', 2, 'conflicts'],
  ['watch prod/shop cart --consistency stale', 2, 'the same namespace'],
  ['define -f d.yaml', 0, 'failover'],
  ['split prod/shop v2=0', 1, 'b has v2 only as metadata.version'],
  ['split v2=5 --service prod/shop --force', 0, 'b has v2 only as metadata.version'],
  ['report-check prod/a critical --output json', 0, 'use -o json'],
] as const)('%s exits with %i', async ([line, code, text]) => {
  const { exitCode, out, err } = await cli(line);
  expect([exitCode, out + err]).toEqual([code, expect.stringContaining(text)]);
});

test('explain takes a service, and shows the reasons that clients gave', async () => {
  await cli('report-check prod/a passing');
  await cli('report-check prod/a critical --message no-space');
  await cli('maintenance on prod/b --reason disk-swap --force');
  expect((await cli('explain prod/shop')).out).toMatch(/no-space[^]*disk-swap/);
});
