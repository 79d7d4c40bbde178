// What applications that were written for another registry rely on.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, rmdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { tempDir } from '../../../support/disposable.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { APPLICATIONS, post, propertiesIn } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';

const GUIDE = 'guides/spring.md';

async function instancesOf({ admin }: Deployment) {
  return (await admin.listInstances({ selector: { services: ['pay'] } })).instances;
}

/** Responds to every request with this JSON. */
export async function serveJson(body: unknown): Promise<{ port: number } & Disposable> {
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' });
    response.end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: () => server.close() };
}

export const sharedIndicator: Scenario = async (deployment) => {
  using directory = tempDir('spring-health');
  const disk = join(directory.path, 'disk');
  mkdirSync(disk);
  const indicator = `management.health.diskspace.path=${disk}`;
  const [guided, whole] = await Promise.all([
    deployment.provider(indicator, ...propertiesIn(GUIDE, 'check-path')),
    deployment.provider(indicator, 'rollcall.instance.check-actuator=true'),
  ]);
  const healthy = async (): Promise<string> => {
    const selector = { services: ['pay'], healthy_only: true };
    const { instances } = await deployment.admin.listInstances({ selector });
    return instances.map(({ port }) => port).join();
  };
  await eventually('both instances', async () => (await healthy()).includes(','), true);
  const warning = /one shared health indicator.*\/actuator\/health\/readiness/;
  assert.match(whole.output, warning);
  assert.doesNotMatch(guided.output, warning);
  rmdirSync(disk);
  assert.equal((await fetch(`${guided.url}/actuator/health`)).status, 503);
  await eventually('the healthy instances', healthy, `${guided.port}`);
  const checks = (await instancesOf(deployment)).find(({ port }) => port === guided.port)?.checks;
  assert.equal(checks?.[0]?.http?.path, '/actuator/health/readiness');
  return 'only the check of the whole health endpoint fails';
};

export const leftoverSwitches: Scenario = async (deployment) => {
  const absent = ['eureka.client.enabled', 'spring.cloud.consul.discovery.enabled'];
  const provider = await deployment.provider(
    ...absent.map((name) => `${name}=false`),
    'spring.cloud.consul.enabled=true',
    'rollcall.register=true',
  );
  for (const name of absent)
    assert.equal(provider.count(`${name}=false is ignored: use rollcall.enabled=false`), 1, name);
  assert.equal(provider.count('is ignored'), absent.length);
  await provider.prints('registered pay');
  return 'each has a warning';
};

export const forbiddenRegistration: Scenario = async (deployment) => {
  const name = 'spring.application.name=pay';
  for (const property of [
    'eureka.client.enabled=false',
    'eureka.client.registerWithEureka=false',
    'spring.cloud.consul.discovery.register=false',
  ]) {
    const application = await deployment.launch(APPLICATIONS.provider, [name, property]);
    assert.equal(await application.exited(TIMEOUT_MS), 1, application.output);
    assert.match(application.output, /=false does not apply to Rollcall: set rollcall\.register/);
    assert.equal(application.count('registered pay'), 0, application.output);
  }
  const off = 'eureka.client.enabled=false';
  await deployment.provider(off, 'rollcall.register=false');
  assert.deepEqual(await instancesOf(deployment), []);
  return 'the startup fails until rollcall.register decides';
};

export const registrationBean: Scenario = async (deployment) => {
  const provider = await deployment.provider('rollcall.instance.zone=a');
  await provider.prints('registered pay');
  const [own] = await instancesOf(deployment);
  const described = `pay ${provider.url} {zone=a}`;
  assert.equal(await post(`${provider.url}/registration`), `${described} ${own?.instance_id}`);
  assert.equal(provider.count(`created with ${described}`), 1, provider.output);
  return described;
};

export const monitor: Scenario = async (deployment) => {
  using backend = await serveJson('healthy');
  using failing = await serveJson('unhealthy');
  const checks = [{ name: 'own', reported: { ttl_ms: 600_000 }, initial_status: 'CRITICAL' }];
  await deployment.put(failing.port, { checks });
  const properties = ['rollcall.register=false', ...propertiesIn(GUIDE, 'include-unhealthy')];
  // WebClient reads the reactive DiscoveryClient.
  const { url } = await (await deployment.launch(APPLICATIONS.caller, properties)).started();
  const lists = (...ports: number[]): Promise<unknown> =>
    eventually(
      'the ports',
      () => post(`${url}/ports`),
      JSON.stringify(ports.toSorted((a, b) => a - b)),
    );
  await lists(failing.port);
  await assert.rejects(post(`${url}/call/RestTemplate/none`));
  await deployment.put(backend.port);
  await lists(failing.port, backend.port);
  for (const type of ['RestTemplate', 'WebClient'])
    for (let call = 0; call < 20; call++)
      assert.equal(await post(`${url}/call/${type}/any`), '"healthy"');
  await deployment.admin.deregister({ instance_id: `${failing.port}` });
  await lists(backend.port);
  return 'the unhealthy instance is listed, and gets no request';
};

export const configServer: Scenario = async (deployment) => {
  const source = { 'remote.weight': '7' };
  using server = await serveJson({
    name: 'pay',
    profiles: ['default'],
    propertySources: [{ name: 'test', source }],
  });
  await deployment.put(server.port, { service_name: 'configserver' });
  const properties = [
    'spring.application.name=pay',
    `rollcall.instance.weight=\${remote.weight}`,
    'management.endpoints.web.exposure.include=health,refresh',
    ...propertiesIn(GUIDE, 'configserver:'),
  ];
  const application = await deployment.launch([...APPLICATIONS.provider, 'config'], properties);
  await (await application.started()).prints('registered pay');
  assert.equal((await instancesOf(deployment))[0]?.weight, 7);
  source['remote.weight'] = '8';
  assert.match(await post(`${application.url}/actuator/refresh`), /remote\.weight/);
  await deployment.admin.deregister({ instance_id: `${server.port}` });
  return 'the instance has its weight from the config server';
};

export const configServerByUri: Scenario = async (deployment) => {
  const source = { 'rollcall.instance.weight': '7' };
  using server = await serveJson({ name: 'pay', propertySources: [{ name: 'test', source }] });
  const launch = (...properties: string[]) =>
    deployment.launch(
      [...APPLICATIONS.provider, 'config'],
      ['spring.application.name=pay', ...properties],
    );
  const discovering = await launch(...propertiesIn(GUIDE, 'configserver:'));
  assert.equal(await discovering.exited(TIMEOUT_MS), 1, discovering.output);
  assert.match(
    discovering.output,
    /ConfigServerInstanceProvider\$Function has not been registered/,
  );
  const direct = await launch(`spring.config.import=configserver:http://127.0.0.1:${server.port}`);
  await (await direct.started()).prints('registered pay');
  assert.equal((await instancesOf(deployment))[0]?.weight, 7);
  return 'a lookup fails the startup, and a URI works';
};
