// Console scenarios for actions under adverse conditions: a second operator, a paused proxy, a slow
// network and a lost quorum.
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { until } from '../../../../support/poll.ts';
import { ProxyProcess } from '../../../../support/proxy-process.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import { confirm, press } from '../dialogs.ts';
import type { UseCase } from '../use-case.ts';
import { lacks, reads, sees } from '../visibility.ts';

const NARROW = { viewport: { width: 400, height: 700 } };

/** Registers `NAME-1` and so on, with the versions `v1` and so on. */
async function addService(
  env: ConsoleFixture,
  name: string,
  size: number,
  protect: 'on' | 'off',
): Promise<void> {
  await env.register(
    Array.from({ length: size }, (_, at) => ({
      service_name: name,
      instance_id: `${name}-${at + 1}`,
      host: '127.0.0.1',
      version: `v${at + 1}`,
    })),
  );
  await env.call('PUT', `/definitions/${name}`, { protect });
}

const setStatus = (env: ConsoleFixture, id: string, body: object): Promise<unknown> =>
  env.call('PUT', `/instances/${id}/status`, body);

const expectStatus = async (env: ConsoleFixture, id: string, status: string): Promise<void> =>
  expect(await env.call('GET', `/instances/${id}`)).toMatchObject({ instance: { status } });

async function expectFits(page: Page, name: string): Promise<void> {
  const overflow =
    '(({ scrollWidth: all, clientWidth: shown }) => all - shown)(document.querySelector("dialog"))';
  expect(await page.evaluate(overflow)).toBe(0);
  const folder = process.env['SCREENSHOTS'];
  if (folder !== undefined) await page.screenshot({ path: join(folder, `dialog-${name}.png`) });
}

/** Holds the matching requests until the result is called. */
async function hold(page: Page, url: RegExp): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(url, (route) => promise.then(() => route.continue()));
  return resolve;
}

async function secondOperator(env: ConsoleFixture): Promise<string> {
  await addService(env, 'trolley', 2, 'off');
  await addService(env, 'large', 80, 'off');
  await using page = await env.open('#/instances/trolley-1');
  for (const action of ['Drain', 'Deregister']) {
    await press(page, action);
    await sees(page, '1 healthy instance of trolley will remain.');
    await setStatus(env, 'trolley-2', { maintenance: 'on' });
    await confirm(page);
    await sees(page, 'The effect has changed, so nothing was applied.');
    await sees(page, 'No healthy instance of trolley will remain');
    await expectStatus(env, 'trolley-1', 'healthy');
    await setStatus(env, 'trolley-2', { maintenance: 'off' });
    await press(page, 'Cancel');
  }
  // The other change arrives between the last preview and the write.
  const release = await hold(page, /trolley-1\/status/);
  await press(page, 'Drain');
  await confirm(page);
  await sees(page, 'Waiting up to 15 s');
  await setStatus(env, 'trolley-2', { maintenance: 'on' });
  release();
  await sees(page, 'Warning: trolley has no healthy instance.');

  await press(page, 'Close');
  await page.goto(new URL('#/instances/large-1', page.url()).href);
  await reads(page.locator('h1'), /^large-1/);
  await press(page, 'Drain');
  await sees(page, '79 healthy instances of large will remain.');
  for (const id of ['large-2', 'large-3']) await setStatus(env, id, { maintenance: 'on' });
  await confirm(page);
  await sees(page, 'large-1 is out of rotation, and no watcher uses it.');
  return 'a changed effect is shown again, but not a small change of a large count';
}

async function foreignMaintenance(env: ConsoleFixture): Promise<string> {
  await addService(env, 'crate', 2, 'off');
  const set = (body: object): Promise<unknown> => setStatus(env, 'crate-1', body);
  await using page = await env.open('#/instances/crate-1');
  await press(page, 'Drain');
  await sees(page, 'Clients stop using');
  await set({ maintenance: 'on', reason: 'firmware' });
  await confirm(page);
  await sees(page, 'The effect has changed');
  await sees(page, 'is already out of rotation');
  await confirm(page);
  await sees(page, 'Done. crate-1 is out of rotation');
  await lacks(page, /Undo/);
  await press(page, 'Close');

  await press(page, 'Return');
  await sees(page, /^Maintenance was set .*"firmware"/);
  await set({ maintenance: 'off' });
  await set({ maintenance: 'on', reason: 'corrupt' });
  await confirm(page);
  await sees(page, 'The effect has changed');
  await sees(page, /^Maintenance was set .*"corrupt"/);
  await expectStatus(env, 'crate-1', 'unhealthy');
  await press(page, 'Cancel');

  await set({ maintenance: 'off', status: 'draining' });
  await press(page, 'Drain');
  await sees(page, 'The status draining was set');
  await confirm(page);
  await press(page, 'Undo: Return');
  await sees(page, 'Only the drain is undone');
  await confirm(page);
  await sees(page, 'It gets no traffic: draining.');
  await press(page, 'Undo: Drain');
  await sees(page, 'is already out of rotation');
  await confirm(page);
  await sees(page, 'Done. crate-1 is out of rotation');
  await set({ maintenance: 'on', reason: 'bad disk' });
  await press(page, 'Undo: Return');
  await sees(page, 'Another request also keeps crate-1 out of rotation');
  return 'previews name the request, and an undo ends only its own drain';
}

