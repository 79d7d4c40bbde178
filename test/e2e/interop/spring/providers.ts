// The startup, readiness and shutdown of an application with the starter.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { tempDir } from '../../../support/disposable.ts';
import { Certificates } from '../../../support/certificates.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { bodyOf } from '../../../support/spawned-program.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { post, propertiesIn } from './application.ts';
import type { Scenario } from './deployment.ts';
import { offer, ok, serve } from './exchange.ts';
import { consulAddress, duringOutage } from './traffic.ts';

const PHASE_TIMEOUT = 'spring.lifecycle.timeout-per-shutdown-phase';

export const lifecycle: Scenario = async (deployment) => {
  const fields = ['id=own', 'zone=a', 'tags=x,y', 'metadata.team=shop', 'ttl=2m'];
  const provider = await deployment.provider(
    ...[...fields, 'check-path=/actuator/health'].map((field) => `rollcall.instance.${field}`),
    'spring.cloud.consul.discovery.service-name=orders',
    'management.endpoint.health.show-details=always',
    'rollcall.drain-timeout=2m',
    `${PHASE_TIMEOUT}=2m`,
  );
  await deployment.lists(provider);
  const [own] = (await deployment.admin.listInstances({ selector: { services: ['pay'] } }))
    .instances;
  assert.deepEqual(
    [
      own?.instance_id,
      own?.zone,
      own?.tags,
      own?.metadata,
      own?.ttl_ms,
      own?.checks[0]?.http?.path,
    ],
    ['own', 'a', ['x', 'y'], { team: 'shop' }, 120_000, '/actuator/health'],
  );
  assert.match(provider.output, /service-name is ignored: use rollcall.instance.service/);
  const health = async (): Promise<string> =>
    (await fetch(`${provider.url}/actuator/health`)).text();
  await eventually('the discovery indicator', async () => /"services":/.test(await health()), true);
  await post(`${provider.url}/readiness/REFUSING_TRAFFIC`);
  await deployment.lists();
  await post(`${provider.url}/readiness/ACCEPTING_TRAFFIC`);
  await deployment.lists(provider);

  const response = post(`${deployment.routes.get('RestTemplate')}/hold`);
  await provider.prints('holding a request');
  provider.kill('SIGTERM');
  await deployment.lists();
  assert.equal(await bodyOf(provider.port, '/release'), 'true');
  assert.equal(await response, 'released');
  await provider.exited();
  assert.match(provider.output, /drained own[^]*Commencing graceful shutdown/);
  return 'the port accepted a connection during the drain';
};

export const secureServer: Scenario = async (deployment) => {
  using certificates = new Certificates();
  certificates.issue('pay');
  const [managementPort] = await freePorts(1);
  const provider = await deployment.provider(
    `server.ssl.certificate=${certificates.path('pay.crt')}`,
    `server.ssl.certificate-private-key=${certificates.path('pay.key')}`,
    `management.server.port=${managementPort}`,
    'management.server.address=127.0.0.1',
    'management.server.base-path=/manage',
    ...propertiesIn('guides/spring.md', 'check-path'),
  );
  await deployment.lists(provider);
  const { instances } = await deployment.admin.listInstances({ selector: { services: ['pay'] } });
  assert.deepEqual(
    instances.map(({ metadata, checks: [one] }) => [metadata, one?.http?.port, one?.http?.tls]),
    [[{ secure: 'true', 'management.port': `${managementPort}` }, managementPort, true]],
  );
  return 'the check passes';
};

export const startInOutage: Scenario = async (deployment) => {
  using directory = tempDir('spring-cache');
  using backend = await serve(ok);
  await offer(deployment, backend);
  const file = join(directory.path, 'lists');
  const shared = [`rollcall.cache-file=${file}`, 'rollcall.instance.service=cart'];
  const first = await deployment.provider(...shared);
  await first.prints('set rollcall.instance.check-path=/actuator/health/readiness');
  await post(`${first.url}/call/RestTemplate/saved`);
  await first.stop();
  assert.ok(existsSync(file));
  const [second, readyMs] = await duringOutage(deployment, async () => {
    const started = await deployment.provider(
      `rollcall.cache-file=${file}`,
      'server.servlet.context-path=/api',
      'management.endpoint.health.probes.enabled=true',
      'rollcall.instance.check-path=/actuator/health',
    );
    const [startMs, url] = [performance.now(), `${started.url}/api`];
    await eventually(
      'readiness',
      async () => (await fetch(`${url}/actuator/health/readiness`)).ok,
      true,
    );
    const elapsedMs = Math.round(performance.now() - startMs);
    assert.equal(started.count('registration continues'), 0);
    assert.equal(await post(`${url}/call/RestTemplate/restored`), 'ok');
    await started.prints('registration continues');
    return [started, elapsedMs] as const;
  });
  await second.prints('registered pay');
  await deployment.lists(backend, second);
  return `ready after ${readyMs} ms`;
};

export const idleExit: Scenario = async (deployment) => {
  const provider = await deployment.provider();
  await deployment.lists(provider);
  const stopMs = await provider.stop();
  assert.ok(stopMs < 2000 && provider.count('drained') === 1, `${stopMs} ms\n${provider.output}`);
  return `${stopMs} ms`;
};

export const longDrain: Scenario = async (deployment) => {
  const provider = await deployment.provider(`${PHASE_TIMEOUT}=2s`);
  await deployment.lists(provider);
  const response = assert.rejects(post(`${deployment.routes.get('RestClient')}/hold`));
  await provider.prints('holding a request');
  await Promise.all([provider.stop(), response]);
  const warning = `rollcall.drain-timeout (15000 ms) and ${PHASE_TIMEOUT} (2000 ms)`;
  assert.equal(provider.count(warning), 1, provider.output);
  return warning;
};

export const failedStartups: Scenario = async (deployment) => {
  const cases = [
    [['consul'], consulAddress(deployment), 'spring-cloud-starter-consul-discovery also provides'],
    [[], ['rollcall.endpoints=localhost'], 'endpoints (ROLLCALL_ENDPOINTS): invalid address'],
    [[], ['rollcall.instance.ttl=1ms'], 'ttl_ms'],
    [[], ['rollcall.instance.weight=0'], 'weight: 0 is not allowed'],
  ] as const;
  for (const [profiles, properties, message] of cases) {
    const all = ['spring.application.name=pay', ...properties];
    const application = await deployment.launch(['rollcall', 'web', ...profiles], all);
    assert.equal(await application.exited(TIMEOUT_MS), 1, application.output);
    assert.ok(application.count(message) > 0, application.output);
  }
  return cases.map(([, , message]) => message).join('; ');
};
