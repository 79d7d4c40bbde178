// The restart and the replacement of a service's only instance.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { RESTART_TIMEOUT_KEY } from '../../../../src/shared/model/lifecycle/restart-timeout.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { killAndWatch } from '../clients/crashes.ts';
import { slowSuccessor } from '../clients/restart.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { type Application, APPLICATIONS, post, type Profile } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';
import { exchange, ok, POST, serve } from './exchange.ts';
import { Traffic } from './traffic.ts';

const READINESS = '/actuator/health/readiness';
const CHECK_HEALTH = 'rollcall.instance.check-actuator=true';
const CHECK_READINESS = `rollcall.instance.check-path=${READINESS}`;
/** The application has both Tomcat and Netty, whose management servers conflict in Boot 4. */
const ONE_SERVER =
  'spring.autoconfigure.exclude=org.springframework.boot.tomcat.autoconfigure.actuate.web.server.TomcatReactiveManagementContextAutoConfiguration';
const NOT_USABLE = 'callers cannot use it yet';

const restarting = (ms: number): object => ({ metadata: { [RESTART_TIMEOUT_KEY]: `${ms}` } });

/** Resolves as soon as a deployment would go on. */
async function startUntilReady(
  deployment: Deployment,
  properties: readonly string[],
  profiles: readonly Profile[] = APPLICATIONS.provider,
  port = 0,
): Promise<Application> {
  const application = await deployment.launch(profiles, [
    'spring.application.name=pay',
    'management.endpoint.health.probes.enabled=true',
    ...properties,
  ]);
  const url = `http://127.0.0.1:${port || application.port}${READINESS}`;
  const isReady = (): Promise<boolean> =>
    fetch(url).then(
      async (response) => (await response.text()).includes('"UP"'),
      () => false,
    );
  await application.until('readiness', isReady, 2 * TIMEOUT_MS);
  return application;
}

async function statusOf({ admin }: Deployment, { port }: Application): Promise<unknown> {
  const { instances } = await admin.listInstances({ selector: { services: ['pay'] } });
  return instances.find((one) => one.port === port)?.status;
}

async function heldBy({ callers }: Deployment): Promise<number> {
  const counts = await Promise.all(callers.map(({ url }) => post(`${url}/held`)));
  return counts.reduce((sum, held) => sum + Number(held), 0);
}

const holds = (deployment: Deployment, count: number): Promise<void> =>
  eventually('the held requests', () => heldBy(deployment), count, deployment.callers[0]);

async function remove(deployment: Deployment, port: number): Promise<void> {
  await deployment.admin.deregister({ instance_id: `${port}`, request_id: randomUUID() });
  await deployment.lists();
}

export const restart: Scenario = async (deployment) => {
  const { routes } = deployment;
  const provider = await startUntilReady(deployment, [
    CHECK_READINESS,
    'rollcall.instance.restart-timeout=10m',
  ]);
  assert.equal(await statusOf(deployment, provider), 'HEALTHY', provider.output);
  await deployment.lists(provider);
  await provider.stop();
  await deployment.lists();

  const abort = new AbortController();
  const cancelled = [
    assert.rejects(post(`${routes.get('Gateway')}/cancelled`, abort.signal)),
    assert.rejects(post(`${routes.get('WebClient')}/cancelled`)),
  ];
  await holds(deployment, 2);
  abort.abort();
  assert.equal(await post(new URL('/cancel', routes.get('WebClient')).href), 'true');
  await Promise.all(cancelled);
  await holds(deployment, 0);

  // The gateway has fewer threads than this.
  const urls = [...routes.values(), ...Array<string>(20).fill(routes.get('Gateway') ?? '')];
  const responses = Promise.all(urls.map((url) => post(`${url}/held`)));
  await holds(deployment, urls.length);
  using successor = await serve(ok);
  await deployment.put(successor.port, restarting(1000));
  assert.deepEqual(new Set(await responses), new Set(['ok']));
  assert.equal(successor.received.length, urls.length);

  const removedAtMs = performance.now();
  await remove(deployment, successor.port);
  await Promise.all(
    [...routes].map(async ([type, url]) => {
      await assert.rejects(post(`${url}/late`));
      assert.ok(performance.now() - removedAtMs > 990, `${type} failed before the deadline`);
    }),
  );
  return `${urls.length} held POSTs reached the successor`;
};

/** The successor is listed before it listens. */
export const pacedRelease: Scenario = async (deployment) => {
  const [old = 0, port = 0] = await freePorts(2);
  await deployment.put(old, restarting(600_000));
  await deployment.lists({ port: old });
  await remove(deployment, old);
  const urls = [...deployment.routes].flatMap(([type, url]) =>
    Array<string>(type === 'Gateway' ? 160 : 10).fill(url),
  );
  const responses = Promise.all(urls.map((url, number) => post(`${url}/paced-${number}`)));
  await holds(deployment, urls.length);
  await deployment.put(port, restarting(0));
  await deployment.lists({ port });
  using successor = slowSuccessor(port);
  assert.deepEqual(new Set(await responses), new Set(['done']));
  await successor.prints(';', urls.length);
  assert.equal(successor.count(';'), urls.length);
  return `${urls.length} held POSTs arrived once`;
};

