// G30 on real processes with default settings: a killed instance leaves at once, and a running one
// never does. The suites `clients` and `spring` kill the instances of the other libraries.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { createGrant, enableAccessControl } from '../../../bench/targets/grants.ts';
import { type Rollcall, rollcall } from '../../../../src/client/sdk.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { Certificates } from '../../../support/certificates.ts';
import { clientToken } from '../../../support/client-credentials.ts';
import { registryClient, rpc } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import { FULL, isQuick, scenario } from '../../../support/scenario.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { CLI, startRunProvider, startSdkProvider } from './providers.ts';
import { otherViews, untilAllShow, VIEW_FLAGS, watchView } from './views.ts';

const TTL_MS = 30_000;
/** A node's first probe of a new instance, which starts its probe thread, has ended by then. */
const FIRST_PROBE_MS = 4000;
const SILENT = { info: () => undefined, warn: () => undefined };
/** Otherwise the SDK learns the members' addresses, and connects to any of them. */
const ONE_ROUTE = { ROLLCALL_USE_PROXY: 'true', no_grpc_proxy: '127.0.0.1' };

/** The gate's host is busy, so there only an expiry is told apart. */
const boundMs = (ms: number): number => (isQuick() ? TTL_MS / 2 : ms);

interface Fixture extends AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly leader: ProcessNode;
  readonly follower: ProcessNode;
  readonly client: Rollcall;
  readonly resources: AsyncDisposableStack;
  /** The variables of a provider that knows these nodes. Default: all. */
  env(...nodes: readonly ProcessNode[]): NodeJS.ProcessEnv;
}

