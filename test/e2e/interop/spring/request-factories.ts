// The call policy's timeout with each HTTP client.
import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { maven } from '../clients/java.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { cached } from '../install.ts';
import { post, withJvmOptions } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';
import { offer, serve } from './exchange.ts';

export const PROFILES = ['rollcall', 'web', 'factories'] as const;

const AGENT_VERSION = '2.34.0';
const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const TIMED_OUT =
  'java.net.SocketTimeoutException: the call has exceeded the timeout of its call policy';

/** Resolves with the JVM options of an agent that exports nothing. */
async function agentOptions(): Promise<string> {
  const name = `opentelemetry-javaagent-${AGENT_VERSION}`;
  const artifact = `io.opentelemetry.javaagent:opentelemetry-javaagent:${AGENT_VERSION}`;
  const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy';
  const directory = await cached(name, (cwd) =>
    maven(cwd, `mvn ${goal} -Dartifact=${artifact} -DoutputDirectory=.`),
  );
  const exporters = ['traces', 'metrics', 'logs'].map((kind) => `-Dotel.${kind}.exporter=none`);
  return [`-javaagent:${join(directory, `${name}.jar`)}`, ...exporters].join(' ');
}

type Client = readonly [type: string, factory: string];

async function clientsOf({ callers }: Deployment): Promise<readonly Client[]> {
  const factories = (await post(`${callers[0]?.url}/factories`)).split(',');
  return ['RestTemplate', 'RestClient'].flatMap((type) =>
    factories.map((factory) => [type, factory] as const),
  );
}

async function send(
  { callers }: Pick<Deployment, 'callers'>,
  [type, factory]: Client,
  origin: string,
  method = 'GET',
): Promise<string> {
  const query = new URLSearchParams({ type, method, url: `${origin}/?${factory}` });
  const response = await fetch(`${callers[0]?.url}/factory?${query.toString()}`, {
    method: 'POST',
    headers: { traceparent: `00-${TRACE}-00f067aa0ba902b7-01`, baggage: 'user=ada' },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  return response.text();
}

async function setTimeoutOfPay(
  { cluster, callers }: Deployment,
  seconds: number,
): Promise<AsyncDisposable> {
  await cluster.rollcall(`policy pay --call-timeout-ms ${seconds}s`);
  await eventually("the caller's timeout", () => post(`${callers[0]?.url}/timeout`), `${seconds}`);
  return {
    [Symbol.asyncDispose]: async () => {
      await cluster.rollcall('policy pay --off');
    },
  };
}

export const threadState: Scenario = async (deployment) => {
  await using _ = await setTimeoutOfPay(deployment, 20);
  using echo = await serve((response) => {
    const { traceparent, baggage, 'x-tenant': tenant } = response.req.headers;
    response.end([tenant, String(traceparent).split('-')[1], baggage].join());
  });
  await offer(deployment, echo);
  const agent = withJvmOptions(await agentOptions());
  const caller = await deployment.launch(PROFILES, ['rollcall.register=false'], agent);
  const traced = { callers: [await caller.started()] };
  const clients = await clientsOf(deployment);
  for (const client of clients) {
    const direct = await send(traced, client, `http://127.0.0.1:${echo.port}`);
    assert.deepEqual([client, direct], [client, `acme,${TRACE},user=ada`]);
    assert.deepEqual([client, await send(traced, client, 'http://pay')], [client, direct]);
  }
  return `${clients.length} clients keep a ThreadLocal, the trace and its baggage`;
};

export const timeouts: Scenario = async (deployment) => {
  await using _ = await setTimeoutOfPay(deployment, 3);
  const open = new Set<ServerResponse>();
  using hung = await serve((response) =>
    open.add(response.on('close', () => open.delete(response))),
  );
  await offer(deployment, hung);
  const clients = await clientsOf(deployment);
  for (const method of ['GET', 'POST']) {
    const calls = clients.map(async (client) => {
      const result = await send(deployment, client, 'http://pay', method);
      assert.deepEqual([client, result], [client, TIMED_OUT]);
    });
    await Promise.all(calls);
  }
  await eventually('the open connections', () => [...open].map(({ req }) => req.url), []);
  assert.equal(hung.received.length, 2 * clients.length);
  return `${hung.received.length} requests were sent once, and their connections closed`;
};

export const ignoredPolicy: Scenario = async (deployment) => {
  await using _ = await setTimeoutOfPay(deployment, 1);
  using slow = await serve((response) => setTimeout(() => response.end('late'), 2000));
  await offer(deployment, slow);
  const { url } = await deployment.provider(
    'rollcall.register=false',
    'rollcall.services.Pay.call-policy=false',
  );
  for (const type of ['RestTemplate', 'RestClient'])
    assert.equal(await post(`${url}/call/${type}/slow`), 'late');
  assert.equal(await send(deployment, ['RestTemplate', 'Jdk'], 'http://pay'), TIMED_OUT);
  return "only the caller with the property outlasts the policy's timeout";
};
