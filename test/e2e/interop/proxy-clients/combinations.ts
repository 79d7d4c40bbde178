// Combinations of real software that need more than one exchange to go wrong.
import { expect } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import type { ClientName, Result } from './clients.ts';
import { outcomeOf, type Path, requestFor } from './comparison.ts';
import { type Exchange, GET, POST } from './exchanges.ts';
import type { Fixture } from './fixture.ts';

const textOf = (result: Result): string =>
  'error' in result ? result.error : atob(result.body ?? '');

function repeat(
  fixture: Fixture,
  name: ClientName,
  path: Path,
  exchange: Exchange,
  count: number,
): Promise<readonly Result[]> {
  const request = requestFor(exchange, path, fixture.files);
  return fixture.client(name).send(Array.from({ length: count }, () => request));
}

/** Java offers an upgrade to h2c, and Apache one to TLS, which Tomcat ignores. */
export async function reusesConnections(fixture: Fixture, name: ClientName): Promise<string> {
  const direct = await repeat(fixture, name, fixture.path('tomcat'), GET, 1);
  expect(/seen-upgrade/i.test(JSON.stringify(direct))).toBe(name === 'Java' || name === 'Apache');
  const path = fixture.path('tomcat', '--http');
  const results = await repeat(fixture, name, path, { line: 'GET /port' }, 40);
  expect(new Set(results.map(outcomeOf))).toEqual(new Set([200]));
  const { size } = new Set(results.map(textOf));
  // `fetch` alternates between two connections, and a pause of a busy host can end an idle one.
  expect(size, 'connections to the instance').toBeLessThan(10);
  return `${results.length} requests on ${size} connections`;
}

/** After an exception, uvicorn responds with 500 and closes without `Connection: close`. */
export async function exceptionsOfOneCaller(fixture: Fixture): Promise<string> {
  const path = fixture.path('uvicorn', '--http');
  const others = ['fetch', 'node:http', 'Python', 'Java'] as const;
  const [crashes, ...results] = await Promise.all([
    repeat(fixture, 'Go', path, { ...POST, line: 'POST /crash' }, 100),
    ...others.map((name) => repeat(fixture, name, path, POST, 100)),
  ]);
  expect(crashes.map(outcomeOf)).toContain(500);
  expect(results.flat().filter((result) => outcomeOf(result) !== 200)).toEqual([]);
  return `${results.flat().length} POSTs of other callers succeeded`;
}

/** Sends a GET to Go's reverse proxy, which passes it back to the proxy with the caller's headers. */
async function throughGateway(
  fixture: Fixture,
  service: string,
  ...host: string[]
): Promise<readonly Result[]> {
  const { environment, router, tools } = fixture;
  const [port = 0] = await freePorts(1);
  await environment.start([tools.go, `127.0.0.1:${port}`, router, ...host], port);
  await environment.register(service, [port]);
  let results: readonly Result[] = [];
  await until(`the proxy to know ${service}`, async () => {
    results = await repeat(fixture, 'curl', { authority: router, hostHeader: service }, GET, 1);
    return !results.map(outcomeOf).includes(503);
  });
  return results;
}

export async function gatewayToAnotherService(fixture: Fixture): Promise<string> {
  const results = await throughGateway(fixture, 'gateway', 'payment');
  expect(results.map(outcomeOf)).toEqual([200]);
  return 'the request passed the proxy twice';
}

export async function gatewayLoop(fixture: Fixture): Promise<string> {
  const results = await throughGateway(fixture, 'looping-gateway');
  expect(results.map(outcomeOf)).toEqual([508]);
  expect(results.map(textOf).join()).toContain('Host');
  return results.map(textOf).join().trim();
}