async function activeInstance(env: ConsoleFixture): Promise<string> {
  const base = { service_name: 'cron', host: '127.0.0.1' };
  const id = 'cron:active';
  const elect = (port: number, campaign: string): Promise<void> =>
    env.register([{ ...base, instance_id: id, port, metadata: { 'rollcall.campaign': campaign } }]);
  await elect(8001, 'first');
  const metadata = { 'rollcall.standby': 'cron-2' };
  await env.register([
    { ...base, instance_id: 'cron-2', port: 8002, status: 'starting', metadata },
  ]);
  await env.call('PUT', '/definitions/cron', { protect: 'on' });
  await using page = await env.open(`#/instances/${encodeURIComponent(id)}`);
  await press(page, 'Deregister');
  await page.getByLabel(/^Force/).waitFor();
  await lacks(page, /will take over/);
  await press(page, 'Cancel');
  for (const [port, outcome] of [
    [8001, 'Not complete. No standby took over: 127.0.0.1:8001 is active again.'],
    [8002, 'Done. 127.0.0.1:8001 has handed over to 127.0.0.1:8002.'],
  ] as const) {
    await press(page, 'Drain');
    await sees(page, 'A standby will take over, if it still runs.');
    await confirm(page);
    await sees(page, 'for the next active instance');
    await env.call('DELETE', `/instances/${id}`);
    await elect(port, `at-${port}`);
    await sees(page, outcome);
    await press(page, 'Close');
  }
  return 'Deregister promises no handover, and Drain reports the next holder';
}

async function pausedProxy(env: ConsoleFixture): Promise<string> {
  await addService(env, 'till', 2, 'off');
  const options = ['--service', 'till', '--listen', '127.0.0.1:0'];
  await using proxy = await ProxyProcess.start(env.cluster.endpoints, options);
  await using page = await env.open('#/instances/till-1', NARROW);
  await press(page, 'Deregister');
  await sees(page, 'till-1 is removed');
  process.kill(proxy.pid, 'SIGSTOP');
  await confirm(page);
  await page.locator('.title .mark', { hasText: 'gone' }).waitFor();
  for (const _ of [1, 2]) await page.keyboard.press('Escape');
  await sees(page, 'Waiting up to 15 s');
  await page.getByText('Not complete.').waitFor({ timeout: 30_000 });
  await sees(page, /till-1 is deregistered, but 1 watcher may still use it \(.+\)\. Keep/);
  await expectFits(page, 'pending');
  process.kill(proxy.pid, 'SIGCONT');
  await press(page, 'Retry');
  await sees(page, 'till-1 is not registered.');
  await confirm(page);
  await sees(page, 'Done. till-1 is deregistered, and no watcher uses it.');
  await sees(page, 'Warning: if its process or its agent still runs, till-1 may register again');
  await page.keyboard.press('Escape');
  await reads(page.locator('h1:focus'), /^till-1/);
  return 'the dialog outlives the instance, names the proxy, and can wait again';
}

async function protectedService(env: ConsoleFixture): Promise<string> {
  await addService(env, 'post', 2, 'on');
  await setStatus(env, 'post-2', { maintenance: 'on' });
  await using page = await env.open('#/instances/post-1', NARROW);
  const force = page.getByLabel('Force: leave a protected service without traffic', {
    exact: true,
  });
  for (const action of ['Drain', 'Deregister']) {
    await press(page, action);
    await force.waitFor();
    await confirm(page);
    await expectFits(page, 'force');
    await expectStatus(env, 'post-1', 'healthy');
    await press(page, 'Cancel');
  }
  // The guard begins to apply after the last preview.
  await setStatus(env, 'post-2', { maintenance: 'off' });
  const release = await hold(page, /post-1\?.*keep_last/);
  await press(page, 'Deregister');
  await confirm(page);
  await sees(page, 'Waiting up to 15 s');
  await setStatus(env, 'post-2', { maintenance: 'on' });
  release();
  await sees(page, 'Nothing was applied: no instance would be left for default/post');
  await expectStatus(env, 'post-1', 'healthy');
  await force.check();
  await confirm(page);
  await sees(page, 'Done. post-1 is deregistered');
  return 'Drain and Deregister need Force for the last instance';
}

