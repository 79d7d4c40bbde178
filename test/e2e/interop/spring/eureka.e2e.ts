// The migration of docs/guides/eureka.md, against Spring Cloud Netflix's server and client.
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { describe } from 'vitest';
import { FULL, scenario } from '../../../support/scenario.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { type Application, NEWEST, OLDEST, post, propertiesIn } from './application.ts';
import {
  DEFAULT_TIMINGS,
  EurekaDeployment,
  SHORT_TIMINGS,
  type Stage,
} from './eureka-deployment.ts';
import { serveJson } from './existing-applications.ts';
import { Traffic } from './traffic.ts';

type Scenario = (deployment: EurekaDeployment) => Promise<string>;

/** The paths on which each application calls another. */
const CALLS = {
  shop: ['call/RestTemplate', 'call/RestClient', 'call/WebClient', 'call/OpenFeign'],
  pay: ['call/Shop'],
  gateway: ['static', 'PAY', 'SHOP'],
};

function trafficFrom(caller: Application, paths: readonly string[]): Traffic {
  const routes = new Map(paths.map((path) => [path, `${caller.url}/${path}`]));
  return new Traffic({ routes, callers: [caller] }, 20);
}

class AllTraffic implements AsyncDisposable {
  readonly started: Traffic[] = [];

  async [Symbol.asyncDispose](): Promise<void> {
    for (const traffic of this.started) await traffic[Symbol.asyncDispose]();
  }
}

async function canCall(caller: Application, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const call = () => post(`${caller.url}/${path}/work-0`).then(() => 'served', String);
    await eventually(path, call, 'served', caller);
  }
}

async function lists(callers: readonly Application[], ...providers: Application[]): Promise<void> {
  const ports = JSON.stringify(providers.map(({ port }) => port).toSorted((a, b) => a - b));
  for (const caller of callers)
    await eventually('the ports of pay', () => post(`${caller.url}/ports`), ports, caller);
}

const migration: Scenario = async (deployment) => {
  const { waitMs } = deployment.timings;
  await using all = new AllTraffic();
  const load = (application: Application, name: keyof typeof CALLS): Traffic => {
    const traffic = trafficFrom(application, CALLS[name]);
    all.started.push(traffic);
    return traffic;
  };
  const [gateway, ...services] = await Promise.all([
    deployment.gateway().then((application) => ({ name: 'gateway' as const, application })),
    ...(['shop', 'pay'] as const).map(async (name) => ({
      name,
      application: await deployment.run(name, 'eureka'),
    })),
  ]);
  for (const { name, application } of [gateway, ...services])
    await canCall(application, CALLS[name]);
  load(gateway.application, 'gateway');
  const replicas = services.map((one) => ({ ...one, traffic: load(one.application, one.name) }));
  const deploy = async (from: Stage, to: Stage): Promise<void> => {
    for (const replica of replicas) {
      const { name, application: old, traffic } = replica;
      replica.application = await deployment.run(name, to);
      replica.traffic = load(replica.application, name);
      if (to !== 'eureka') await replica.application.prints(`registered ${name}`);
      if (from === 'eureka') await deployment.takeOutOfService(name, old);
      // The guide prescribes this time, and no event.
      if (from === 'eureka' || to === 'eureka') await delay(waitMs);
      await traffic.expectFailures(0);
      old.kill('SIGTERM');
      await old.exited(waitMs + TIMEOUT_MS);
    }
  };
  await deploy('eureka', 'both');
  await deploy('both', 'rollcall');
  await deploy('rollcall', 'both');
  await delay(waitMs);
  await deploy('both', 'eureka');
  for (const traffic of all.started) await traffic.expectFailures(0);
  return `0 of ${all.started.reduce((sum, { sent }) => sum + sent, 0)} requests failed`;
};

const withoutProperty: Scenario = async (deployment) => {
  const [shop, pay, both] = await Promise.all([
    deployment.run('shop', 'eureka'),
    deployment.run('pay', 'rollcall'),
    deployment.launch('cart', 'both', ['rollcall.eureka.enabled=false']),
  ]);
  assert.equal(await both.exited(TIMEOUT_MS), 1, both.output);
  assert.match(both.output, /also provides service discovery.*rollcall\.eureka\.enabled=true/);
  await pay.prints('registered pay');
  await deployment.reports('shop', shop, 'UP');
  await assert.rejects(post(`${shop.url}/call/RestTemplate/work-0`), /500/);
  await assert.rejects(post(`${pay.url}/call/Shop/work-0`), /500/);
  await shop.prints('No instances available for pay');
  await pay.prints('No instances available for shop');
  return 'neither service finds the other, and both starters fail the startup';
};

