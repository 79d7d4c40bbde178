// Workload for active TCP checks: each service is a port of this process that opens and closes.
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { freePorts } from '../../free-ports.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { pick } from './pick.ts';
import { SERVICES } from './targets.ts';
import { write } from './write.ts';

const CHECK_EVERY_MS = 500;
const MIN_PHASE_MS = 4000;
const MAX_PHASE_MS = 9000;
/** Longer than any temporary outage of a service. */
export const REMOVED_AFTER_MS = 15_000;

export class CheckedServices {
  readonly #ctx: ClientContext;
  readonly #listening = new Map<string, Server>();

  constructor(ctx: ClientContext) {
    this.#ctx = ctx;
    for (let position = 0; position < ctx.settings.checked; position++) {
      ctx.work.start(this.#run(position));
    }
  }

  close(): void {
    for (const server of this.#listening.values()) server.close();
    this.#listening.clear();
  }

  async #run(position: number): Promise<void> {
    const { work, settings } = this.#ctx;
    const random = seededRandom(settings.seed + 67_867_967 * (position + 1));
    const client = `${settings.name}.checked${position}`;
    const id = `k.${client}`;
    const host = await ownAddress(this.#ctx);
    const [port = 0] = await freePorts(1);
    await this.#listen(id, host, port);
    const fields = {
      host,
      port,
      checks: [{ tcp: {}, interval_ms: CHECK_EVERY_MS }],
      deregister_after_ms: REMOVED_AFTER_MS,
    };
    const job = { client, random, mark: this.#ctx.nextMark(), searched: false, patient: true };
    const params = { service: pick(random, SERVICES), ttlMs: 0, generation: 'any' } as const;
    const action = { kind: 'register', ids: [id], ...params, retries: true } as const;
    await write(this.#ctx, { ...job, fields }, action);
    while (!work.stopping) {
      await work.pause(random.integer(MIN_PHASE_MS, MAX_PHASE_MS));
      // At the end, every second service is down.
      const isUp = work.stopping ? position % 2 === 1 : !this.#listening.has(id);
      if (isUp === this.#listening.has(id)) continue;
      if (isUp) await this.#listen(id, host, port);
      else this.#stop(id);
    }
  }

  async #listen(id: string, host: string, port: number): Promise<void> {
    const server = createServer((socket) => socket.destroy());
    server.listen(port, host);
    await once(server, 'listening');
    this.#listening.set(id, server);
    this.#record(id, true);
  }

  #stop(id: string): void {
    this.#listening.get(id)?.close();
    this.#listening.delete(id);
    this.#record(id, false);
  }

  #record(instanceId: string, up: boolean): void {
    this.#ctx.record({ kind: 'served', served: { instanceId, atMs: monotonicMs(), up } });
  }
}

/** The address at which the nodes reach this process. */
export async function ownAddress({ nodes, work }: ClientContext): Promise<string> {
  for (let position = 0; ; position++) {
    const endpoint = defined(nodes.endpoints[position % nodes.endpoints.length], 'there is a node');
    const [host, port] = endpoint.split(':');
    const socket = connect({ host, port: Number(port) });
    try {
      await once(socket, 'connect');
      return defined(socket.localAddress, 'a connection has an address');
    } catch {
      await work.backoff(100);
    } finally {
      socket.destroy();
    }
  }
}
