// One process that registers itself, as a library does: it sends its heartbeats on one connection,
// and opens another when that one fails. It also decides what a probe of its port finds.
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { type Revision, revision } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { Condition } from '../../support/instance-fixture.ts';
import type { Machine } from '../machines/machine.ts';
import type { LifeEvent } from '../plan/crash-plan.ts';
import type { Process } from '../timeline.ts';
import { beat } from './keeper.ts';
import { anyMachine, type ClientContext } from './session.ts';
import { write, type WriteJob } from './writer.ts';

interface Connection {
  readonly machine: Machine;
  /** The process that accepted it. */
  readonly process: Process | undefined;
  readonly node: RegistryNode | undefined;
  /** A heartbeat has been acknowledged on it. */
  isLinked?: true;
}

type EventOf<Kind> = Extract<LifeEvent, { readonly kind: Kind }>;

const BEAT_EVERY_MS = 300;
const RECONNECT_MS = 50;
/** Longer than any request takes, because a close does not overtake one. */
const CLOSE_DELAY_MS = 2.2;

export class Registrant {
  readonly instanceId: string;
  /** 0 until the registration is acknowledged. */
  generation: Revision = revision(0);
  connection: Connection | undefined;
  killedAtMs: number | undefined;
  /** The node processes that have connected to the port while this process had it. */
  readonly reachedBy = new Set<Process | undefined>();
  /** The moves with a firewall, each from the first heartbeat on the new connection. */
  readonly filteredMoves: { readonly fromMs: number; readonly toMs: number }[] = [];
  readonly #env: ClientContext;
  readonly #random: Random;
  #takenAtMs = Number.POSITIVE_INFINITY;
  #silentUntilMs = 0;
  #unreachableUntilMs = 0;
  /** Until then, a firewall rejects every node. */
  #filteredUntilMs = 0;
  #rejectedNode: string | undefined;
  #isMoving = false;
  #isRemoved = false;
  #inFlight = 0;

  constructor(env: ClientContext, instanceId: string, random: Random) {
    this.#env = env;
    this.instanceId = instanceId;
    this.#random = random;
  }

  async start(job: WriteJob, { ttlMs, isFiltered }: EventOf<'start'>): Promise<void> {
    const { instanceId } = this;
    if (isFiltered) this.#filteredUntilMs = Number.POSITIVE_INFINITY;
    const registration = { ids: [instanceId], service: 'api', ttlMs, retries: true };
    await write(this.#env, job, { kind: 'register', generation: 'any', ...registration });
    const written = this.#env.records.writes.findLast(({ mark }) => mark === job.mark);
    if (written?.changed !== true) return;
    this.generation = revision(written.revision);
    void this.#sendHeartbeats();
  }

  /** What a probe from this machine finds. */
  probe({ id, process }: Machine): Condition {
    const { nowMs } = this.#env.timeline;
    if (nowMs < this.#filteredUntilMs || id === this.#rejectedNode) return 'gone';
    if (this.killedAtMs !== undefined) return nowMs < this.#takenAtMs ? 'gone' : 200;
    if (nowMs < this.#unreachableUntilMs) return 'dead';
    this.reachedBy.add(process);
    return 200;
  }

  /** Whether a firewall rejects any node. */
  get isFiltered(): boolean {
    return this.#rejectedNode !== undefined || this.#env.timeline.nowMs < this.#filteredUntilMs;
  }

  close({ downMs, rejectsNode }: EventOf<'close'>): void {
    const { timeline, coverage } = this.#env;
    if (this.connection === undefined || this.#isMoving) return;
    if (rejectsNode) this.#rejectedNode ??= this.connection.machine.id;
    coverage.count(this.isFiltered ? 'closesBehindFirewalls' : 'connectionsClosed');
    this.#silentUntilMs = Math.max(this.#silentUntilMs, timeline.nowMs + downMs);
    this.#disconnect();
  }

  async move({ rejectsForMs }: EventOf<'move'>): Promise<void> {
    const { timeline, coverage } = this.#env;
    const old = this.connection;
    if (old === undefined || this.#isMoving || timeline.nowMs < this.#silentUntilMs) return;
    this.#isMoving = true;
    const next = this.#connect();
    const fromMs = timeline.nowMs;
    // A heartbeat that is still in flight on the old connection could become the latest renewal.
    const isSettled = this.#inFlight === 0;
    const isLinked = await this.#beat(next);
    if (isLinked && isSettled && rejectsForMs > 0) {
      const toMs = timeline.nowMs + rejectsForMs;
      this.#filteredUntilMs = Math.max(this.#filteredUntilMs, toMs);
      this.filteredMoves.push({ fromMs, toMs });
      coverage.count('movesBehindFirewalls');
    }
    if (isLinked) coverage.count('connectionsMoved');
    this.#close(old);
    await timeline.sleep(rejectsForMs, undefined, 'firewall');
    this.#isMoving = false;
  }

  hang({ forMs, isReachable }: EventOf<'hang'>): void {
    this.#silentUntilMs = this.#env.timeline.nowMs + forMs;
    if (!isReachable) this.#unreachableUntilMs = this.#silentUntilMs;
  }

  kill({ takenAfterMs }: EventOf<'kill'>): void {
    const { timeline, coverage } = this.#env;
    if (this.killedAtMs !== undefined) return;
    this.killedAtMs = timeline.nowMs;
    this.#takenAtMs = timeline.nowMs + (takenAfterMs ?? Number.POSITIVE_INFINITY);
    coverage.count(takenAfterMs === undefined ? 'instancesKilled' : 'portsTaken');
    if (this.connection !== undefined) this.#close(this.connection);
  }

  async #sendHeartbeats(): Promise<void> {
    const { timeline } = this.#env;
    let dueMs = 0;
    while (this.killedAtMs === undefined && !this.#isRemoved) {
      const isDue = this.connection === undefined || timeline.nowMs >= dueMs;
      if (isDue && timeline.nowMs >= this.#silentUntilMs && !this.#isMoving) {
        const connection = this.connection ?? this.#connect();
        dueMs = timeline.nowMs + BEAT_EVERY_MS;
        const isAcknowledged = await this.#beat(connection);
        if (!isAcknowledged && connection === this.connection && this.killedAtMs === undefined)
          this.#disconnect();
      }
      await timeline.sleep(RECONNECT_MS, undefined, 'registrant');
    }
  }

  async #beat(connection: Connection): Promise<boolean> {
    const { instanceId, generation } = this;
    const { machine, process } = connection;
    if (machine.process !== process || connection.node === undefined) return false;
    this.#inFlight++;
    const outcome = await beat(this.#env, machine, instanceId, generation, { connection });
    this.#inFlight--;
    this.#isRemoved ||= outcome === 'unknown' || outcome === 'fenced';
    if (outcome === 'acknowledged') connection.isLinked = true;
    return outcome === 'acknowledged';
  }

  #connect(): Connection {
    const machine = anyMachine(this.#env, this.#random);
    this.connection = { machine, process: machine.process, node: machine.node };
    return this.connection;
  }

  #disconnect(): void {
    if (this.connection !== undefined) this.#close(this.connection);
    this.connection = undefined;
  }

  #close(connection: Connection): void {
    const { process, node } = connection;
    if (process === undefined || node === undefined) return;
    this.#env.timeline.after(CLOSE_DELAY_MS, process, `close ${process.name}`, () =>
      node.registrants.onClientClose(connection),
    );
  }
}
