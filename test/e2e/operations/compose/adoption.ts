// Converts the project of shop-project.ts, and counts its failed requests through deployments, crashes
// and an upgrade of Rollcall.
import { expect } from 'vitest';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { isQuick } from '../../../support/scenario.ts';
import { bootHost } from './private-projects.ts';
import { failuresOf, type Totals } from './readme-example.ts';
import { type Provider, PUBLISHED_PORT, Shop, sumOf } from './shop-project.ts';
import { POLLING } from './stack.ts';
import type { Trial } from './trial.ts';

const UP = 'docker compose up -d';
/** The caller of a provider has at most this many requests in flight. */
const IN_FLIGHT = 3;
const SCANNED_PORTS = [80, 6379, 8080, 7400, 7401, 7402, 7403, 7410, 7412, 7420, 7422, 7453];

const rounds = (full: number): number => (isQuick() ? 1 : full);
const script = (name: Provider): string => commandsOf('compose', 'deploy').replace('payment', name);
const agentLog = ({ shell }: Shop): Promise<string> => shell('docker compose logs rollcall-agent');

const hostOf = (url: string): string => `import { get } from 'node:http';
    get('${url}/host', { headers: { host: 'payment' } }, (one) => one.pipe(process.stdout));`;

/** Each round may fail `allowed` requests. */
async function measure(
  { print, metrics }: Trial,
  shop: Shop,
  name: string,
  { times, allowed }: { readonly times: number; readonly allowed: number },
  event: () => Promise<unknown>,
): Promise<void> {
  let sum: Totals = { sent: 0, failed: 0, gapMs: 0 };
  const since = new Date().toISOString();
  for (let round = 0; round < times; round++) {
    await event();
    const totals = await shop.served();
    expect.soft(totals.failed, name).toBeLessThanOrEqual(allowed);
    sum = sumOf(sum, totals);
  }
  metrics.set(`${name}: failed requests`, sum.failed);
  print(`${times} × ${name}: ${failuresOf(sum)}, longest gap ${sum.gapMs} ms`);
  const errors = `docker compose logs --since ${since} | grep -o 'FAILED.*' | sort | uniq -c`;
  if (sum.failed > 0) print(await shop.shell(errors));
}

/** For each application container: the ports that accept its connections, and its default route. */
async function reachable(shop: Shop, suffix: string): Promise<readonly string[]> {
  const format = `{{index .Config.Labels "com.docker.compose.service"}}{{range .NetworkSettings.Networks}} {{.IPAddress}}{{end}}`;
  const listed = await shop.shell(`docker inspect -f '${format}' $(docker ps -q)`);
  const targets = listed
    .trim()
    .split('\n')
    .flatMap((line) => {
      const [name = '', ...hosts] = line.split(' ');
      return hosts.flatMap((host) =>
        SCANNED_PORTS.map((port) => [name.replace('-app', ''), host, port]),
      );
    });
  const scan = `import { connect } from 'node:net'; import { readFileSync } from 'node:fs';
    for (const [name, host, port] of ${JSON.stringify(targets)})
      connect(port, host, () => console.log(name + ':' + port)).on('error', () => {});
    if (/^\\w+\\t0{8}\\t/m.test(readFileSync('/proc/net/route', 'utf8'))) console.log('default route');
    setTimeout(process.exit, 3000);`;
  const found: string[] = [];
  for (const name of ['web', 'api', 'payment', 'cache']) {
    const lines = await shop.from(name === 'web' ? name : name + suffix, scan);
    found.push(...lines.split('\n').map((line) => `${name} -> ${line}`));
  }
  return [...new Set(found)].toSorted();
}

async function startConverted(shop: Shop): Promise<void> {
  shop.write();
  await shop.shell(UP);
  await shop.served();
}

export async function adopt(trial: Trial): Promise<void> {
  const shop = new Shop((await bootHost(trial)).projectOf('shop'));
  const { shell } = shop;
  shop.write({ isConverted: false });
  await shell(UP);
  await shop.served();
  const before = await reachable(shop, '');
  const callers = 'docker compose ps -q web to-api to-payment to-cache';
  const callerIds = await shell(callers);
  shop.write();
  await shell(`${UP}; docker compose restart web`);
  await shop.served();
  expect(await reachable(shop, '-app')).toEqual(before);
  expect(before).toContain('api -> payment:8080');
  expect(before).not.toContain('web -> payment:8080');
  trial.print(`reachable before and after: ${before.join(', ')}`);
  expect(await shop.from('to-api', hostOf('http://web'))).toBe('payment');
  expect(await shell(commandsOf('compose', 'list'))).toMatch(/(?:.* healthy .*\n){3}/);
  await shop.served();

  await measure(trial, shop, 'crash of payment', { times: rounds(3), allowed: IN_FLIGHT }, () =>
    shell(`docker compose exec -T payment-app bash -c 'kill -9 -1' || true`),
  );
  await measure(trial, shop, 'deploy.sh of payment', { times: rounds(3), allowed: 0 }, () =>
    shop.deploy('payment', script('payment')),
  );
  for (const [name, times, allowed] of [
    ['api', 20, 0],
    ['payment', 5, IN_FLIGHT],
    ['cache', 3, IN_FLIGHT],
  ] as const)
    await measure(trial, shop, `up -d of ${name}`, { times: rounds(times), allowed }, () =>
      shop.deploy(name, UP),
    );
  // Last, because any later `up` would return to the suite's image.
  await upgrade(trial, shop);
  expect(await shell(callers), 'the callers are the same containers').toBe(callerIds);
  expect(await shop.from('host', hostOf(`http://127.0.0.1:${PUBLISHED_PORT}`))).toBe('payment');
}