async function start(flags: readonly string[] = [], hasTls = false): Promise<Fixture> {
  const resources = new AsyncDisposableStack();
  const certificates = hasTls ? resources.use(new Certificates()) : undefined;
  const options = { flags, nodeFlags: [], ...(certificates && { certificates }) };
  const cluster = resources.use(await ProcessCluster.start(options));
  const leader = await cluster.waitForLeader();
  const hasLevel = async (): Promise<boolean> =>
    (await leader.status()).command_level === NEWEST_LEVEL;
  await pollUntil(hasLevel, { what: 'the newest command level' });
  const [ca, cert, key] = ['ca.crt', 'caller.crt', 'caller.key'].map((one) =>
    certificates?.path(one),
  );
  const tls = ca && cert && key ? { tls: { ca, cert, key } } : {};
  return {
    cluster,
    leader,
    follower: defined(
      cluster.nodes.find((node) => node !== leader),
      'a follower',
    ),
    client: resources.use(rollcall({ endpoints: cluster.endpoints, logger: SILENT, ...tls })),
    resources,
    env: (...nodes) => ({
      ROLLCALL_ENDPOINTS: (nodes.length > 0 ? nodes : cluster.nodes)
        .map(({ clientAddress }) => clientAddress)
        .join(),
      ROLLCALL_TLS_CA: ca,
      ROLLCALL_TLS_CERT: cert,
      ROLLCALL_TLS_KEY: key,
    }),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** The id, state and revision of each instance. If none changes, no instance has left meanwhile. */
async function recordsOf({ cluster }: Fixture, service: string): Promise<readonly string[]> {
  using registry = registryClient((await cluster.waitForLeader()).clientAddress);
  const request = { selector: { services: [service] } };
  const { instances } = await rpc(registry, 'listInstances', request, 20_000);
  return instances.map(
    (one) => `${one.instance_id} ${one.status} ${one.condition} ${one.revision}`,
  );
}

async function termOf({ cluster }: Fixture): Promise<string> {
  return (await (await cluster.waitForLeader()).status()).term;
}

for (const [name, flags, hasTls, options] of [
  ['in plain text', VIEW_FLAGS, false, {}],
  ['over TLS', [], true, {}],
  ['on the grpc-js server', ['--grpc-server', 'grpc-js'], false, FULL],
  ['on the grpc-js server over TLS', ['--grpc-server', 'grpc-js'], true, {}],
] as const) {
  const run = async (): Promise<string> => {
    await using env = await start(flags, hasTls);
    const summary: string[] = [];
    for (const [service, provide, node] of [
      ['sdk-at-follower', startSdkProvider, env.follower],
      ['run-at-leader', startRunProvider, env.leader],
    ] as const) {
      using provider = await provide(env.env(node), service);
      const others =
        flags === VIEW_FLAGS ? await otherViews(env.follower, service, env.resources) : [];
      const views = new Map([...watchView(env.client, service), ...others]);
      await untilAllShow(views, 1);
      await delay(FIRST_PROBE_MS);
      provider.program.kill('SIGKILL');
      const times = await untilAllShow(views, 0);
      for (const [view, ms] of times) expect.soft(ms, view).toBeLessThan(boundMs(1000));
      const explain = new SpawnedProgram([...CLI, 'explain', service], { env: env.env() });
      await explain.exited();
      expect(explain.output).toContain('it has crashed');
      summary.push(
        `${service}: ${Array.from(times, ([view, ms]) => `${view} ${ms} ms`).join(', ')}`,
      );
    }
    return summary.join('; ');
  };
  scenario(`a killed instance leaves every view, ${name}`, run, options);
}

/** Returns how long after the kill the other program got each request. */
async function misdirected(env: Fixture, afterMs: number, forMs: number): Promise<number[]> {
  const name = `taken-after-${afterMs}`;
  using provider = await startSdkProvider(env.env(), name);
  const service = env.client.service(name);
  await service.ready();
  await delay(FIRST_PROBE_MS);
  const timesMs: number[] = [];
  provider.program.kill('SIGKILL');
  const killedMs = performance.now();
  const timer = setInterval(() => {
    const request = { method: 'POST', body: 'x', signal: AbortSignal.timeout(1000) };
    void service.fetch('/', request).then(
      (response) => response.text(),
      () => undefined,
    );
  }, 100);
  await using other = createServer((_, response) => {
    timesMs.push(performance.now() - killedMs);
    response.setHeader('connection', 'close').end();
  });
  try {
    await Promise.all([delay(afterMs), provider.program.exited()]);
    await once(other.listen(provider.port, '127.0.0.1'), 'listening');
    await delay(forMs - afterMs);
  } finally {
    clearInterval(timer);
  }
  return timesMs;
}

scenario(
  'another program that takes the port gets no request',
  async () => {
    await using env = await start();
    const delaysMs = [0, 100, 2000, 20_000];
    const results = await Promise.all(delaysMs.map((ms) => misdirected(env, ms, 2.2 * TTL_MS)));
    const [atOnce = [], soon = [], ...later] = results;
    expect(later.flat()).toEqual([]);
    expect([...atOnce, ...soon].filter((ms) => ms > TTL_MS + 1000)).toEqual([]);
    return results.map((one, at) => `after ${delaysMs[at]} ms: ${one.length} requests`).join(', ');
  },
  FULL,
);

scenario('no instance leaves when a load balancer restarts or is down', async () => {
  await using env = await start();
  let turn = 0;
  const next = (): string => env.cluster.endpoints[turn++ % 3] ?? '';
  await using balancer = await startSocketRelay(next);
  const [count, downMs] = isQuick() ? [20, 2000] : [500, 10_000];
  const variables = { ...ONE_ROUTE, ROLLCALL_ENDPOINTS: balancer.address };
  const args = ['fleet', '--count', String(count)];
  env.resources.use(await startSdkProvider(variables, ...args));
  env.resources.use(await startSdkProvider(variables, ...args, '--firewalled'));
  await delay(FIRST_PROBE_MS);
  const before = await recordsOf(env, 'fleet');
  expect(before.filter((one) => one.includes(' HEALTHY '))).toHaveLength(2 * count);
  for (const outageMs of [0, downMs]) {
    balancer.partition();
    balancer.cut();
    await delay(outageMs);
    // This resets every connection, so no client can return before the count is read.
    balancer.heal();
    const accepted = balancer.accepted();
    const returned = (): number => balancer.accepted() - accepted;
    await pollUntil(() => returned() >= 2 * count, {
      what: 'all clients to reconnect',
      timeoutMs: TTL_MS,
      explain: () => `${returned()} of ${2 * count} did`,
    });
    await delay(FIRST_PROBE_MS);
    expect(await recordsOf(env, 'fleet')).toEqual(before);
  }
  return `${2 * count} instances, half of them behind a firewall; down for ${downMs} ms`;
});

scenario(
  'no instance leaves when a node or the leader stops, or a process pauses',
  async () => {
    await using env = await start();
    const fleet = env.resources.use(await startSdkProvider(env.env(), 'fleet', '--count', '30'));
    env.resources.use(await startSdkProvider(env.env(), 'fleet', '--count', '30', '--firewalled'));
    env.resources.use(await startRunProvider(env.env(env.leader), 'fleet'));
    await untilAllShow(watchView(env.client, 'fleet'), 61);
    const before = await recordsOf(env, 'fleet');
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      for (const isLeader of [false, true]) {
        const leader = await env.cluster.waitForLeader();
        await env.cluster.nodes.find((node) => (node === leader) === isLeader)?.kill(signal);
        await delay(FIRST_PROBE_MS);
        await env.cluster.startStopped();
      }
    }
    fleet.program.kill('SIGSTOP');
    await delay(TTL_MS / 2);
    fleet.program.kill('SIGCONT');
    await delay(TTL_MS / 2);
    expect(await recordsOf(env, 'fleet')).toEqual(before);
    fleet.program.kill('SIGKILL');
    const ms = (await untilAllShow(watchView(env.client, 'fleet'), 31)).get('watch');
    expect(ms).toBeLessThan(1000);
    return `a crash afterwards took ${ms} ms`;
  },
  FULL,
);

scenario(
  'the only instance stays in use while its token is revoked, until it is killed',
  async () => {
    await using env = await start();
    await enableAccessControl(env.cluster);
    const token = clientToken(env.leader.clientAddress);
    const grant = { name: 'pay', allow: ['register:default/pay'] };
    const own = await createGrant(env.leader.clientAddress, grant);
    using provider = await startSdkProvider({ ...env.env(), ROLLCALL_TOKEN: own }, 'pay');
    await using client = rollcall({ endpoints: env.cluster.endpoints, token, logger: SILENT });
    const service = client.service('pay');
    await service.ready();
    const variables = { ...env.env(), ROLLCALL_TOKEN: token };
    const revoke = new SpawnedProgram([...CLI, 'token', 'revoke', 'pay'], { env: variables });
    expect(await revoke.exited(), revoke.output).toBe(0);
    // Longer than the idle timeout of the SDK's connections.
    for (const endMs = performance.now() + 2.5 * TTL_MS; performance.now() < endMs; await delay(20))
      expect(service.instances).toHaveLength(1);
    provider.program.kill('SIGKILL');
    const ms = (await untilAllShow(watchView(client, 'pay'), 0)).get('watch');
    expect(ms).toBeLessThan(1000);
    return `the crash took ${ms} ms`;
  },
  FULL,
);

scenario(
  '1,000 of 3,000 instances that are killed together leave without an election',
  async () => {
    await using env = await start();
    const provide = () => startSdkProvider(env.env(), 'fleet', '--count', '1000');
    using killed = await provide();
    env.resources.use(await provide());
    env.resources.use(await provide());
    const views = watchView(env.client, 'fleet');
    await untilAllShow(views, 3000);
    await delay(FIRST_PROBE_MS);
    const term = await termOf(env);
    killed.program.kill('SIGKILL');
    const ms = (await untilAllShow(views, 2000)).get('watch');
    expect(ms).toBeLessThan(5000);
    expect(await termOf(env)).toBe(term);
    return `${ms} ms`;
  },
  FULL,
);
