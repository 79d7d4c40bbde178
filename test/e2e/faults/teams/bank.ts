// The team `bank`: four services with default checks, and the SDK as their caller.
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { TokenSource } from '../../../../src/client/index.ts';
import { type OwnInstance, type Rollcall, rollcall } from '../../../../src/client/sdk.ts';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { clientFor } from '../../../support/client-for.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { pollUntil } from '../../../support/poll.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { isQuick } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const HOST = '127.0.0.1';
const CALLED = ['pay', 'ledger', 'billing'];
const CALL_INTERVAL_MS = 100;
const CALL_TIMEOUT_MS = 10_000;
/** The deployment does not wait for health, as with many orchestrators. */
const OVERLAP_MS = 10_000;
const HANG_MS = 150_000;
const SILENT = { info: () => undefined, warn: () => undefined };

export interface Outcome {
  readonly requests: number;
  readonly failures: readonly string[];
  readonly detectionMs: Readonly<Record<string, number>>;
  /** Mostly the start of a process, so it depends on the host's load. */
  readonly handoverMs: number;
}

interface Provider {
  readonly server: Server;
  readonly me: OwnInstance;
}

async function timeUntil(what: string, isDone: () => boolean | Promise<boolean>): Promise<number> {
  const startMs = performance.now();
  await pollUntil(isDone, { what, timeoutMs: HANG_MS, everyMs: 50 });
  return performance.now() - startMs;
}

export class Bank implements AsyncDisposable {
  readonly #endpoints: readonly string[];
  readonly #token: string;
  readonly #client: Rollcall;
  readonly #services: ReadonlyMap<string, ReturnType<Rollcall['service']>>;
  readonly #providers: Provider[] = [];
  readonly #candidates: SpawnedProgram[] = [];
  #standbyPort = 0;

  private constructor(endpoints: readonly string[], token: string) {
    this.#endpoints = endpoints;
    this.#token = token;
    this.#client = rollcall({ endpoints, token, namespace: 'bank', logger: SILENT });
    this.#services = new Map(CALLED.map((name) => [name, this.#client.service(name)]));
  }

  static async start(endpoints: readonly string[], token: string): Promise<Bank> {
    const bank = new Bank(endpoints, token);
    const providers = [...(await bank.#provide('pay', 1)), ...(await bank.#provide('ledger', 5))];
    await timeUntil('the providers', () => providers.every(({ me }) => bank.#lists(me)));
    const [holder = 0, standby = 0] = await freePorts(2);
    bank.#campaign(holder);
    await timeUntil('the holder', () => bank.#lists({ service: 'billing', port: holder }));
    await bank.#campaign(standby).prints('standby: ');
    bank.#standbyPort = standby;
    return bank;
  }

  /** Makes all changes at once, while the services are called. */
  async work(): Promise<Outcome> {
    const calls: Promise<string[]>[] = [];
    const timer = setInterval(() => {
      for (const name of CALLED) calls.push(this.#call(name));
    }, CALL_INTERVAL_MS);
    const [started, lost, expired, handoverMs] = await Promise.all([
      this.#deploy(),
      isQuick() ? 0 : this.#loseInstances(),
      this.#restartJob(),
      this.#handOver(),
    ]).finally(() => clearInterval(timer));
    return {
      requests: calls.length,
      failures: (await Promise.all(calls)).flat(),
      detectionMs: { 'new instances': started, ...(lost > 0 && { loss: lost }), expiry: expired },
      handoverMs,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const candidate of this.#candidates) candidate.killTree();
    for (const { server } of this.#providers) server.close().closeAllConnections();
    await this.#client.close();
  }

  /** Resolves with its failure, if any. */
  async #call(name: string): Promise<string[]> {
    try {
      const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
      const body = await (await this.#services.get(name)?.fetch('/', { signal }))?.text();
      return body === name ? [] : [`${name}: responded with ${body}`];
    } catch (error) {
      return [`${name}: ${messageOf(error)}`];
    }
  }

  #lists({ service, port }: { readonly service: string; readonly port: number }): boolean {
    return this.#services.get(service)?.instances.some((one) => one.port === port) === true;
  }

  async #provide(name: string, count: number): Promise<readonly Provider[]> {
    const starts = Array.from({ length: count }, async () => {
      const server = createServer((_, response) => response.end(name)).listen(0, HOST);
      await once(server, 'listening');
      // Given the server itself, the SDK would deregister when it is closed.
      const { port } = server.address() as AddressInfo;
      const options = { check: '/healthz', host: HOST, signals: false };
      return { server, me: await this.#client.register(name, { host: HOST, port }, options) };
    });
    const providers = await Promise.all(starts);
    this.#providers.push(...providers);
    return providers;
  }

  #campaign(port: number): SpawnedProgram {
    const program = `http.createServer((_, response) => response.end('billing')).listen(${port}, '${HOST}')`;
    const flags = `--single --service billing -n bank --host ${HOST} --port ${port} --check tcp`;
    const run = [process.execPath, join(repositoryRoot(), 'dist/cli/main.js'), 'run'];
    const env = { ROLLCALL_ENDPOINTS: this.#endpoints.join(), ROLLCALL_TOKEN: this.#token };
    const command = [...run, ...flags.split(' '), '--', process.execPath, '-e', program];
    const candidate = new SpawnedProgram(command, { env });
    this.#candidates.push(candidate);
    return candidate;
  }

  /** Ten successors, because the first probe of each is due at a random time within a second. */
  async #deploy(): Promise<number> {
    const old = this.#providers.filter(({ me }) => me.service === 'pay');
    const startMs = performance.now();
    const successors = await this.#provide('pay', 10);
    const stopMs = performance.now() + OVERLAP_MS;
    const listed = timeUntil('the successors', () => successors.every(({ me }) => this.#lists(me)));
    const detectionMs = listed.then(() => performance.now() - startMs);
    await timeUntil('the end of the overlap', () => performance.now() >= stopMs);
    for (const { me, server } of old) {
      await me.leave();
      server.close().closeAllConnections();
    }
    return detectionMs;
  }

  /** Their heartbeats go on, so only the checks can notice. */
  #loseInstances(): Promise<number> {
    const lost = this.#providers.filter(({ me }) => me.service === 'ledger').slice(0, 2);
    for (const { server } of lost) server.close().closeAllConnections();
    return timeUntil('the loss', () => !lost.some(({ me }) => this.#lists(me)));
  }

  /** A job dies, and its successor needs the id. */
  async #restartJob(): Promise<number> {
    const token = new TokenSource({ sourceName: 'bank', from: this.#token }, Date.now);
    using client = clientFor(this.#endpoints, { token });
    const [port = 0] = await freePorts(1);
    const job = { namespace: 'bank', service_name: 'cron', instance_id: 'cron', host: HOST };
    const start = (version: string): Promise<unknown> =>
      client.register({ instance: { ...job, port, version, ttl_ms: 5000 }, if_absent: true });
    await start('first');
    return await timeUntil('the id', () => start('second').then(() => true));
  }

  #handOver(): Promise<number> {
    this.#candidates[0]?.kill('SIGTERM');
    const successor = { service: 'billing', port: this.#standbyPort };
    return timeUntil('the successor', () => this.#lists(successor));
  }
}
