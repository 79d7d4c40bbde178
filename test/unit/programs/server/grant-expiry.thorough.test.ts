// Warnings before a token expires: its user gets one with each command, and operators through
// status, list, the log and metrics.
import { randomBytes } from 'node:crypto';
import { beforeAll, expect, test } from 'vitest';
import { createMetrics } from '../../../../src/api/http/metrics.ts';
import { logGrantExpiry } from '../../../../src/programs/server/grant-expiry.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { run as runLine } from '../../../support/cli-run.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';

const DAY_MS = 86_400_000;

let admin: string;
let payment: string;

async function run(cmd: string, token = '', days = 0) {
  const context = new FakeContext();
  context.runtime.unixNow = () => Date.now() + days * DAY_MS;
  // Each command needs a distinct request id.
  context.randomHex = (bytes) => randomBytes(bytes).toString('hex');
  Object.assign(context.environment, {
    ROLLCALL_ENDPOINTS: env.address,
    ROLLCALL_TOKEN: token,
  });
  return runLine(cmd.split(' '), context);
}

const env = disposeAfterAll(await startFixture());
beforeAll(async () => {
  await newestLevel(env.node);
  await run('protect --all --off');
  admin = (await run('token bootstrap')).out;
  const make = 'token create --allow all:default/pay --expires';
  payment = (await run(`${make} 90d --name payment`, admin)).out;
  await run(`${make} 300d --name orders`, admin);
});

const expiryWarning = (name: string, days: number) =>
  expect.stringMatching(
    new RegExp(
      `^the token ${name} expires in ${days} days \\(.* UTC\\): extend it with rollcall token change ${name} --expires 90d$`,
    ),
  );

test('a command warns on standard error and otherwise works as usual', async () => {
  const register = 'register --service pay --host 10.0.0.1 --port 80 --id p';
  expect(await run(register, payment, 70)).toMatchObject({ exitCode: 0, err: '' });
  expect(await run('instances pay --json', payment, 80)).toEqual({
    exitCode: 0,
    out: (await run('instances pay --json', payment)).out,
    err: expiryWarning('payment', 10),
  });
  const failed = await run('get nobody', payment, 80);
  expect(failed.exitCode).toBe(1);
});

test('an administrator is warned about all grants', async () => {
  const status = await run('status', admin, 80);
  expect(status).toMatchObject({ exitCode: 0, err: expiryWarning('payment', 10) });
  expect(await run('status', admin, 70)).toMatchObject({ exitCode: 0, err: '' });
  const { out } = await run('token list', admin, 80);
  const rowOf = (name: string) => out.split('\n').find((line) => line.startsWith(name));
  expect(rowOf('payment')).toMatch(/:\d\d, in 10 days$/);
  expect(rowOf('orders')).toMatch(/:\d\d$/);
});

const noop = (): void => undefined;

test('the leader logs expiring grants once a day and counts them', async () => {
  let nowMs = 0;
  let tick = noop;
  const clock = {
    ...systemClock,
    now: () => nowMs,
    unixNow: () => Date.now() + 80 * DAY_MS + nowMs,
    after(delayMs: number, callback: () => void) {
      tick = () => {
        nowMs += delayMs;
        callback();
      };
      return () => (tick = noop);
    },
  };
  const lines: unknown[] = [];
  const log = { warn: (fields: unknown) => lines.push(fields) };
  const stop = logGrantExpiry({ node: env.node, clock, log: log as never });
  for (let hour = 0; hour < 24; hour += 1) tick();
  const valid_until = expect.stringMatching(/^\d{4}-\d\d-\d\d \d\d:\d\d UTC$/);
  expect(lines).toEqual([{ event: 'grant_ends', name: 'payment', valid_until }]);
  for (let hour = 0; hour < 24; hour += 1) tick();
  expect(lines).toHaveLength(2);
  stop();
  tick();
  expect(lines).toHaveLength(2);

  const metrics = createMetrics({ node: env.node, clock, version: '1' });
  expect(await metrics()).toContain('\nrollcall_grants_ending 1\n');
});