const shutdownDelay: Scenario = async (deployment) => {
  const [delayed, immediate] = await Promise.all([
    deployment.run('pay', 'both', ['eureka.client.healthcheck.enabled=true']),
    deployment.run('shop', 'both', ['rollcall.eureka.shutdown-delay=0']),
  ]);
  await deployment.reports('pay', delayed, 'UP');
  await deployment.reports('shop', immediate, 'UP');
  const stale = await deployment.run('cart', 'eureka', [
    'eureka.client.registry-fetch-interval-seconds=3600',
  ]);
  await canCall(stale, CALLS.pay);
  await immediate.stop();
  await assert.rejects(post(`${stale.url}/call/Shop/work-0`), /500/);
  const patient = await deployment.run('pay', 'both', [
    'eureka.client.healthcheck.enabled=true',
    'management.endpoint.health.probes.enabled=false',
    'rollcall.eureka.shutdown-delay=1h',
    'spring.lifecycle.timeout-per-shutdown-phase=1s',
  ]);
  await deployment.reports('pay', patient, 'UP');
  await lists([delayed], delayed, patient);
  patient.kill('SIGTERM');
  await deployment.reports('pay', patient, 'DOWN');
  await lists([delayed, patient], delayed);
  assert.equal(await post(`${patient.url}/work-2000`), `${patient.port}`);
  assert.equal(await post(`${patient.url}/call/OpenFeign/work-0`), `${delayed.port}`);
  await deployment.reports('pay', patient, 'DOWN');
  return 'the provider is DOWN in Eureka, and still serves and calls';
};

const union: Scenario = async (deployment) => {
  const both = await deployment.run('pay', 'both', ['rollcall.instance.restart-timeout=0']);
  await deployment.reports('pay', both, 'UP');
  // The only Registration bean is Eureka's.
  assert.match(await post(`${both.url}/registration`), /^pay http:\/\/localhost:/);
  // Their first fetch from Eureka has the provider.
  const callers = await Promise.all([deployment.run('shop', 'both'), deployment.gateway()]);
  const [shop, gateway] = callers;
  await lists(callers, both);
  await post(`${both.url}/readiness/REFUSING_TRAFFIC`);
  await lists(callers);
  for (const url of [`${gateway.url}/static`, ...CALLS.shop.map((path) => `${shop.url}/${path}`)])
    await assert.rejects(post(`${url}/work-0`));
  await post(`${both.url}/readiness/ACCEPTING_TRAFFIC`);
  const [old, moved] = await Promise.all([
    deployment.run('pay', 'eureka'),
    deployment.run('pay', 'rollcall'),
  ]);
  await lists(callers, both, old, moved);
  await using direct = trafficFrom(shop, CALLS.shop);
  await using routed = trafficFrom(gateway, ['static']);
  for (const traffic of [direct, routed]) {
    for (const { port } of [both, old, moved]) await traffic.reaches(port);
    await traffic.expectFailures(0);
  }
  both.killTree();
  const { admin } = deployment.rollcall;
  const { instances } = await admin.listInstances({ selector: { services: ['pay'] } });
  const killed = instances.find(({ port }) => port === both.port);
  await admin.deregister({ instance_id: killed?.instance_id ?? '' });
  await lists(callers, old, moved);
  await deployment.reports('pay', both, 'UP');
  return 'three replicas count once each, and a stale entry of Eureka stays hidden';
};

const outages: Scenario = async (deployment) => {
  const { processes } = deployment.rollcall.cluster;
  // cart sends no requests, so its circuit breaker hides nothing.
  const [shop, cart, first] = await Promise.all([
    deployment.run('shop', 'both'),
    deployment.run('cart', 'both'),
    // It will stop during the outage, and Rollcall will list it for the rest of the test.
    deployment.run('pay', 'both', ['rollcall.instance.ttl=10m']),
  ]);
  const callers = [shop, cart];
  await first.prints('registered pay');
  await lists(callers, first);
  await using traffic = trafficFrom(shop, CALLS.shop);
  await Promise.all(processes.nodes.map((node) => node.kill()));
  const second = await deployment.run('pay', 'both');
  await traffic.reaches(second.port);
  await lists(callers, first, second);
  assert.equal(await post(`${second.url}/call/Shop/work-0`), `${shop.port}`);
  await first.stop();
  await lists(callers, second);
  await traffic.reaches(second.port);
  await processes.startStopped();
  await second.prints('registered pay');
  deployment.server.killTree();
  const third = await deployment.run('pay', 'both');
  await traffic.reaches(third.port);
  await lists(callers, second, third);
  return await traffic.expectFailures(0);
};

