// Workload of self-registered instances (G30). Each listens on a port, and sends its heartbeats on a
// connection of its own through a relay, which stands for a load balancer. Faults close those
// connections, or kill an instance.
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { splitAddress } from '../../../../src/shared/net/address/address.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { HeartbeatRecord } from '../../checkers/history.ts';
import { freePorts } from '../../free-ports.ts';
import { registryClient } from '../../grpc-client.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { type SocketRelay, startSocketRelay } from '../../socket-relay.ts';
import { sendHeartbeats } from './beats.ts';
import { ownAddress } from './checked-services.ts';
import type { ClientContext } from './client-context.ts';
import type { Disconnect } from './event.ts';
import { ROUTED_PREFIX } from './targets.ts';
import { write } from './write.ts';

/** Much longer than G30 allows for the detection of a crash. */
const TTL_MS = 5000;
const BEAT_MS = 300;
/** After this long on one connection, the leader knows that its node has reached the port. */
const SETTLED_MS = 1000;
/** How long a fault waits for such an instance. */
const MAX_WAIT_MS = 15_000;
const COMMON = { generation: 'any', retries: true } as const;

export class Registrants {
  readonly #ctx: ClientContext;
  readonly #running = new Set<Registrant>();

  constructor(ctx: ClientContext) {
    this.#ctx = ctx;
    for (let position = 0; position < ctx.settings.registrants; position++)
      ctx.work.start(this.#run(position));
  }

  /** Resolves with the ids of the reached instances that it has affected. */
  async disconnect({ action, isReset }: Disconnect): Promise<readonly string[]> {
    const { work } = this.#ctx;
    const reached = () => [...this.#running].filter((one) => one.isReached);
    const untilMs = monotonicMs() + MAX_WAIT_MS;
    while (reached().length === 0 && monotonicMs() < untilMs && !work.stopping)
      await work.pause(BEAT_MS);
    const targets = action.kind === 'kill' ? reached().slice(0, 1) : reached();
    for (const one of targets) {
      if (action.kind === 'kill') one.kill(isReset);
      else one.cut(isReset, action.forMs);
    }
    return targets.map(({ id }) => id);
  }

  /** Replaces an instance once it has been killed or has expired. */
  async #run(position: number): Promise<void> {
    const ctx = this.#ctx;
    const { name, seed } = ctx.settings;
    const random = seededRandom(seed + 179_424_673 * (position + 1));
    const host = await ownAddress(ctx);
    for (let round = 0; !ctx.work.stopping; round++) {
      const id = `${ROUTED_PREFIX}${name}.registrant${position}.${round}`;
      const registrant = new Registrant(ctx, random, id, position + round);
      this.#running.add(registrant);
      await registrant.run(host);
      this.#running.delete(registrant);
    }
  }
}

class Registrant {
  readonly id: string;
  readonly #ctx: ClientContext;
  readonly #random: Random;
  readonly #server: Server;
  readonly #probedFrom = new Set<string | undefined>();
  #relay: SocketRelay | undefined;
  /** The position of its node. */
  #node: number;
  /** When the first heartbeat on the current connection was acknowledged. */
  #connectedMs: number | undefined;
  #silentUntilMs = 0;
  #isKilled = false;

  constructor(ctx: ClientContext, random: Random, id: string, node: number) {
    this.id = id;
    this.#ctx = ctx;
    this.#random = random;
    this.#node = node;
    this.#server = createServer((socket) => {
      this.#probedFrom.add(socket.remoteAddress);
      socket.destroy();
    });
  }

  /** Whether the node that has its connection has connected to its port. */
  get isReached(): boolean {
    const isSettled = monotonicMs() >= (this.#connectedMs ?? Infinity) + SETTLED_MS;
    return isSettled && this.#probedFrom.has(splitAddress(this.#endpoint).host);
  }

  async run(host: string): Promise<void> {
    const { work, settings } = this.#ctx;
    const { id } = this;
    const [port = 0] = await freePorts(1);
    await once(this.#server.listen(port, host), 'listening');
    await using relay = await startSocketRelay(() => this.#endpoint);
    this.#relay = relay;
    const job = { ...this.#job(), fields: { host, port } };
    const service = `${settings.name}-registrants`;
    await write(this.#ctx, job, { kind: 'register', ids: [id], service, ttlMs: TTL_MS, ...COMMON });
    await this.#keepAlive(relay);
    work.start(this.#cleanUp());
  }

  /** Closes its connection, and opens no other for `forMs`. The port stays open. */
  cut(isReset: boolean, forMs: number): void {
    this.#connectedMs = undefined;
    this.#silentUntilMs = monotonicMs() + forMs;
    if (isReset) this.#relay?.cut();
    else this.#relay?.closeAll();
  }

  /** Closes its port and its connection, as the kernel does for a dead process. */
  kill(isReset: boolean): void {
    const kill = { instanceId: this.id, generation: 0, atMs: monotonicMs() };
    this.#ctx.record({ kind: 'kill', kill });
    this.#isKilled = true;
    this.#server.close();
    this.cut(isReset, Infinity);
  }

  get #isRunning(): boolean {
    return !this.#isKilled && !this.#ctx.work.stopping;
  }

  get #endpoint(): string {
    const { endpoints } = this.#ctx.nodes;
    return defined(endpoints[this.#node % endpoints.length], 'there is a node');
  }

  #job(): Parameters<typeof write>[1] {
    const mark = this.#ctx.nextMark();
    return { client: this.id, random: this.#random, mark, searched: false, patient: true };
  }

  /** Uses one node after another. Resolves once the instance is killed or removed. */
  async #keepAlive(relay: SocketRelay): Promise<void> {
    const { work } = this.#ctx;
    for (; this.#isRunning; this.#node++) {
      using client = registryClient(relay.address);
      const outcome = await this.#sendHeartbeats(client);
      this.#connectedMs = undefined;
      if (outcome === 'unknown') return;
      await work.pause(BEAT_MS);
    }
  }

  /** Resolves with the first outcome that is a failure, or with undefined if the instance ends. */
  async #sendHeartbeats(client: RegistryClient): Promise<HeartbeatRecord['outcome'] | undefined> {
    const beats = [{ instanceId: this.id, generation: revision(0), isSelfRegistered: true }];
    const isCut = (): boolean => monotonicMs() < this.#silentUntilMs;
    for (; this.#isRunning; await this.#ctx.work.pause(BEAT_MS)) {
      if (isCut()) continue;
      const [outcome] = await sendHeartbeats(this.#ctx, client, beats);
      if (outcome !== 'acknowledged') return outcome;
      if (!isCut()) this.#connectedMs ??= monotonicMs();
    }
    return undefined;
  }

  /** The registry gets the time to remove a killed instance by itself, unless the run ends. */
  async #cleanUp(): Promise<void> {
    if (this.#isKilled) await this.#ctx.work.pause(2 * TTL_MS);
    await write(this.#ctx, this.#job(), { kind: 'deregister', id: this.id, ...COMMON });
    // If that write has failed, a closed port would be a crash that the history lacks.
    this.#server.unref();
  }
}
