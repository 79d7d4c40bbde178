// The writes that put the commands of each level into the log of a golden cluster.
import { rejects } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import { setTokenFor } from '../../support/client-credentials.ts';
import { definitionsClient, registryClient, rpc } from '../../support/grpc-client.ts';
import { listenerAddress } from '../../support/listener-address.ts';
import { pollUntil } from '../../support/poll.ts';
import type { ProcessCluster } from '../../support/process-cluster.ts';
import { SpawnedProgram } from '../../support/spawned-program.ts';
import { MARKED_TEXT } from '../../support/unusual-text.ts';

export interface Build {
  readonly main: string;
  readonly scratch: string;
}

const TIMEOUT_MS = 20_000;

/** `count` registrations of ten services in turn, and one of each other kind of write. */
export async function write(cluster: ProcessCluster, count: number): Promise<void> {
  using client = registryClient(defined(cluster.endpoints[0], 'an endpoint'));
  for (let number = 0; number < count; number++) {
    const instance = {
      namespace: 'default',
      service_name: `service-${(number % 25) % 10}`,
      instance_id: `instance-${number % 25}`,
      host: '127.0.0.9',
      port: 8000 + number,
      metadata: { number: String(number) },
      tags: ['golden', `t${number % 3}`],
    };
    const request = { instance, request_id: `golden-${number}` };
    await rpc(client, 'register', request, TIMEOUT_MS);
  }
  const override = {
    namespace: 'default',
    instance_id: 'instance-1',
    maintenance: 'ON',
  } as const;
  await rpc(client, 'setStatus', override, TIMEOUT_MS);
  const removal = { namespace: 'default', instance_id: 'instance-2', reason: 'golden' };
  await rpc(client, 'deregister', removal, TIMEOUT_MS);
}

/** Level 9: a check with its newer fields, and a maintenance override that has an address. */
export function inheritMaintenance({ main }: Build, cluster: ProcessCluster): void {
  const run = (line: string): void =>
    rollcall(main, [...line.split(' '), '--endpoints', cluster.endpoints.join(',')]);
  const instance = '--service checked --host 127.0.0.1 --port 1';
  const check = '--check https:/up --check-status 200,401 --check-body ok --check-tls-verify';
  run(`register ${instance} ${check} --id checked-0000000a`);
  run('maintenance on checked-0000000a');
  run('deregister checked-0000000a');
  run(`register ${instance} ${check} --id checked-0000000b`);
}

/** Level 11: selected copies, failover copies, reweighted instances and a deleted definition. */
export async function defineServices({ endpoints }: ProcessCluster): Promise<void> {
  const endpoint = defined(endpoints[0], 'an endpoint');
  using registry = registryClient(endpoint);
  using client = definitionsClient(endpoint);
  for (const version of ['v1', 'v2', 'v3']) {
    const address = { host: '127.0.0.9', port: 8080, ports: { admin: 9090 } };
    const names = { service_name: 'shop', instance_id: `shop-${version}` };
    const instance = { ...names, ...address, version, weight: 7, ttl_ms: 3_600_000 };
    await rpc(registry, 'register', { instance }, TIMEOUT_MS);
  }
  const split = [
    { selector: { version: 'v2' }, percent: 10 },
    { selector: { version: 'v3' }, percent: 0 },
  ];
  const ports = [{ name: 'web', port: 80, target_name: 'admin' }];
  // Level 17.
  const policy = {
    protocol: 'grpc',
    timeout_ms: 2000,
    max_attempts: 5,
    ejection_failures: 2,
    ejection_ms: 30_000,
  };
  for (const definition of [
    { name: 'shop', split, call_policy: policy },
    { name: 'canary', selector: { version: 'v2' }, ports },
    { name: 'standby', failover: ['shop'], min_healthy: 2 },
    { name: 'deleted', selector: { services: ['shop'] }, call_policy: policy },
  ]) {
    const request = { definition, request_id: `golden-${definition.name}` };
    const written = await rpc(client, 'putDefinition', request, TIMEOUT_MS);
    if (definition.name !== 'deleted') continue;
    const removal = {
      name: 'deleted',
      version: written.definition?.version ?? 0,
      with_call_policy: true,
      force: true,
    };
    await rpc(client, 'deleteDefinition', { ...removal, request_id: 'golden' }, TIMEOUT_MS);
  }
}