const configWith = (remote: string) =>
  serveJson({ name: 'pay', propertySources: [{ name: 'test', source: { remote } }] });

const configServer: Scenario = async (deployment) => {
  using old = await configWith('eureka');
  using moved = await configWith('rollcall');
  const instance = {
    instanceId: `${old.port}`,
    app: 'CONFIGSERVER',
    vipAddress: 'configserver',
    hostName: '127.0.0.1',
    ipAddr: '127.0.0.1',
    port: { $: old.port, '@enabled': true },
    status: 'UP',
    dataCenterInfo: { '@class': 'com.netflix.appinfo.MyDataCenterInfo', name: 'MyOwn' },
    leaseInfo: { durationInSecs: 3600 },
  };
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'POST', headers, body: JSON.stringify({ instance }) };
  assert.equal((await fetch(`${deployment.url}/apps/CONFIGSERVER`, request)).status, 204);
  await deployment.reports('configserver', old, 'UP');
  const usesServerIn = async (registry: string, ...overrides: string[]): Promise<void> => {
    const properties = [
      ...propertiesIn('guides/spring.md', 'configserver:'),
      `eureka.instance.metadata-map.source=\${remote:none}`,
      ...overrides,
    ];
    const application = await deployment.run('pay', 'both', properties, ['web', 'config']);
    assert.match(await post(`${application.url}/registration`), new RegExp(`source=${registry}`));
    application.killTree();
  };
  await usesServerIn('eureka');
  await deployment.rollcall.put(moved.port, { service_name: 'configserver' });
  await usesServerIn('rollcall');
  await usesServerIn('eureka', 'rollcall.eureka.enabled=false', 'rollcall.enabled=false');
  await usesServerIn(
    'rollcall',
    'rollcall.eureka.enabled=false',
    'eureka.client.enabled=false',
    `rollcall.instance.metadata.source=\${remote:none}`,
  );
  await Promise.all(deployment.rollcall.cluster.processes.nodes.map((node) => node.kill()));
  await usesServerIn('eureka');
  return 'Rollcall comes first, and Eureka is the fallback';
};

const warnings: Scenario = async (deployment) => {
  const zone = 'eureka.instance.metadata-map.zone=a';
  const [both, off, released, absent] = await Promise.all([
    deployment.run('pay', 'both', [zone, 'rollcall.instance.host=127.0.0.1']),
    deployment.run('pay', 'both', ['eureka.client.enabled=false', 'rollcall.register=true']),
    deployment.run('pay', 'both', ['eureka.client.enabled=false', 'rollcall.eureka.enabled=false']),
    deployment.run('pay', 'rollcall', ['rollcall.eureka.enabled=true']),
  ]);
  assert.doesNotMatch(both.output, /is ignored|hostname applies only/);
  assert.match(both.output, /zone applies only to Eureka: see rollcall\.instance\.metadata/);
  assert.match(off.output, /eureka\.client\.enabled=false applies only to Eureka/);
  assert.doesNotMatch(released.output, /eureka\.client\.enabled=false/);
  assert.match(absent.output, /rollcall\.eureka\.enabled is ignored/);
  await lists([both, off, released, absent], both, off, released, absent);
  return 'each application registers, with its warning';
};

const RELEASES = [
  { release: NEWEST, timings: DEFAULT_TIMINGS },
  { release: OLDEST, timings: SHORT_TIMINGS },
];

for (const { release, timings } of RELEASES) {
  describe(`Boot ${release.boot}`, () => {
    const add = (name: string, run: Scenario, own = SHORT_TIMINGS): void => {
      const body = async (): Promise<string> => {
        await using deployment = await EurekaDeployment.start(release, own);
        return await run(deployment);
      };
      scenario(name, body, release === NEWEST && run === union ? {} : FULL);
    };
    add('providers are the union of both registries, and Rollcall decides', union);
    add('without the property, a moved service is cut off', withoutProperty);
    add("a provider outlasts the caches of Eureka's callers", shutdownDelay);
    add('either registry may be unavailable', outages);
    if (release === NEWEST) add('the config server is found in either registry', configServer);
    add('a property that applies to one registry has a warning', warnings);
    add('the migration and its rollback fail no request', migration, timings);
  });
}
