// The mirror commands, and the status of a mirror in `explain`, `history`, `status` and the metrics.
import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { FakeContext } from '../support/cli-context.ts';
import { run } from '../support/cli-run.ts';
import { clientFor } from '../support/client-for.ts';
import { until } from '../support/poll.ts';
import { startTokenFixture } from '../support/token-fixture.ts';
import { startHttpFixture } from '../unit/api/http/http-fixture.ts';
import { runAt } from '../unit/programs/cli/live-cli.ts';
import { record, startMirror, startSite } from '../unit/integrations/mirror/mirror-fixture.ts';

test('a mirror runs until it is interrupted, and purge then removes only its records', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'), record('b', { namespace: 'shop' }), record('c', { namespace: 'x' }));
  await east.put(record('local', { service_name: 'payment-west' }));
  const line = `mirror rollcall --name west --from ${west.address} --only payment,shop/*`;
  const dry = await runAt(east.address, `${line} --dry-run`);
  expect(dry.out.split('\n').slice(1)).toEqual([
    'add     default    payment-west  west:a',
    'add     shop       payment-west  west:b',
  ]);
  expect(await east.statuses()).toBe('local HEALTHY');

  const context = new FakeContext();
  Object.assign(context, { runtime: systemRuntime, randomHex: () => randomUUID() });
  const running = run(`${line} --endpoints ${east.address} --stale-after 1m`, context);
  try {
    await until('the sync', async () => (await east.mirror())?.state === 'synced');
    expect((await runAt(east.address, 'mirrors')).out).toMatch(/^west +synced +2 +0 +\d+ ms /m);
    const { mirrors } = JSON.parse((await runAt(east.address, 'mirrors --json')).out) as {
      mirrors: unknown;
    };
    expect(mirrors).toMatchObject([{ name: 'west', records: 2, lag_ms: expect.any(Number) }]);
    const early = await runAt(east.address, 'mirror purge west');
    expect(early).toMatchObject({ exitCode: 1, err: expect.stringContaining('is active') });
  } finally {
    context.interrupt();
  }
  expect(await running).toMatchObject({ exitCode: 0, err: '' });
  expect((await east.list('payment-west')).at(-1)?.ttl_ms).toBe(60_000);
  expect((await runAt(east.address, 'explain west:a')).out).toContain('west, which is not running');
  expect((await runAt(east.address, 'status')).err).toMatch(
    /^mirror west is not running: .* rollcall mirror purge west$/m,
  );
  const purge = await runAt(east.address, 'mirror purge west');
  expect(purge.out).toBe('removed 2 records of mirror west');
  expect(await east.statuses()).toBe('local HEALTHY');
  expect((await runAt(east.address, 'status')).err).not.toContain('mirror');
});

test('history, status and explain follow a mirror that becomes stale and then stops', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const cli = (line: string) => runAt(east.address, line);
  await west.put(record('a'));
  await using mirror = startMirror(west, east, { staleAfterMs: 2000 });
  await until('the sync', async () => (await east.mirror())?.state === 'synced');
  await cli('failover payment payment-west');
  for (const target of [
    '--service payment',
    'west:a',
    '--service payment-west --since 2100-01-01',
  ]) {
    expect((await cli(`history ${target}`)).err).toMatch(/^mirror west is synced with a lag of/m);
  }
  expect((await cli('explain --service payment-west')).out).toContain(
    'It has instances from the mirror west, which is synced',
  );
  expect((await cli('status')).err).not.toContain('mirror');
  await east.put(record('c', { service_name: 'cart', port: 8081 }));
  await cli('failover cart payment-west');
  const explain = async (service: string) => (await cli(`explain --service ${service}`)).out;
  expect(await explain('payment')).toMatch(/^payment is healthy\n0 registered and 1 copy\. /);
  expect(await explain('cart')).toMatch(
    /^cart is healthy\n1 registered\. .* when no instance is healthy\.$/,
  );

  await west[Symbol.asyncDispose]();
  await until('the stale state', async () => (await east.mirror())?.state === 'stale');
  await east.shows('');
  for (const target of ['west:a', '--service payment-west']) {
    expect((await cli(`explain ${target}`)).out).toMatch(
      /west:a was removed .*\. It came from the mirror west, which is stale with a lag of/,
    );
  }
  expect(await explain('payment')).toContain('because the TTL of its original expired.');
  const standby = 'The failover service payment-west comes from the mirror west, which is';
  expect(await explain('cart')).toContain(`${standby} stale`);
  expect((await cli('status')).err).toMatch(
    /^mirror west is stale .* To fix this, check the network/m,
  );

  await mirror.stop();
  expect(await explain('cart')).toContain(`${standby} not running.`);
  expect(JSON.parse((await cli('status --json')).out).mirror_problems).toMatchObject([
    { state: 'stopped', sentence: expect.stringContaining('remove payment-west from the') },
  ]);
  expect((await cli('history west:a')).err).toBe('mirror west is not running');
});

