// The agent on a fake clock and a fake network, against real nodes.
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ClientRuntime } from '../../../../src/client/index.ts';
import { Agent } from '../../../../src/programs/agent/agent.ts';
import type { CheckOutcome } from '../../../../src/programs/agent/check-runner.ts';
import { ConfigSource } from '../../../../src/programs/agent/config-source.ts';
import { systemClock, systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { isOutputDue } from '../../../../src/shared/model/health/check-output.ts';
import { clientFor } from '../../../support/client-for.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { fromAgent, startConsulFixture } from '../../integrations/consul/api/consul-fixture.ts';

const [OLD, NEW] = ['127.0.0.2', '127.0.0.3'];
const WEB = { service_name: 'web', instance_id: 'web', port: 80, check: { tcp: 80 } };
const PASSED: CheckOutcome = { result: 'passed', output: '' };
const failed = (output: string): CheckOutcome => ({ result: 'failed', output });

const runtimeOn = (clock: FakeClock): ClientRuntime => ({
  ...systemRuntime,
  now: () => clock.now(),
  sleep: (delayMs, signal) =>
    new Promise((resolve) => {
      const done = (): void => {
        signal?.removeEventListener('abort', done);
        resolve();
      };
      if (signal?.aborted) return done();
      signal?.addEventListener('abort', done);
      clock.after(delayMs, done);
    }),
});

async function startAgent(
  endpoint: string,
  files: Record<string, object | string>,
  { address = OLD, outcome = PASSED, ttlMs = 600_000, nodeName = 'db-7' } = {},
) {
  const directory = mkdtempSync(join(tmpdir(), 'agent-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const write = (name: string, one: object | string): void =>
    writeFileSync(join(directory, name), typeof one === 'string' ? one : JSON.stringify(one));
  for (const [name, one] of Object.entries(files)) write(name, one);
  const clock = new FakeClock();
  const runtime = runtimeOn(clock);
  const host = { address, outcome, nodeName, log: '' };
  const log = (...line: string[]): void => void (host.log += `${line.join(' ')}\n`);
  const settings = { configDirs: [directory], ttlMs, log, warn: log, namespace: '', runtime };
  const network = {
    interfaces: () => [{ name: 'eth0', address: host.address }],
    routeAddress: async () => host.address,
  };
  /** Advances the agent's clock by `stepMs` for each poll. */
  const reaches = (condition: () => boolean | Promise<boolean>, stepMs = 500): Promise<void> =>
    pollUntil(() => clock.advance(stepMs).then(condition), {
      what: String(condition),
      explain: () => host.log,
    });
  const start = async () => {
    const client = clientFor([endpoint], { runtime, timeoutMs: 600_000 });
    const controller = new AbortController();
    const agent = new Agent({
      ...settings,
      client,
      newRequestId: randomUUID,
      runCheck: async () => host.outcome,
    });
    const source = new ConfigSource({
      ...settings,
      nodeName: host.nodeName,
      allowsCommands: false,
      network,
      agent,
      stop: controller.signal,
    });
    await source.start();
    let isDone = false;
    void agent.run(controller.signal).then(() => (isDone = true));
    const stop = async (): Promise<void> => {
      controller.abort();
      await reaches(() => isDone);
      client.close();
    };
    onTestFinished(stop);
    return { source, stop, client };
  };
  return { ...(await start()), start, host, write, reaches };
}

async function startRegistry() {
  const wall = { aheadMs: 0 };
  const clock = { ...systemClock, unixNow: () => systemClock.unixNow() + wall.aheadMs };
  const api = await startConsulFixture({ clock, limits: { ttlMinMs: 500 } });
  onTestFinished(async () => api[Symbol.asyncDispose]());
  const { node, address } = api.env;
  await newestLevel(node);
  return {
    address,
    wall,
    record: (id: string) => node.registry.get('default', id),
    statuses: () =>
      [...node.registry.records()].map((one) => `${one.instanceId} ${one.status}`).toSorted(),
    get: async (path: string): Promise<unknown> => (await api.fetch(`/v1/${path}`)).json,
    put: (path: string, body?: object) => api.send('PUT', `/v1/${path}`, body, fromAgent(OLD)),
  };
}

test.for([{}, { bind_addr: '{{ GetInterfaceIP "eth0" }}' }])(
  'with %j, the loaded services and their drains move to a new address',
  async (settings) => {
    const { address, record, statuses, get, put } = await startRegistry();
    const agent = await startAgent(address, {
      'a.json': { ...settings, services: [{ name: 'db' }, { name: 'paused', id: 'p@1' }] },
      'b.json': [WEB, { service_name: 'job', port: 1 }],
    });
    await agent.reaches(() => record('web')?.status === 'healthy');
    await put('agent/service/maintenance/p@1?enable=true');
    await agent.reaches(() => agent.host.log.includes('registered-again'), 20_000);
    await agent.client.setStatus({ instance_id: `job-${OLD}-1-agent`, status: 'DRAINING' });
    agent.write('c.json', '{ "unfinished');
    agent.host.address = NEW;
    await agent.reaches(() => !statuses().join().includes(OLD));
    expect(statuses()).toEqual([
      `db:${NEW} healthy`,
      `job-${NEW}-1-agent draining`,
      expect.stringMatching(/^p-1.* draining/),
      `rollcall-consul-node:${NEW} healthy`,
      'web healthy',
    ]);
    expect(await get('catalog/service/web')).toMatchObject([{ Node: 'db-7', Address: NEW }]);
    expect(agent.host.log).not.toContain('ignored');
  },
);

test('a host in maintenance mode stays out of rotation at its new address', async () => {
  const { address, record, put } = await startRegistry();
  const agent = await startAgent(address, { 'a.json': { service: { name: 'db' } }, 'b.json': WEB });
  await agent.reaches(() => record('web')?.status === 'healthy');
  await put('agent/maintenance?enable=true&force');
  agent.host.address = NEW;
  await agent.reaches(() => record(`db:${NEW}`) !== undefined);
  expect([record('web')?.status, record(`db:${NEW}`)?.status]).toEqual(['draining', 'draining']);
});

test("a restart at a new address replaces the host's node, and no other", async () => {
  const { address, record, statuses, get } = await startRegistry();
  const other = { ttlMs: 2000, address: '127.0.0.10', nodeName: 'db-8' };
  const agent = await startAgent(address, { 'a.json': { service: { name: 'web' } } }, other);
  await agent.stop();
  for (const one of [OLD, NEW]) {
    Object.assign(agent.host, { address: one, nodeName: 'db-7' });
    await (await agent.start()).stop();
  }
  expect(await get('catalog/node/db-7')).toMatchObject({ Node: { Address: NEW } });
  expect(await get('catalog/nodes')).toContainEqual(expect.objectContaining({ Address: NEW }));
  await until('the expiry', () => statuses().every((one) => one.endsWith('unhealthy')));
  await agent.start();
  await agent.reaches(() => !statuses().join().includes(OLD));
  expect(record(`web:${other.address}`)).toBeDefined();
});

test('a service whose file was removed during a stop does not stay as a last resort', async () => {
  const { address, record, get } = await startRegistry();
  const agent = await startAgent(
    address,
    { 'a.json': { services: [1, 2].map((port) => ({ name: 'db', id: `db${port}`, port })) } },
    { ttlMs: 2000 },
  );
  await agent.stop();
  await (await agent.start()).stop();
  await until('the last resort', async () =>
    JSON.stringify(await get('health/state/critical')).includes('last resort'),
  );
  agent.write('a.json', WEB);
  expect(record(`db1:${OLD}`)).toBeDefined();
  await agent.start();
  await agent.reaches(() => (record(`db1:${OLD}`) ?? record(`db2:${OLD}`)) === undefined);
});

test("a dead host's checks do not apply to the next host at its address", async () => {
  const { address, record, get, put } = await startRegistry();
  const files = { 'a.json': { check: { name: 'disk', tcp: ':1', interval: '1s' } } };
  const agent = await startAgent(address, files, { ttlMs: 2000, outcome: failed('full') });
  await agent.reaches(async () => JSON.stringify(await get('health/node/db-7')).includes('full'));
  await agent.stop();
  await put('agent/service/register', { Name: 'new' });
  await until('the expiry', () => record(`new:${OLD}`)?.status === 'healthy');
  expect(await get('health/service/new?passing')).toHaveLength(1);
  await put('agent/check/register', { Name: 'own', TTL: '1h' });
  expect(record(`new:${OLD}`)?.status).toBe('unhealthy');
  await put('agent/check/pass/own');
  expect(await get('health/service/new?passing')).toHaveLength(1);
});

test("a check's first result replaces the one from before a restart", async () => {
  const { address, record } = await startRegistry();
  const agent = await startAgent(address, { 'a.json': WEB });
  await agent.reaches(() => record('web')?.status === 'healthy');
  await agent.stop();
  agent.host.outcome = failed('refused');
  await agent.start();
  await agent.reaches(() => record('web')?.status === 'unhealthy', 0);
  expect(agent.host.log).toContain('critical: refused');
});

test("a failing check's new output is logged and stored, with its end", async () => {
  const { address, record, wall } = await startRegistry();
  const agent = await startAgent(address, { 'a.json': WEB }, { outcome: failed('full') });
  const output = (): string => record('web')?.health?.checks[0]?.result?.output ?? '';
  await agent.reaches(() => output() === 'full');
  wall.aheadMs = 20_000;
  agent.host.outcome = failed(`start\n${'é\n'.repeat(1000)}down`);
  await agent.reaches(() => output() !== 'full', 5000);
  expect(output()).toMatch(/^start[é\n]+ … [é\n]+down$/);
  expect(agent.host.log).toContain('é | down');
});

test('an output that always differs is published with backoff', () => {
  const seconds = [0];
  for (let now = 0; now < 1000; now++) {
    const last = { output: 'a', sinceMs: 0, checkedAtMs: 1000 * Math.max(...seconds) };
    if (isOutputDue(last, 'b', 1000 * now)) seconds.push(now);
  }
  expect(seconds).toEqual([0, 10, 20, 40, 80, 160, 320, 620, 920]);
});

test('skips empty and Compose files, but rejects a reload that empties a loaded file', async () => {
  const { address, record } = await startRegistry();
  const agent = await startAgent(address, {
    'a.json': WEB,
    'b.json': '',
    'docker-compose.yml': 'name: shop\nservices:\n  db:\n    image: redis',
  });
  await agent.reaches(() => record('web')?.status === 'healthy');
  await agent.source.reload();
  expect(agent.host.log.match(/skipped|reload-failed/g)).toEqual(Array(4).fill('skipped'));
  agent.write('a.json', '');
  await agent.source.reload();
  expect(agent.host.log).toMatch(/reload-failed.*a.json: is empty/);
});

test('uses another member when its only endpoint dies', async () => {
  const cluster = await ProcessCluster.start({ nodes: 3 });
  onTestFinished(() => cluster.stop());
  const node = await cluster.waitForLeader();
  const agent = await startAgent(node.clientAddress, { 'a.json': WEB });
  const { client } = agent;
  await agent.reaches(() => agent.host.log.includes('is passing'), 50);
  let isLearned = false;
  await agent.reaches(() => {
    void client.nodes
      .findCurrent(node.clientAddress)
      .then((one) => (isLearned ||= ![undefined, node.clientAddress].includes(one)));
    return isLearned;
  });
  client.nodes.prefer(node.clientAddress);
  await node.kill();
  agent.write('b.json', { service: { name: 'later' } });
  await agent.source.reload();
  await agent.reaches(() => agent.host.log.includes('registered 2 services'), 50);
  expect(agent.host.log).not.toContain('reload-failed');
});