/** Level 12: origins, reported checks in each status, and an agent in maintenance mode. */
export async function registerThroughConsul({ nodes }: ProcessCluster): Promise<void> {
  const address = await listenerAddress(defined(nodes[0], 'a node').logFile, 'consul');
  const put = async (path: string, body?: object): Promise<void> => {
    const init = { method: 'PUT', body: JSON.stringify(body) };
    const response = await fetch(`http://${address}/v1/agent/${path}`, init);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  };
  const Checks = ['up', 'db', 'disk'].map((CheckID) => ({
    CheckID,
    TTL: '1h',
    DeregisterCriticalServiceAfter: '2h',
  }));
  await put('service/register', { Name: 'Order_Api', Port: 8080, Weights: { Passing: 3 }, Checks });
  await put('service/register', { Name: 'worker' });
  // Level 19: an instance without a port in a service with a split.
  await put('service/register', { Name: 'shop', ID: 'shop-jobs' });
  await put('check/pass/up');
  await put('check/warn/db?note=slow');
  // Level 18: a stored node, and a report that changes only the output.
  await put('check/register', { Name: 'memory', TTL: '1h' });
  await put('check/fail/memory?note=low');
  await put('maintenance?enable=true&reason=golden');
  // Level 14: a flag that expires, because the agent has no instances in this namespace.
  await put(`maintenance?enable=true&ns=empty&reason=${encodeURIComponent(MARKED_TEXT)}`);
}

/** Level 20: the cluster's setting, a protected service with a last resort, and a rejection. */
export async function startLastResort(
  { endpoints }: ProcessCluster,
  registry: ReturnType<typeof registryClient>,
): Promise<void> {
  using client = definitionsClient(defined(endpoints[0], 'an endpoint'));
  await rpc(client, 'setProtection', { last_resort_ms: 600_000 }, TIMEOUT_MS);
  const definition = { name: 'protected', protect: 'ON', last_resort_ms: 300_000 } as const;
  await rpc(client, 'putDefinition', { definition, force: true }, TIMEOUT_MS);
  const names = { service_name: 'protected', instance_id: 'protected-1' };
  const instance = { ...names, host: '127.0.0.1', port: 1, ttl_ms: 2000 };
  await rpc(registry, 'register', { instance, self_registered: true }, TIMEOUT_MS);
  await pollUntil(async () => (await rpc(client, 'getProtection', {})).last_resorts.length > 0, {
    what: 'a last resort',
  });
  // Level 21: the result of its probe.
  const explain = () => rpc(registry, 'explain', { instance_id: 'protected-1' });
  await pollUntil(async () => (await explain()).summary.includes('Its address'), {
    what: 'a probe',
  });
  const removal = { instance_id: 'protected-1', keep_last: true, request_id: 'golden-protected' };
  await rejects(rpc(registry, 'deregister', removal, TIMEOUT_MS), /protected/);
}

/** The lease and the standby of `run --single`. Both processes are killed, so their records stay. */
export async function electActive({ main }: Build, { endpoints }: ProcessCluster): Promise<void> {
  const flags = `run --single --service elected --ttl-ms 1h --endpoints ${endpoints.join(',')}`;
  const command = [process.execPath, main, ...flags.split(' '), '--', 'sleep', '60'];
  using holder = new SpawnedProgram(command);
  await holder.prints('active, with fencing token');
  using standby = new SpawnedProgram(command);
  await standby.prints('standby: ');
  for (const candidate of [standby, holder]) candidate.killGroup('SIGKILL');
}

/** Enables access control with one grant of each kind. Returns the directory of the tokens. */
export function enableAccess({ main, scratch }: Build, cluster: ProcessCluster): string {
  const token = (...args: string[]): void =>
    rollcall(main, ['token', ...args, '--endpoints', cluster.endpoints.join(',')]);
  token('create', '--name', 'anyone', '--network', 'any', '--allow', 'all:*');
  token('create', '--name', 'resolvers', '--network', '10.53.0.0/16', '--allow', 'dns:*');
  token('create', '--name', 'nightly', '--certificate', '--allow', 'backup:*');
  token('create', '--name', 'ann', '--certificate', '--allow', 'read:*', '--expires', '10y');
  const out = mkdtempSync(join(scratch, 'tokens-'));
  token('create', '--name', 'ci', '--allow', 'register:golden/*', '--out', join(out, 'ci'));
  token('bootstrap', '--out', join(out, 'admin'));
  return out;
}

/**
 * Creates deduplication entries for writes that were denied for one token and allowed for another.
 */
export async function retryWithTokens(
  { endpoints }: ProcessCluster,
  tokens: string,
): Promise<void> {
  const endpoint = defined(endpoints[0], 'an endpoint');
  const request = { namespace: 'default', instance_id: 'instance-3', request_id: 'golden-token' };
  for (const name of ['ci', 'admin']) {
    setTokenFor(endpoints, readFileSync(join(tokens, name), 'utf8').trim());
    const client = registryClient(endpoint);
    const done = rpc(client, 'deregister', request, TIMEOUT_MS);
    const isDone = await done.then(
      () => true,
      () => false,
    );
    client.close();
    if (isDone !== (name === 'admin'))
      throw new Error(`${name} was ${isDone ? 'allowed' : 'denied'}`);
  }
}

export function rollcall(main: string, args: readonly string[]): void {
  const { status, stderr } = spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`rollcall ${args.join(' ')} ended with ${status}: ${stderr}`);
}