export const crash =
  (isCut: boolean): Scenario =>
  async (deployment) => {
    const { clientAddress } = await deployment.cluster.processes.waitForLeader();
    await using relay = await startSocketRelay(clientAddress);
    const provider = await deployment.provider(
      `rollcall.endpoints=${isCut ? relay.address : clientAddress}`,
      'rollcall.instance.id=killed',
      'rollcall.instance.ttl=10m',
    );
    await deployment.lists(provider);
    const accepted = relay.accepted();
    relay.cut();
    if (isCut) await provider.until('a new connection', () => relay.accepted() > accepted);
    const urls = [...deployment.routes.values()];
    // This leaves pooled connections, and gives the heartbeat time.
    for (const url of urls) assert.equal(await post(`${url}/work-100`), `${provider.port}`);

    const responses = provider
      .exited()
      .then(() => Promise.all(urls.map((url) => post(`${url}/held`))));
    const succeed = async (): Promise<string> => {
      const elapsedMs = await killAndWatch(clientAddress, provider, 'killed');
      await deployment.lists();
      await holds(deployment, urls.length);
      using successor = await serve(ok);
      await deployment.put(successor.port);
      assert.deepEqual(new Set(await responses), new Set(['ok']));
      return `it left after ${elapsedMs} ms, and ${urls.length} POSTs reached its successor`;
    };
    return (await Promise.all([succeed(), responses]))[0];
  };

/** A call that began before the policy arrived has no timeout, and is aborted instead. */
const fails = (url: string) => (): Promise<unknown> =>
  post(`${url}/late`, AbortSignal.timeout(10_000)).catch((error) => /: 50\d /.test(`${error}`));

export const heldWithinLimits: Scenario = async (deployment) => {
  using backend = await serve(ok);
  const gateway = new URL('/pay/held', deployment.routes.get('Gateway')).href;
  await deployment.put(backend.port, restarting(600_000));
  await deployment.lists(backend);
  await eventually('the discovered route', () => post(gateway), 'ok');
  await remove(deployment, backend.port);
  for (const type of ['OpenFeign', 'WebClient'])
    assert.doesNotMatch(await exchange(deployment, type, { ...POST, mode: 'limited' }), /^200/);
  // This outlasts a refresh of the gateway's routes.
  await deployment.cluster.rollcall('policy pay --call-timeout-ms 7s');
  try {
    await Promise.all(
      [...deployment.routes].map(([type, url]) =>
        eventually(`the end of ${type}`, fails(url), true),
      ),
    );
  } finally {
    await deployment.cluster.rollcall('policy pay --off');
  }
  const before = await heldBy(deployment);
  const response = post(gateway);
  await holds(deployment, before + 1);
  await deployment.put(backend.port);
  assert.equal(await response, 'ok');
  return 'the gateway kept its discovered route';
};

export const replacementOnReadiness: Scenario = async (deployment) => {
  let old = await startUntilReady(deployment, [CHECK_HEALTH]);
  await deployment.lists(old);
  await using traffic = new Traffic(deployment, 20);
  for (const check of [CHECK_HEALTH, CHECK_READINESS, CHECK_HEALTH]) {
    await traffic.reaches(old.port);
    const next = await startUntilReady(deployment, [check]);
    await old.stop();
    old = next;
  }
  await traffic.reaches(old.port);
  return await traffic.expectFailures(0);
};

export const readinessOfOtherServers: Scenario = async (deployment) => {
  for (const type of ['servlet', 'reactive']) {
    const [managementPort = 0] = await freePorts(1);
    for (const port of [0, managementPort]) {
      const own = [
        `management.server.port=${port}`,
        'management.server.address=127.0.0.1',
        ONE_SERVER,
      ];
      const provider = await startUntilReady(
        deployment,
        [CHECK_READINESS, `spring.main.web-application-type=${type}`, ...(port > 0 ? own : [])],
        APPLICATIONS.caller,
        port,
      );
      assert.equal(await statusOf(deployment, provider), 'HEALTHY', provider.output);
      await deployment.reset();
    }
  }
  return 'servlet and reactive, with and without a management port';
};

export const readinessWithoutTraffic: Scenario = async (deployment) => {
  const starts = async (status: string, ...properties: readonly string[]): Promise<void> => {
    const provider = await startUntilReady(deployment, properties);
    await provider.prints(NOT_USABLE);
    assert.equal(await statusOf(deployment, provider), status);
    await provider.stop();
  };
  await starts(
    'UNHEALTHY',
    'rollcall.instance.check-path=/wrong',
    'rollcall.instance.restart-timeout=0',
  );

  using stable = await serve(ok);
  await deployment.put(stable.port, { version: 'v1' });
  await deployment.cluster.rollcall('split pay v2=0');
  await starts('STARTING', CHECK_HEALTH, 'rollcall.instance.version=v2');
  await deployment.cluster.rollcall('split pay --off --force');

  const instance_id = `${stable.port}`;
  const maintenance = { maintenance: 'ON', force: true } as const;
  await deployment.admin.setStatus({ instance_id, ...maintenance, request_id: randomUUID() });
  await remove(deployment, stable.port);
  await starts('UNHEALTHY', CHECK_HEALTH, `rollcall.instance.id=${instance_id}`);
  return 'ready with a warning: a wrong check, 0 % of a split, maintenance mode';
};

export const readinessWithWrongCheck: Scenario = async (deployment) => {
  const provider = await deployment.launch(APPLICATIONS.provider, [
    'spring.application.name=pay',
    'management.endpoint.health.probes.enabled=true',
    'rollcall.instance.id=wrong',
    'rollcall.instance.check-path=/wrong',
  ]);
  const hasWarned = (): boolean => provider.count('not ready until the check passes') > 0;
  await provider.until('the warning', hasWarned, 3 * TIMEOUT_MS);
  const readiness = async (): Promise<number> => (await fetch(provider.url + READINESS)).status;
  assert.equal(await readiness(), 503);
  await deployment.cluster.rollcall('maintenance on wrong');
  await eventually('readiness', readiness, 200, provider);
  await deployment.cluster.rollcall('maintenance off wrong');
  return 'not ready after 30 s, until an operator took it out of rotation';
};
