// Observes the Spring application of a release as a provider, as a caller and as a gateway.
import assert from 'node:assert/strict';
import { freePorts } from '../../../support/free-ports.ts';
import type { Fixture } from '../clients/fixture.ts';
import { eventually } from '../eventually.ts';
import { Application, post } from '../spring/application.ts';
import { Recorder, recordOf } from './observations.ts';

const CLIENT_TYPES = ['RestTemplate', 'RestClient', 'WebClient', 'WebClientFilter', 'OpenFeign'];
/** Each failure is followed by a success, which keeps the circuit breaker closed. */
const PATHS = ['404', '500', '503', 'reset'].flatMap((path) => [path, '200']);
const INSTANCE = [
  'ttl=20s',
  'weight=7',
  'version=v2',
  'zone=a',
  'region=eu',
  'tags=blue,green',
  'metadata.team=pay',
  'ports.admin=9000',
  'check-path=/actuator/health',
].map((property) => `rollcall.instance.${property}`);
const ROUTE = ['id=pay', 'uri=lb://PAY', 'predicates[0]=Path=/pay/**', 'filters[0]=StripPrefix=1'];
/** The remedy in docs/reference/compatibility.md. */
const AS_IN_050 = 'rollcall.services.pay.resilience=false';

async function start(
  fixture: Fixture,
  command: readonly string[],
  properties: readonly string[],
): Promise<Application> {
  const [port = 0] = await freePorts(1);
  const all = ['spring.application.name=Order_Api', ...properties];
  return new Application(command, port, all, fixture.env);
}

/** Sends requests to two instances of pay through each URL, and then to none. */
async function calls(
  fixture: Fixture,
  caller: Application,
  method: string,
  paths: readonly string[],
): Promise<unknown> {
  await using one = new Recorder();
  await using other = new Recorder();
  const ports = [await one.listen(), await other.listen()].toSorted((a, b) => a - b);
  const lists = (expected: readonly number[]): Promise<void> =>
    eventually('the ports', () => post(`${caller.url}/ports`), JSON.stringify(expected), caller);
  const observed: Record<string, unknown> = {};
  const send = async (path: string, label: string): Promise<number> => {
    const response = await fetch(`${caller.url}/${path}`, { method });
    const body = await response.text();
    const requests = JSON.stringify([...one.take(), ...other.take()]);
    observed[label] = {
      status: response.status,
      body: response.ok && body,
      requests: JSON.parse(requests.replaceAll(String(caller.port), 'PORT')),
    };
    return response.status;
  };
  for (const prefix of paths) {
    for (const port of ports) await fixture.put('pay', `${prefix.length}-${port}`, { port });
    await lists(ports);
    assert.equal(await send(`${prefix}/200`, prefix), 200, caller.output);
    for (const [at, path] of PATHS.entries()) await send(`${prefix}/${path}`, `${prefix} ${at}`);
    for (const port of ports) await fixture.remove(`${prefix.length}-${port}`);
    await lists([]);
    await send(`${prefix}/200`, `${prefix} without instances`);
  }
  return observed;
}

export async function application(fixture: Fixture, command: readonly string[]): Promise<unknown> {
  using program = await start(fixture, command, INSTANCE);
  await program.started();
  await fixture.hasStatuses('order-api', ['HEALTHY']);
  const record = await recordOf(fixture, 'order-api');
  const paths = CLIENT_TYPES.map((type) => `call/${type}`);
  const outcomes = await calls(fixture, program, 'POST', paths);
  await post(`${program.url}/readiness/REFUSING_TRAFFIC`);
  const isHealthy = async (): Promise<boolean> =>
    (await fixture.instances('order-api'))[0]?.status === 'HEALTHY';
  await eventually('order-api to be healthy', isHealthy, false, program);
  await post(`${program.url}/readiness/ACCEPTING_TRAFFIC`);
  await fixture.hasStatuses('order-api', ['HEALTHY']);
  await program.stop();
  assert.deepEqual(await fixture.instances('order-api'), []);
  return { record, outcomes, exit: await program.exited() };
}

/** Without a circuit breaker, fewer than 10 of 80 requests have a probability below 1e-12. */
async function failingInstance(fixture: Fixture, url: string): Promise<unknown> {
  await using healthy = new Recorder();
  await using failing = new Recorder();
  failing.isFailing = true;
  const ports = [await healthy.listen(), await failing.listen()];
  for (const port of ports) await fixture.put('pay', String(port), { port });
  const count = async (): Promise<number> => JSON.parse(await post(`${url}/ports`)).length;
  await eventually('the number of instances', count, 2);
  let errors = 0;
  for (let sent = 0; sent < 80; sent++) {
    const response = await fetch(`${url}/pay/200`);
    if (!response.ok) errors++;
    await response.text();
  }
  return {
    isRetried: errors === 0,
    isAvoided: failing.take().length < 10,
    isProbed: healthy.hadEmptyConnection || failing.hadEmptyConnection,
  };
}

/** Sends GETs, which the starter repeats from 0.6.0 on. */
export async function gateway(
  fixture: Fixture,
  command: readonly string[],
  version: string,
): Promise<unknown> {
  const route = ROUTE.map((one) => `spring.cloud.gateway.server.webflux.routes[0].${one}`);
  const remedies = version === '0.5.0' ? [AS_IN_050] : [];
  using program = await start(fixture, command, ['rollcall.register=false', ...route, ...remedies]);
  await program.started();
  const outcomes = await calls(fixture, program, 'GET', ['pay']);
  return { outcomes, failure: await failingInstance(fixture, program.url) };
}
