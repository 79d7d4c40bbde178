// Graceful shutdown of the SDK beside real frameworks and process managers.
import { deepStrictEqual, match, ok } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { rollcall, type Rollcall } from '../../../../src/client/sdk.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProxyProcess } from '../../../support/proxy-process.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';

export const SHUTDOWN_PACKAGES = [
  '@godaddy/terminus@4.12.1',
  'close-with-grace@2.5.0',
  'pm2@7.1.5',
  'signal-exit@4.1.0',
];

const PROGRAM = 'programs/framework.mjs';
const TIMEOUT_MS = 60_000;

interface Fixture {
  /** Where the packages are installed. */
  readonly home: string;
  readonly endpoints: readonly string[];
  readonly client: Rollcall;
  /** A service name and two ports for this case alone. */
  readonly service: string;
  readonly port: number;
  readonly otherPort: number;
}

type Case = (fixture: Fixture) => Promise<void>;

const environment = (fixture: Fixture, framework: string, options: object): NodeJS.ProcessEnv => ({
  ROLLCALL_ENDPOINTS: fixture.endpoints.join(','),
  FRAMEWORK: framework,
  SERVICE: fixture.service,
  PORT: String(fixture.port),
  OPTIONS: JSON.stringify(options),
});

const start = (
  fixture: Fixture,
  framework: string,
  options = {},
  command = [process.execPath, PROGRAM],
): SpawnedProgram =>
  new SpawnedProgram(command, { cwd: fixture.home, env: environment(fixture, framework, options) });

/** The request completes, the hook runs once, and the exit status is the framework's own. */
const drains =
  (framework: string, status: number | string): Case =>
  async (fixture) => {
    using program = start(fixture, framework);
    await program.prints('registered');
    const body = bodyOf(fixture.port, '/slow');
    await program.prints('request');
    program.kill('SIGTERM');
    deepStrictEqual([await body, await program.exited()], ['ok', status]);
    deepStrictEqual(program.output, 'registered\nrequest\ncleanup\n');
  };

const abortsStream =
  (framework: string, expected: RegExp): Case =>
  async (fixture) => {
    using program = start(fixture, framework, { graceMs: 300 });
    await program.prints('registered');
    if (framework === 'fastify') {
      void bodyOf(fixture.port, '/events');
      await program.prints('request');
    }
    program.kill('SIGTERM');
    deepStrictEqual(await program.exited(), 0);
    match(program.output, expected);
  };

const npmStart: Case = async (fixture) => {
  const prefix = join(fixture.home, 'started');
  mkdirSync(prefix);
  const scripts = { start: `node ../${PROGRAM}` };
  writeFileSync(join(prefix, 'package.json'), JSON.stringify({ scripts }));
  const command = ['npm', 'start', '--prefix', prefix, '--script-shell', '/bin/bash'];
  using program = start(fixture, 'express', {}, command);
  await program.prints('registered');
  const body = bodyOf(fixture.port, '/slow');
  await program.prints('request');
  program.killGroup('SIGINT');
  deepStrictEqual(await body, 'ok');
  await program.exited();
};

const behindTcpProxy: Case = async (fixture) => {
  const { service, endpoints, otherPort } = fixture;
  // A drain that waited for its timeout would outlast the test's.
  using old = start(fixture, 'fastify', { drainMs: 200_000 });
  await old.prints('registered');
  const flags = ['--service', service, '--listen', '127.0.0.1:0'];
  await using proxy = await ProxyProcess.start(endpoints, flags);
  const agent = new Agent({ keepAlive: true });
  const outcomes = new Set<number | string | undefined>();
  const post = (): Promise<number | string | undefined> =>
    new Promise((resolve) => {
      request(`http://${proxy.addresses[0]}/order`, { method: 'POST', agent }, (response) => {
        response.resume().once('end', () => resolve(response.statusCode));
      })
        .once('error', ({ message }) => resolve(message))
        .end();
    });
  // Opens the keep-alive connections while the old instance is the only one.
  await Promise.all(Array.from({ length: 6 }, post));
  using replacement = start({ ...fixture, port: otherPort }, 'fastify');
  await replacement.prints('registered');
  const stop = new AbortController();
  const traffic = Array.from({ length: 4 }, async () => {
    while (!stop.signal.aborted) outcomes.add(await post());
  });
  old.kill('SIGTERM');
  await old.exited().finally(() => stop.abort());
  await Promise.all(traffic);
  agent.destroy();
  deepStrictEqual([...outcomes], [200]);
  replacement.kill('SIGTERM');
  await replacement.exited();
};

const pm2Reload: Case = async (fixture) => {
  const { home, client, service, port } = fixture;
  const own = { PM2_HOME: join(home, 'pm2'), PM2_DISABLE_VERSION_CHECK: 'true' };
  // Without this file, pm2's first run checks for updates over the network.
  mkdirSync(own.PM2_HOME);
  writeFileSync(join(own.PM2_HOME, 'touch'), '');
  const env = { ...process.env, ...environment(fixture, 'express', { id: service }), ...own };
  const pm2 = (...args: string[]): Promise<unknown> =>
    promisify(execFile)(join(home, 'node_modules/.bin/pm2'), args, { cwd: home, env });
  try {
    await pm2('start', PROGRAM, '-i', '2', '--kill-timeout', '30000');
    const pids = new Set<string>();
    const isUp = async (): Promise<boolean> => {
      const body = await bodyOf(port, '/pid');
      if (Number(body) > 0) pids.add(body);
      return pids.size === 2 && (await client.instance(service)) !== undefined;
    };
    await pollUntil(isUp, { what: 'both workers', timeoutMs: TIMEOUT_MS });
    await pm2('reload', 'all', '--listen-timeout', String(TIMEOUT_MS));
    ok(!pids.has(await bodyOf(port, '/pid')), 'the workers were replaced');
    const changes = await client.history({ service });
    deepStrictEqual(changes.length, 1, 'the instance was registered once and never removed');
    await pm2('stop', 'all');
  } finally {
    await pm2('kill');
  }
};

const CASES: Readonly<Record<string, Case>> = {
  terminus: drains('terminus', 'SIGTERM'),
  NestJS: drains('nestjs', 'SIGTERM'),
  Fastify: drains('fastify', 0),
  'close-with-grace': drains('close-with-grace', 0),
  'signal-exit': drains('signal-exit', 0),
  'Fastify with an event stream': abortsStream('fastify', /aborted 1 open request.*cleanup/s),
  'grpc-js with an open stream': abortsStream('grpc', /did not close in time/),
  'npm start and Ctrl-C': npmStart,
  'Fastify behind the TCP proxy': behindTcpProxy,
  'pm2 reload with a shared id': pm2Reload,
};

/** Runs all cases concurrently. Each must leave its service without instances. */
export async function shutdownCases(home: string, endpoints: readonly string[]): Promise<string> {
  await using client = rollcall({ endpoints });
  const ports = [...(await freePorts(2 * Object.keys(CASES).length))];
  const failures: string[] = [];
  const running = Object.entries(CASES).map(async ([name, one], index) => {
    const [port = 0, otherPort = 0] = ports.splice(0, 2);
    const service = `shutdown-${index}`;
    try {
      await one({ home, endpoints, client, service, port, otherPort });
      deepStrictEqual(await client.instances(service), []);
    } catch (error) {
      failures.push(`${name}: ${String(error)}`);
    }
  });
  await Promise.all(running);
  ok(failures.length === 0, failures.join('\n'));
  return Object.keys(CASES).join(', ');
}
