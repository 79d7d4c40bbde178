// Workload for protected services (G27): all instances of a service fail together, by their
// heartbeats or their checks. Then one recovers, and another service takes the address of one.
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { freePorts } from '../../free-ports.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { sendHeartbeats } from './beats.ts';
import { ownAddress } from './checked-services.ts';
import type { ClientContext } from './client-context.ts';
import { listAll } from './reads.ts';
import { INCIDENT_PREFIX, LEASE_TTL_MS, LONG_TTL_MS } from './targets.ts';
import { write } from './write.ts';

const INSTANCES = 3;
const BEAT_MS = 300;
const CHECK_MS = 500;
const HEALTHY_MS = 1500;
/** A fault of the cluster delays the detection. */
const MAX_DETECTION_MS = 15_000;
const COMMON = { generation: 'any', retries: true } as const;

/** Starts all such clients of this process. Every second one has checks instead of heartbeats. */
export function startIncidents(ctx: ClientContext): void {
  for (let position = 0; position < ctx.settings.incidents; position++)
    ctx.work.start(run(ctx, position));
}

async function run(ctx: ClientContext, position: number): Promise<void> {
  const { name, seed } = ctx.settings;
  const random = seededRandom(seed + 198_491_317 * (position + 1));
  const host = await ownAddress(ctx);
  const service = `${name}-incident${position}`;
  for (let round = 0; !ctx.work.stopping; round++) {
    const incident = new Incident(ctx, random, host, service, round);
    await incident.run(position % 2 === 1).finally(() => incident.close());
  }
}

class Incident {
  readonly #ctx: ClientContext;
  readonly #random: Random;
  readonly #host: string;
  readonly #service: string;
  readonly #prefix: string;
  readonly #servers = new Map<number, Server>();
  readonly #registered: string[] = [];

  constructor(ctx: ClientContext, random: Random, host: string, service: string, round: number) {
    this.#ctx = ctx;
    this.#random = random;
    this.#host = host;
    this.#service = service;
    this.#prefix = `${INCIDENT_PREFIX}${service}.${round}.`;
  }

  async run(hasChecks: boolean): Promise<void> {
    // The checks share a management port, so that the main ports still accept when they fail.
    const [management = 0, ...ports] = await freePorts(1 + INSTANCES);
    await Promise.all([management, ...ports].map((port) => this.#listen(port)));
    const checks = hasChecks ? [{ tcp: { port: management }, interval_ms: CHECK_MS }] : [];
    const ttlMs = hasChecks ? 0 : LEASE_TTL_MS;
    const ids = await Promise.all(
      ports.map((port, at) => this.#register(String(at), this.#service, ttlMs, { port, checks })),
    );
    await this.#serve(hasChecks ? [] : ids, HEALTHY_MS);
    this.#stop(management);
    await this.#untilLastResort();
    await this.#ctx.work.pause(HEALTHY_MS * this.#random.next());
    const [reused = 0, stopped = 0] = ports;
    if (this.#random.next() < 0.5) this.#stop(stopped);
    await this.#register('next', `${this.#service}-next`, LONG_TTL_MS, { port: reused });
    await this.#ctx.work.pause(HEALTHY_MS * this.#random.next());
    if (hasChecks) await this.#listen(management);
    await this.#serve(hasChecks ? [] : ids.slice(-1), HEALTHY_MS);
    await Promise.all(
      this.#registered.map((id) =>
        write(this.#ctx, this.#job(), { kind: 'deregister', id, ...COMMON }),
      ),
    );
  }

  close(): void {
    for (const port of this.#servers.keys()) this.#stop(port);
  }

  #job(): Parameters<typeof write>[1] {
    const mark = this.#ctx.nextMark();
    return { client: this.#service, random: this.#random, mark, searched: false, patient: true };
  }

  async #register(name: string, service: string, ttlMs: number, fields: Instance): Promise<string> {
    const id = this.#prefix + name;
    this.#registered.push(id);
    const job = { ...this.#job(), fields: { ...fields, host: this.#host } };
    await write(this.#ctx, job, { kind: 'register', ids: [id], service, ttlMs, ...COMMON });
    return id;
  }

  async #serve(ids: readonly string[], forMs: number): Promise<void> {
    const { work, nodes } = this.#ctx;
    const beats = ids.map((instanceId) => ({ instanceId, generation: revision(0) }));
    for (const untilMs = monotonicMs() + forMs; monotonicMs() < untilMs && !work.stopping;) {
      if (beats.length > 0) work.start(sendHeartbeats(this.#ctx, nodes.any(this.#random), beats));
      await work.pause(BEAT_MS);
    }
  }

  async #untilLastResort(): Promise<void> {
    const { work, nodes } = this.#ctx;
    const request = { selector: { services: [this.#service] } };
    const untilMs = monotonicMs() + MAX_DETECTION_MS;
    while (monotonicMs() < untilMs && !work.stopping) {
      await work.pause(BEAT_MS);
      const listed = await listAll(nodes.any(this.#random), request).catch(() => undefined);
      if (listed?.instances.some(({ condition }) => condition === 'last_resort')) return;
    }
  }

  /** If another process has taken the port, the instance only fails earlier or later. */
  async #listen(port: number): Promise<void> {
    const server = createServer((socket) => socket.destroy()).unref();
    this.#servers.set(port, server);
    await once(server.listen(port, this.#host), 'listening').catch(() => undefined);
  }

  #stop(port: number): void {
    this.#servers.get(port)?.close();
    this.#servers.delete(port);
  }
}