async function upgrade(trial: Trial, shop: Shop): Promise<void> {
  const { shell } = shop;
  const ids = (services: string): Promise<string> => shell(`docker compose ps -q ${services}`);
  const [proxies, stack] = [await ids('api payment cache'), await ids('n1 n2 n3 rollcall-agent')];
  // The private host cannot build, so the next version is this one under another tag.
  await shell(commandsOf('compose', 'pin the proxies'));
  let round = 0;
  await measure(
    trial,
    shop,
    'upgrade of the nodes and the agent',
    { times: rounds(2), allowed: 0 },
    () => {
      const build = commandsOf('compose', 'build')
        .replace('docker compose build n1', 'docker tag rollcall:local rollcall:next')
        .replaceAll(':next', `:next-${++round}`);
      return shell(`unset ROLLCALL_IMAGE; ${build}; ${UP} --wait
      docker compose exec -T rollcall-agent rollcall instances payment --healthy --wait 60s`);
    },
  );
  expect(await ids('api payment cache')).toBe(proxies);
  expect((await ids('')).split('\n').filter((id) => id && stack.includes(id))).toEqual([]);
}

/** `api` has a published port, and its proxy is in only one of its two networks. */
export async function deployReplicas(trial: Trial): Promise<void> {
  const shop = new Shop((await bootHost(trial)).projectOf('shop'));
  shop.changes['api'] = { networks: ['front'] };
  shop.changes['to-api'] = {
    command: `node /examples/caller.mjs http://127.0.0.1:${PUBLISHED_PORT}/api`,
    networks: undefined,
    network_mode: 'host',
  };
  await startConverted(shop);
  for (const scale of [1, 3])
    for (const name of ['api', 'payment', 'cache'] as const) {
      shop.changes[`${name}-app`] = { scale };
      await measure(
        trial,
        shop,
        `deploy.sh of ${name}, scale ${scale}`,
        { times: 3, allowed: 0 },
        () => shop.deploy(name, script(name)),
      );
      expect((await shop.shell(`docker compose ps -aq ${name}-app`)).match(/\w+/g)).toHaveLength(
        scale,
      );
    }
  shop.changes['payment-app'] = { scale: 3, command: 'sleep 600' };
  shop.write();
  await measure(trial, shop, 'deploy.sh of an unhealthy version', { times: 1, allowed: 0 }, () =>
    expect(shop.shell(script('payment').replace('120', '10'))).rejects.toThrow(
      'old containers keep running',
    ),
  );
}

export async function survivePartFailures(trial: Trial): Promise<void> {
  const shop = new Shop((await bootHost(trial)).projectOf('shop'));
  const { shell } = shop;
  const firstRequests = async () =>
    (await shell('docker compose logs early')).match(/(?<=request: ).*/g);
  await startConverted(shop);
  expect.soft(await firstRequests(), 'at the first start').toEqual(['200']);
  const listeners = await shell(
    'docker compose exec -T rollcall-agent cat /proc/net/tcp /proc/net/tcp6',
  );
  // Only Docker's DNS server, at 127.0.0.11.
  expect(listeners.match(/\w+(?=:\w+ 0+:0000 0A )/g)).toEqual(['0B00007F']);

  await shell('docker compose stop n1 n2 n3');
  await measure(
    trial,
    shop,
    'restart of a proxy without nodes',
    { times: 1, allowed: Infinity },
    () => shell('docker compose restart payment'),
  );
  await shell('docker compose start n1 n2 n3');
  await measure(trial, shop, 'replacement of a proxy', { times: 3, allowed: Infinity }, () =>
    shell(`${UP} --no-deps --force-recreate payment`),
  );

  await measure(
    trial,
    shop,
    'agent down for longer than the default TTL',
    { times: 1, allowed: 0 },
    () => shell('docker compose stop rollcall-agent; sleep 40'),
  );
  await shell('docker compose stop api-app');
  expect(await shell(`docker compose ps -a --format '{{.ExitCode}}' api-app`), 'got SIGTERM').toBe(
    '0\n',
  );
  await shell(UP);
  await shop.served();

  expect(await agentLog(shop)).not.toContain('init: true');
  shop.changes['payment-app'] = { init: false, stop_grace_period: '2s' };
  for (let round = 0; round < 2; round++) await shop.deploy('payment', UP);
  await expect.poll(() => agentLog(shop), POLLING).toMatch(/payment-app-1: outlived.*init: true/);

  shop.changes['cache'] = { networks: ['front'] };
  shop.write();
  await shell(UP);
  await expect
    .poll(() => agentLog(shop), POLLING)
    .toMatch(/cache-app-1: skipped: rollcall.network.*shop_back/);
  delete shop.changes['cache'];
  await startConverted(shop);

  await shell('docker compose restart');
  await expect.poll(firstRequests, POLLING).toHaveLength(2);
  expect.soft((await firstRequests())?.[1], 'after a restart of the project').toBe('200');
  await shell('docker compose down --volumes');
  expect(await shell('docker network ls -q -f name=shop; docker ps -aq')).toBe('');
}
