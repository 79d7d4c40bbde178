// A whole application, set up by the guide: a gateway calls orders, which calls stock. Each has
// Actuator, Spring Security and Micrometer Tracing. Deployments wait only for readiness.
import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { type Application, APPLICATIONS, propertiesIn } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';

const REQUESTS_PER_SECOND = 6;
const FREEZE_MS = 42_000;
/** Twice what the Node SDK fails in such a freeze. Round robin fails about 35. */
const MAX_FAILURES_IN_FREEZE = 8;

const GATEWAY = [
  'routes[0].id=orders',
  'routes[0].uri=lb://orders',
  'routes[0].predicates[0]=Path=/orders',
  'httpclient.response-timeout=10s',
].map((property) => `spring.cloud.gateway.server.webflux.${property}`);

interface Hop {
  readonly port: number;
  /** The user and the trace id. */
  readonly caller: string;
}

function tokenOf(user: string, key: KeyObject): string {
  const signed = [{ alg: 'RS256' }, { sub: user }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${sign('sha256', Buffer.from(signed), key).toString('base64url')}`;
}

/** Orders as a new user in a new trace, which all three must see. Resolves with the two ports. */
async function order(gateway: Application, key: KeyObject, ms = 20): Promise<readonly number[]> {
  const [user = '', trace, span] = [4, 16, 8].map((size) => randomBytes(size).toString('hex'));
  const response = await fetch(`${gateway.url}/orders?ms=${ms}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${tokenOf(user, key)}`,
      traceparent: `00-${trace}-${span}-01`,
    },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const body = await response.text();
  if (!response.ok) throw new Error(`status ${response.status} ${body}`);
  const hops = JSON.parse(body) as readonly Hop[];
  const callers = [response.headers.get('x-caller'), ...hops.map(({ caller }) => caller)];
  assert.deepEqual(callers, Array<string>(3).fill(`${user} ${trace}`));
  return hops.map(({ port }) => port);
}

/** Sends at a fixed rate, however many requests are in flight. */
class Customers implements Disposable {
  sent = 0;
  readonly #failures: string[] = [];
  readonly #served = new Set<number>();
  readonly #requests: Promise<unknown>[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(send: () => Promise<readonly number[]>) {
    const record = async (): Promise<void> => {
      this.sent++;
      try {
        for (const port of await send()) this.#served.add(port);
      } catch (error) {
        this.#failures.push(messageOf(error));
      }
    };
    this.#timer = setInterval(() => this.#requests.push(record()), 1000 / REQUESTS_PER_SECOND);
  }

  reach(service: Application): Promise<void> {
    this.#served.clear();
    return service.until('a response from the instance', () => this.#served.has(service.port));
  }

  /** Waits for the requests in flight, and resolves with the failures since the last call. */
  async failures(): Promise<readonly string[]> {
    await Promise.all(this.#requests.splice(0));
    return this.#failures.splice(0);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

const statusOf = ({ url }: Application, path: string): Promise<number> =>
  fetch(`${url}/actuator${path}`).then(
    ({ status }) => status,
    () => 0,
  );

async function deploy(
  deployment: Deployment,
  name: string,
  shared: readonly string[],
): Promise<Application> {
  const properties = [
    `spring.application.name=${name}`,
    ...propertiesIn('guides/spring.md', 'check-path'),
    ...shared,
  ];
  const application = await (name === 'gateway'
    ? deployment.launch([...APPLICATIONS.gateway, 'storefront'], [...properties, ...GATEWAY])
    : deployment.launch([...APPLICATIONS.provider, 'storefront', 'apache'], properties));
  const isReady = async (): Promise<boolean> =>
    (await statusOf(application, '/health/readiness')) === 200;
  await application.until('readiness', isReady, 2 * TIMEOUT_MS);
  assert.doesNotMatch(application.output, /callers cannot use it yet/);
  return application;
}

export const storefront: Scenario = async (deployment) => {
  const { cluster } = deployment;
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const [keyFile, disk] = [join(cluster.directory, 'jwt.pem'), join(cluster.directory, 'disk')];
  writeFileSync(keyFile, publicKey.export({ type: 'spki', format: 'pem' }));
  mkdirSync(disk);
  const start = (name: string): Promise<Application> =>
    deploy(deployment, name, [
      `spring.security.oauth2.resourceserver.jwt.public-key-location=file:${keyFile}`,
      `management.health.diskspace.path=${disk}`,
      'spring.reactor.context-propagation=auto',
    ]);

  const [gateway, oldStock] = await Promise.all([start('gateway'), start('stock')]);
  for (const one of [gateway, oldStock]) assert.equal(await statusOf(one, ''), 401);
  const send = (ms?: number): Promise<readonly number[]> => order(gateway, privateKey, ms);
  for (let call = 0; call < 3; call++) await assert.rejects(send(), /status 503/);

  const oldOrders = await start('orders');
  using customers = new Customers(send);
  const expectNoFailure = async (step: string): Promise<void> =>
    assert.deepEqual(await customers.failures(), [], step);
  await customers.reach(oldOrders);
  await expectNoFailure('the first requests');

  // The indicator stays down, so every later step includes it.
  rmdirSync(disk);
  for (const one of [gateway, oldOrders, oldStock])
    assert.equal(await statusOf(one, '/health'), 503);

  const replace = async (name: string, old: Application): Promise<Application> => {
    const successor = await start(name);
    await old.stop();
    await customers.reach(successor);
    await expectNoFailure(`the replacement of ${name}`);
    return successor;
  };
  await replace('orders', oldOrders);
  const stock = await replace('stock', oldStock);
  await customers.reach(await start('stock'));

  // A slow order shows whether the policy has arrived.
  const isSlowOrderServed = (): Promise<boolean> => send(7000).then(Boolean, () => false);
  await cluster.rollcall('policy orders --call-timeout-ms 20s');
  await cluster.rollcall('policy stock --call-timeout-ms 5s');
  await eventually('the success of a slow order', isSlowOrderServed, false);
  await expectNoFailure('the short call timeout');
  await cluster.rollcall('policy stock --call-timeout-ms 20s');
  await eventually('the success of a slow order', isSlowOrderServed, true);
  await expectNoFailure('the long call timeout');

  const sentBefore = customers.sent;
  stock.kill('SIGSTOP');
  await delay(FREEZE_MS);
  stock.kill('SIGCONT');
  const sent = customers.sent - sentBefore;
  const failures = await customers.failures();
  const summary = `${failures.length} of ${sent} requests failed in the freeze`;
  assert.ok(failures.length <= MAX_FAILURES_IN_FREEZE, [summary, ...failures].join('\n'));
  for (const failure of failures) assert.match(failure, /^status 50[04]/);
  await customers.reach(stock);
  await expectNoFailure('the return of the frozen instance');

  assert.equal(gateway.count('No servers available for service: orders. See rollcall explain'), 1);
  return `${summary}, and none of the other ${customers.sent - sent}`;
};