async function byKeyboard(env: ConsoleFixture): Promise<string> {
  await addService(env, 'depot', 2, 'off');
  await using page = await env.open('#/instances/depot-1');
  const focused = page.locator('button:focus');
  const enter = async (preview: string, outcome: string): Promise<void> => {
    await page.keyboard.press('Enter');
    await sees(page, preview);
    await page.keyboard.press('Enter');
    await sees(page, outcome);
  };
  await page.getByRole('button', { name: 'Drain' }).focus();
  await enter('will remain', 'Done. depot-1 is out of rotation');
  for (const _ of [1, 2]) await page.keyboard.press('Tab');
  await reads(focused, /^Undo: Return$/);
  await enter('again as soon as', 'Done. depot-1 is returned. It is in rotation.');
  await page.locator('.title .mark', { hasText: 'healthy' }).waitFor();
  await page.keyboard.press('Escape');
  await reads(focused, /^Drain$/);
  for (const change of [{ status: 'draining' }, { status: 'draining', maintenance: 'on' }]) {
    await setStatus(env, 'depot-1', change);
    await page.getByRole('button', { name: 'Return' }).focus();
    await enter('depot-1 is draining: if its process', 'It is in rotation.');
    await expectStatus(env, 'depot-1', 'healthy');
    await page.locator('.title .mark', { hasText: 'healthy' }).waitFor();
    await page.keyboard.press('Escape');
  }
  return 'Return undoes a drain, maintenance and both, and the focus stays on the actions';
}

async function slowSplit(env: ConsoleFixture): Promise<string> {
  await addService(env, 'canary', 2, 'off');
  const expectSplit = async (...percents: readonly number[]): Promise<void> =>
    expect(await env.call('GET', '/definitions/canary')).toMatchObject({
      definition: { split: percents.map((percent) => ({ percent })) },
    });
  await using page = await env.open('#/services/canary', NARROW);
  await press(page, 'Change split');
  const [first, second] = [page.getByRole('textbox').first(), page.getByRole('textbox').last()];
  await page.locator('.share input:focus').waitFor();
  await first.fill('150');
  await sees(page, 'Version v1: use a whole percentage, 0 to 100');
  await first.fill('95');
  await second.fill('10');
  await sees(page, 'The shares add up to 105%: use at most 100%');
  /** Types the share and presses Enter before any preview of it arrives. */
  const enterEarly = async (percent: string): Promise<void> => {
    const release = await hold(page, /dry_run/);
    await first.fill(percent);
    await page.keyboard.press('Enter');
    await sees(page, 'Checking that the preview still holds.');
    release();
  };
  await enterEarly('9');
  await sees(page, 'Nothing was applied yet.');
  await sees(page, '53% on 1 instance');
  await page.getByLabel('Force: save a share that no instance can take', { exact: true }).waitFor();
  await expectFits(page, 'split');
  await expectSplit();
  await enterEarly('90');
  await sees(page, 'The split is changed. version v1: 90% on 1 instance; version v2: 10% on');
  await expectSplit(90, 10);
  await press(page, 'Undo: Restore split');
  await confirm(page);
  await sees(page, 'The split is removed.');
  await expectSplit();
  return 'an early Enter applies a plain split, and an unused share needs Force';
}

async function lostQuorum(env: ConsoleFixture): Promise<string> {
  await addService(env, 'vault', 2, 'off');
  await using page = await env.open('#/instances/vault-1');
  const relays = env.cluster.nodes.map((node) => env.cluster.relayTo(node));
  const release = await hold(page, /vault-1\/status/);
  await press(page, 'Drain');
  await confirm(page);
  await sees(page, 'Waiting up to 15 s');
  try {
    for (const relay of relays) relay.partition();
    release();
    await page.getByText('Outcome unknown.').waitFor({ timeout: 90_000 });
    await sees(page, 'The change may or may not have been applied');
    await press(page, 'Retry');
    await reads(page.locator('dialog [type=submit]'), /^Retry$/);
  } finally {
    for (const relay of relays) relay.heal();
    await env.untilAllServe();
  }
  await until('a linearizable read', () => env.call('GET', '/instances/vault-1').then(Boolean));
  await confirm(page);
  await sees(page, '1 healthy instance of vault will remain.');
  await confirm(page);
  await sees(page, 'Done. vault-1 is out of rotation');
  return 'the outcome is reported as unknown, and a retry completes the drain';
}

export const acting: readonly UseCase[] = Object.entries({
  'a second operator': secondOperator,
  'the maintenance of another operator': foreignMaintenance,
  'an active instance': activeInstance,
  'a paused proxy': pausedProxy,
  'a protected service': protectedService,
  'by keyboard': byKeyboard,
  'a split on a slow network': slowSplit,
  'without a quorum': lostQuorum,
}).map(([name, run]) => ({ name: `actions: ${name}`, run }));
