// `rollcall instances --wait`, against a real node.
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { runScripted } from '../../../support/cli-run.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import type { RecordedCall, Reply } from '../../../support/scripted-registry.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());
const cli = (line: string) => runAt(env.address, line);
const register = (service: string, version: string, more = '') =>
  cli(
    `register --service ${service} --host 127.0.0.1 --port ${version.slice(1)} --id ${service}-${version} --version ${version} ${more}`.trim(),
  );

test('waits until the filter matches, and then lists the instances', async () => {
  await register('pay', 'v1');
  const waiting = cli('instances pay --healthy --version v2 --wait 60s');
  await register('pay', 'v2', '--status starting');
  await cli('set-status pay-v2 healthy');
  const { exitCode, out } = await waiting;
  expect(exitCode).toBe(0);
  expect(out).toMatch(/pay-v2 .* healthy/);
  expect(out).not.toContain('pay-v1');
});

test('otherwise exits with 1, and prints what explain prints', async () => {
  await register('shop', 'v1');
  await register('shop', 'v2', '--status starting');
  const { exitCode, out, err } = await cli('instances shop --healthy --version v2 --wait 50ms');
  expect([exitCode, out]).toEqual([1, '']);
  expect(err).toMatch(/shop-v2 .*starting/);
  expect(err).toContain('no instance matched within');
});

test('names the versions that are registered instead', async () => {
  await register('cart', 'v1');
  const { err } = await cli('instances cart --healthy --version v2 --wait 1ms');
  expect(err).toContain('Version v2 is not registered, only v1');
});

test('does not accept a successor at the address of the old instance', async () => {
  await register('mail', 'v1');
  await register('mail', 'v2', '--port 1');
  const wait = 'instances mail --healthy --version v2 --wait 1ms';
  const { exitCode, err } = await cli(wait);
  expect([exitCode, err]).toEqual([1, expect.stringContaining('has the address of mail-v1')]);
  await cli('deregister mail-v1');
  expect((await cli(wait)).exitCode).toBe(0);
});

test('outlasts an outage, and does not count a last resort as healthy', async () => {
  const conditions = [...Array<undefined>(30), 'last_resort', 'healthy', 'healthy'];
  const reply = ({ method }: RecordedCall): Reply => {
    const condition = method === 'ListInstances' ? conditions.shift() : 'other';
    return condition === undefined
      ? { kind: 'error', code: status.UNAVAILABLE, details: 'no_quorum: no leader' }
      : { kind: 'ok', message: { instances: [{ status: 'HEALTHY', port: 1, condition }] } };
  };
  const { exitCode } = await runScripted('instances --healthy --wait 50s --json', reply);
  expect([exitCode, conditions]).toEqual([0, []]);
});

test('asks for the unit of a small number', async () => {
  const { exitCode, err } = await cli('instances pay --wait 60');
  expect([exitCode, err]).toEqual([2, expect.stringContaining('use 60s or 60ms')]);
});