test('explain and the metrics show the state and lag of a mirror', async () => {
  await using west = await startSite();
  await using east = await startHttpFixture();
  using client = clientFor([east.env.address]);
  await west.put(record('a'), record('long', { service_name: 'x'.repeat(63) }));
  await using _ = startMirror(west, east.env);
  const metrics = async () => (await east.fetch('/metrics')).text;
  const synced = 'rollcall_mirror_state{mirror="west",state="synced"} 1';
  await until('the state', async () => (await metrics()).includes(synced));
  const text = await metrics();
  expect(text).toContain('rollcall_mirror_state{mirror="west",state="stale"} 0');
  expect(text).toContain('rollcall_mirror_records{mirror="west"} 1');
  expect(text).toContain('rollcall_mirror_skipped_records{mirror="west"} 1');
  expect(text).toMatch(/^rollcall_mirror_lag_seconds\{mirror="west"\} [\d.]+$/m);
  const { summary } = await client.explain({ instance_id: 'west:a' });
  expect(summary).toMatch(/It comes from the mirror west, which is synced with a lag of \d+ ms\./);
});

test('a pattern of --only that matches nothing gets a warning', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'));
  const line = `mirror rollcall --name west --from ${west.address} --only pay*,payment,paymnet`;
  const { err } = await runAt(east.address, `${line} --dry-run --json`);
  expect(err.match(/--only \S+ matches no instance/g)).toEqual([
    '--only default/paymnet matches no instance',
  ]);
});

test('a mirror is not reported as stopped to a client that may not read its lease', async () => {
  await using east = await startTokenFixture();
  await east.issue('ann', 'read:default/payment');
  const instance = record('west:a', { metadata: { 'rollcall.mirror': 'west' } });
  await east.admin.register({ instance, request_id: 'a' });
  const cli = (line: string) => runAt(east.address, `${line} --token-file ${east.file}`);
  expect((await cli('history west:a')).err).toMatch(/^the state of mirror west is unknown/);
  expect((await cli('explain --service payment')).out).toMatch(/from the mirror west\.$/);
});

test('the local token is not sent to the source, and the error names the right flag', async () => {
  await using west = await startTokenFixture();
  await using east = await startSite();
  await west.issue('valid');
  const line = `mirror rollcall --name west --from ${west.address}`;
  const denied = await runAt(east.address, line, { environment: { ROLLCALL_TOKEN: west.file } });
  expect(denied.exitCode).toBe(1);
  expect(denied.err).toMatch(/^rollcall: --from: .*set --from-token-file$/);
  const allowed = await runAt(east.address, `${line} --from-token-file ${west.file} --dry-run`);
  expect(allowed).toMatchObject({ exitCode: 0, err: 'dry run: 0 changes, 0 skipped' });
});

test.each([
  ['--name US_West', 'use us-west'],
  ['--name mirror', 'reserved'],
  ['--from 127.0.0.1', '--from: "127.0.0.1"'],
  ['--from 127.0.0.1:1', 'is also a local endpoint'],
  ['--only a/b/c', 'as in payment, shop/cart or shop/*'],
  ['--stale-after 5s', '10 to 86400 seconds'],
  ['--from-tls-cert a.pem', '--from-tls-ca: required together with --from-tls-cert'],
  ['--from-token-file /no/such/file', '--from-token-file: /no/such/file cannot be read'],
])('%s is a usage error', async (flags, expected) => {
  const line = `mirror rollcall --name west --from 127.0.0.1:2 ${flags}`;
  const { exitCode, err } = await runAt('127.0.0.1:1', line);
  expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining(expected) });
});
