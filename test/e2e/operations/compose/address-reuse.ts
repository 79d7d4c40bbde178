// Counts wrong and failed responses while the engine gives the addresses of labelled containers to
// each other. A repeat counts only if an address moved. No response may be wrong, except to a
// connection attempt by DNS name that began before the old container stopped: the control shows that
// it reaches the next owner with the engine's own names too.
import { expect } from 'vitest';
import { pollUntil } from '../../../support/poll.ts';
import { integerVariable } from '../../../support/test-variables.ts';
import { type Call, CONTROL, ROUTES, readCalls, SERVICES, writeProject } from './named-services.ts';
import { bootHost } from './private-projects.ts';
import type { PrivateHost } from './private-host.ts';
import type { Shell, Trial } from './trial.ts';

const REPEATS = integerVariable('REPEATS', 1);
const MAX_ATTEMPTS = 10 + 3 * REPEATS;
/** Calls per route. Each route has up to five per second. */
const WINDOW = 15;

interface Project {
  readonly host: PrivateHost;
  readonly shell: Shell;
  readonly calls: () => readonly Call[];
}

interface Incident {
  readonly name: string;
  readonly run: (project: Project) => Promise<unknown>;
  /** The services keep running, so no call may fail. */
  readonly isHarmless?: true;
}

const CONTAINERS = SERVICES.map((name) => `shop-${name}-1`);
const AGENT = 'shop-rollcall-agent-1';
const countOf = (calls: readonly Call[], outcome: Call['outcome']): number =>
  calls.filter((call) => call.outcome === outcome).length;

/** Waits until the calls that follow satisfy `isDone` on every route. */
function observe({ calls }: Project, isDone: (own: readonly Call[]) => boolean): Promise<void> {
  const { length } = calls();
  const condition = (): boolean => {
    const later = calls().slice(length);
    return ROUTES.every((route) => isDone(later.filter((call) => call.route === route)));
  };
  const explain = (): string => JSON.stringify(calls().slice(-2 * ROUTES.length));
  return pollUntil(condition, { what: 'calls', timeoutMs: 180_000, everyMs: 500, explain });
}

const untilServed = (project: Project): Promise<void> =>
  observe(project, (own) => countOf(own.slice(-WINDOW), 'right') === WINDOW);

async function addressesOf({ shell }: Project): Promise<readonly string[]> {
  const format = '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}';
  return (await shell(`docker inspect -f '${format}' ${CONTAINERS.join(' ')}`)).trim().split('\n');
}

/** The engine assigns the lowest free address, so the container with the highest starts first. */
const withoutAgent = (leave: string, back: string) => async (project: Project) => {
  const addresses = await addressesOf(project);
  const order = addresses
    .toSorted((a, b) => b.localeCompare(a, 'en', { numeric: true }))
    .map((address) => SERVICES[addresses.indexOf(address)]);
  // The engine's DNS lists a container until `docker stop` returns, a moment after its process has ended.
  const stop = '{ docker stop shop-$name-1; echo $name $(cat /proc/uptime) >>stops; } &';
  const start = `docker start ${order.map((name) => `shop-${name}-1`).join(' ')}`;
  await project.shell(
    `docker ${leave} ${AGENT}; for name in ${order.join(' ')}; do ${stop} done; wait; ${start}`,
  );
  await observe(project, (own) => own.length >= 2 * WINDOW);
  await project.shell(`docker ${back} ${AGENT}`);
};

const INCIDENTS: readonly Incident[] = [
  { name: 'down and up', run: ({ shell }) => shell('docker compose down; docker compose up -d') },
  { name: 'compose restart', run: ({ shell }) => shell('docker compose restart') },
  { name: 'engine restart', run: ({ host }) => host.restartEngine() },
  { name: 'host reboot', run: ({ host }) => host.powerOff().then(() => host.boot()) },
  { name: 'agent stopped', run: withoutAgent('stop', 'start') },
  { name: 'agent killed', run: withoutAgent('kill', 'start') },
  { name: 'agent frozen', run: withoutAgent('pause', 'unpause') },
  {
    name: 'agent replaced',
    isHarmless: true,
    async run(project) {
      await project.shell('docker compose up -d --no-deps --force-recreate rollcall-agent');
      await observe(project, (own) => own.length >= 2 * WINDOW);
    },
  },
];

async function repeat(trial: Trial, project: Project, incident: Incident): Promise<void> {
  const { name, run, isHarmless } = incident;
  const { length } = project.calls();
  let [attempts, moves] = [0, 0];
  for (; (isHarmless ? attempts : moves) < REPEATS; attempts++) {
    expect(attempts, `${name}: attempts to move an address`).toBeLessThan(MAX_ATTEMPTS);
    const before = await addressesOf(project);
    await run(project);
    await untilServed(project);
    const after = await addressesOf(project);
    if (after.some((address, n) => address !== before[n] && before.includes(address))) moves++;
  }
  const calls = project.calls().slice(length);
  for (const path of ['dns', 'proxy', CONTROL]) {
    const own = calls.filter(({ route }) => route.startsWith(path));
    const counts = (['wrong', 'failed', 'right'] as const).map((outcome) => {
      trial.metrics.set(`${name}, ${path}: ${outcome} responses`, countOf(own, outcome));
      return `${countOf(own, outcome)} ${outcome}`;
    });
    trial.print(`${name}, ${path}: ${counts.join(', ')} (moved in ${moves} of ${attempts})`);
  }
  const bad = calls
    .filter(({ route }) => !route.startsWith(CONTROL))
    .filter(({ route, wasInFlight }) => !(route.startsWith('dns') && wasInFlight))
    .filter(({ outcome }) => (isHarmless ? outcome !== 'right' : outcome === 'wrong'));
  expect.soft(bad.length, `${name}: from ${bad[0]?.line} to ${bad.at(-1)?.line}`).toBe(0);
}

export async function reuseAddresses(trial: Trial): Promise<void> {
  const { STACK = 'stack', EVENTS = '' } = process.env;
  const { host, projectOf } = await bootHost(trial);
  const { directory, shell } = projectOf('shop');
  writeProject(directory, STACK === 'single' ? ['dns', 'single'] : ['dns']);
  const project: Project = { host, shell, calls: () => readCalls(directory) };
  await shell('docker compose up -d');
  await untilServed(project);
  for (const incident of INCIDENTS.filter(({ name }) => new RegExp(EVENTS).test(name)))
    await repeat(trial, project, incident);
}
