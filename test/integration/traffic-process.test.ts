// Runs the commands of docs/guides/routing.md against a real server, and sends requests
// through the SDK and a real proxy.
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { Agent, createServer, get, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rollcall } from '../../src/client/sdk.ts';
import { freePorts } from '../support/free-ports.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';
import { requireProgram } from '../support/required-program.ts';

const VERSIONS = { '127.0.0.2': 'v1', '127.0.0.3': 'v1', '127.0.0.4': 'v2' };
const timeoutMs = 30_000;

let cluster: ProcessCluster;
let endpoints: readonly string[];
let [dnsPort = 0, targetPort = 0, virtualPort = 0, laterPort = 0]: readonly number[] = [];
const servers: Server[] = [];
const resolver = new Resolver({ timeout: 5000 });

const run = (commands: string): Promise<string> => {
  const ports: Record<string, number> = { 7453: dnsPort, 8080: targetPort, 8000: virtualPort };
  const localized = commands.replaceAll(/\b(?:7453|8080|8000)\b/g, (port) => String(ports[port]));
  return runCommands(localized, endpoints, { timeoutMs });
};
const guide = (part: string): Promise<string> => run(commandsOf('traffic', part));

beforeAll(async () => {
  [dnsPort = 0, targetPort = 0, virtualPort = 0, laterPort = 0] = await freePorts(4);
  cluster = await ProcessCluster.start({ nodes: 1, flags: [`--listen-dns=127.0.0.1:${dnsPort}`] });
  endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  resolver.setServers([`127.0.0.1:${dnsPort}`]);
  for (const [host, version] of Object.entries(VERSIONS)) {
    const server = createServer((_request, response) => response.end(version));
    servers.push(server);
    await once(server.listen(targetPort, host), 'listening');
  }
  await guide('register');
  await guide('manifest');
});
afterAll(async () => {
  for (const server of servers) server.close().closeAllConnections();
  await cluster.stop();
});

async function virtualAddress(service: string): Promise<string> {
  const [address = ''] = await resolver.resolve4(`${service}.virtual.default.svc.cluster.local`);
  return address;
}

/** Resolves with the body, and rejects for any status but 200. */
async function request(host: string, port: number, agent: Agent | false = false): Promise<string> {
  const [response] = await once(get({ host, port, agent }), 'response');
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`${response.statusCode}: ${body}`);
  return body;
}

/** The percentage of `total` requests, 32 at a time, that v2 serves. */
async function canaryPercent(total: number, send: () => Promise<string>): Promise<number> {
  let [sent, canary] = [0, 0];
  const worker = async (): Promise<void> => {
    while (sent++ < total) if ((await send()) === 'v2') canary++;
  };
  await Promise.all(Array.from({ length: 32 }, worker));
  return (100 * canary) / total;
}

test('a manifest resolves with dig', async (context) => {
  requireProgram(context, 'dig');
  const lines = (await guide('resolve')).trim().split('\n');
  expect(lines.pop()).toBe(await virtualAddress('payment-service'));
  expect(lines.toSorted()).toEqual(Object.keys(VERSIONS));
});

test('a manifest is served at its virtual address, and a running proxy follows its port', async () => {
  const found = await resolver.resolve4('payment-service.default.svc.cluster.local');
  expect(found.toSorted()).toEqual(Object.keys(VERSIONS));
  await using _ = await ProxyProcess.start(endpoints, ['--service', 'payment-service']);
  const host = await virtualAddress('payment-service');
  expect(await request(host, virtualPort)).toMatch(/^v[12]$/);
  expect(await guide('flags')).toContain('unchanged');
  await run(`rollcall define payment-service --port ${laterPort}:8080`);
  await pollUntil(() => request(host, laterPort).then(Boolean, () => false), {
    what: 'the proxy to serve the new port',
    timeoutMs,
  });
});

test('a split holds through the SDK and the proxy, and an empty canary fails no request', async () => {
  await guide('split');
  await using _ = await ProxyProcess.start(endpoints, ['--http', '--service', 'payment']);
  await using client = rollcall({ endpoints });
  const host = await virtualAddress('payment');
  const [sdkAgent, plainAgent] = [client.httpAgent(), new Agent({ keepAlive: true })];
  const paths = [
    () => request('payment', 80, sdkAgent),
    () => request(host, targetPort, plainAgent),
  ];
  for (const send of paths) {
    expect(Math.abs((await canaryPercent(2000, send)) - 10)).toBeLessThan(2);
  }
  const drain = { isDone: false };
  const drained = run('rollcall deregister payment-3 --drain-ms 10s').finally(() => {
    drain.isDone = true;
  });
  while (!drain.isDone) await Promise.all(paths.map((send) => canaryPercent(32, send)));
  await drained;
  servers.at(-1)?.close().closeAllConnections();
  for (const send of paths) expect(await canaryPercent(500, send)).toBe(0);
  plainAgent.destroy();
});

test('the guide’s other commands work', async () => {
  expect(await guide('end the split')).toContain('payment: definition removed');
  expect(await guide('failover')).toContain('payment-west, below 1 healthy instance');
  // The file gives a share to v2, which an earlier test has removed.
  await guide('register');
  expect(await guide('definition file')).toContain('checkout: definition created');
  expect(await guide('inspect')).toMatch(/tag experimental: 0%[^]*checkout: definition removed/);
});
