// A crash loop and an outsider appear in `status`, `explain`, `active`, the metrics and `run`'s log.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { START_CHECK_MS } from '../../../../src/programs/cli/run/election-warning.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { CAMPAIGN_KEY, STANDBY_KEY } from '../../../../src/shared/model/election/election.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { record, startSite } from '../../integrations/mirror/mirror-fixture.ts';
import { runAt } from './live-cli.ts';

type Site = Awaited<ReturnType<typeof startSite>>;

const LEASE = record('payment:active', { port: 1, metadata: { [CAMPAIGN_KEY]: '1' } });

async function cli(site: Site, line: string, token = ''): Promise<string> {
  const { out, err } = await runAt(site.address, line, { environment: { ROLLCALL_TOKEN: token } });
  return `${out}\n${err}`;
}

async function expectEverywhere(site: Site, text: string, series: string): Promise<void> {
  for (const line of ['status', 'explain payment', 'active payment']) {
    expect(await cli(site, line)).toContain(text);
    expect(await cli(site, `${line} --json`)).toContain(text);
  }
  await using http = await startHttpFixture({ env: site.fixture });
  expect((await http.fetch('/metrics')).text).toContain(`\n${series}\n`);
  expect(site.node.status().problems).toEqual([]);
}

async function tokensOf(site: Site, ...rules: readonly string[]): Promise<readonly string[]> {
  const [admin] = (await cli(site, 'token bootstrap')).split('\n');
  const create = async (rule: string, at: number) =>
    (await cli(site, `token create t${at} --allow ${rule}`, admin)).split('\n')[0] ?? '';
  return Promise.all(rules.map(create));
}

test('a crash loop is reported with its cause, only to tokens that may read the service', async () => {
  await using site = await startSite();
  for (const code of [3, 2, 1]) {
    expect(await cli(site, 'status')).not.toContain('crash loop');
    await site.put(LEASE);
    const reason = `lease_failed: the program exited with code ${code}`;
    await site.client.deregister({ instance_id: 'payment:active', reason });
  }
  const text =
    "payment is in a crash loop: its active instance failed 3 times in the last 10 min (last cause: the program exited with code 1). Read the program's log";
  const series = 'rollcall_crash_loop_failures{namespace="default",service="payment"} 3';
  await expectEverywhere(site, text, series);
  await site.put(LEASE);
  await expectEverywhere(site, text, series);

  const [owner, other] = await tokensOf(site, 'read:default/payment', 'read:default/shop');
  for (const line of ['status', 'explain --service payment']) {
    expect(await cli(site, line, owner)).toContain(text);
    expect(await cli(site, `${line} --json`, other)).not.toContain('crash');
  }
});

test('an outsider is reported while it is healthy and the lease exists', async () => {
  await using site = await startSite();
  const problems = async () =>
    (await site.client.definitions.getProtection({ diagnose: true })).election_problems;
  await site.put(
    LEASE,
    record('standby', { port: 2, metadata: { [STANDBY_KEY]: 'standby' } }),
    record('leaving', { port: 3, lifecycle: 'DRAINING' }),
  );
  expect(await problems()).toEqual([]);
  await site.put(record('a'));
  await expectEverywhere(
    site,
    'payment has an active instance, but a also gets traffic, outside the election: stop it, or start it with rollcall run --single',
    'rollcall_election_outsiders{namespace="default",service="payment"} 1',
  );
  await site.put(record('b', { port: 4 }));
  expect(await problems()).toMatchObject([{ name: 'payment', kind: 'outsider', count: 2 }]);
  await site.client.deregister({ instance_id: 'payment:active' });
  expect(await problems()).toEqual([]);
});

/**
 * An ordinary `run`, whose pause between two checks for a lease is shortened and counted. The limit
 * of its check before the start is replaced with `startCheckMs`.
 */
function startRun(address: string, startCheckMs = 600_000) {
  let pauses = 0;
  const sleep = (ms: number, signal?: AbortSignal): Promise<void> => {
    if (ms === START_CHECK_MS) return systemRuntime.sleep(startCheckMs, signal);
    if (ms === 60_000) pauses++;
    return systemRuntime.sleep(ms === 60_000 ? 5 : ms, signal);
  };
  const context = Object.assign(new FakeContext(), {
    runtime: { ...systemRuntime, sleep },
    randomHex: (bytes: number) => randomBytes(bytes).toString('hex'),
  });
  context.environment['ROLLCALL_ENDPOINTS'] = address;
  const line = 'run --service payment --port 8080 -- x';
  const exitCode = runProgram(line.split(' '), context, '');
  return {
    exitCode,
    hasStarted: () => context.host.started.length > 0,
    pauses: () => pauses,
    warnings: () => context.err.filter((one) => !one.includes('registered')),
    async [Symbol.asyncDispose]() {
      context.host.end(0);
      expect(await exitCode).toBe(0);
    },
  };
}

test('an ordinary run warns of a lease that appears later, and does not start beside one', async () => {
  await using site = await startSite();
  await using early = startRun(site.address);
  await until('two checks', () => early.pauses() > 1);
  expect(early.warnings()).toEqual([]);
  await site.put(LEASE);
  const late = startRun(site.address);
  expect(await late.exitCode).toBe(1);
  expect(late.hasStarted()).toBe(false);
  await until('the warning', () => early.warnings().length > 0);
  for (const run of [early, late])
    expect(run.warnings()).toEqual([expect.stringMatching(/127.0.0.1:1, .*: add --single/)]);
});

test('an ordinary run starts its program while the registry refuses connections', async () => {
  const [port] = await freePorts(1);
  await using run = startRun(`127.0.0.1:${port}`);
  await until('the start', run.hasStarted);
});

test('an ordinary run starts its program while the registry does not respond', async () => {
  const server = createServer((socket) => socket.resume().on('error', () => {}));
  using cleanup = new DisposableStack();
  cleanup.defer(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await using run = startRun(`127.0.0.1:${(server.address() as AddressInfo).port}`, 50);
  await until('the start', run.hasStarted);
});
