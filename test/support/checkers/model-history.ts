// Generates valid histories from a small sequential model of the registry, with concurrent clients
// and watchers that lag, get merged messages and are reset. The checkers must accept every
// generated history and reject every mutation of one.
import { seededRandom, type Random } from '../../../src/shared/lib/random.ts';
import type {
  HeartbeatRecord,
  ChangeRecord,
  History,
  KeepAliveRecord,
  ReadRecord,
  WriteEffect,
  WriteRecord,
} from './history.ts';
import { contentText, valueText } from './instance-text.ts';
import { ModelWatcher } from './model-watcher.ts';

export interface ModelOptions {
  readonly seed: number;
  /** The maximum number of operations. */
  readonly operations: number;
  /** No operation starts after this time. Default: no limit. */
  readonly endMs?: number;
  readonly instances: number;
  /** The number of unfiltered watchers. One additional watcher follows a single service. */
  readonly watchers: number;
  /** The mean time between the effects of two operations. */
  readonly stepMs: number;
  /** The fraction of operations that are reads. */
  readonly readShare: number;
  /** Whether all watchers occasionally miss the same revisions, as after a crash of all nodes. */
  readonly deaths: boolean;
  /** Registry outages, ascending. Leases do not expire during an outage. */
  readonly silences?: readonly { readonly fromMs: number; readonly toMs: number }[];
}

export const smallModel: ModelOptions = {
  seed: 1,
  operations: 300,
  instances: 12,
  watchers: 3,
  stepMs: 4,
  readShare: 0.3,
  deaths: false,
};

interface Instance {
  readonly id: string;
  readonly service: string;
  readonly mark: string;
  readonly lifecycle: string;
  readonly maintenance: boolean;
  readonly generation: number;
  readonly revision: number;
  readonly ttlMs: number;
}

const TTL_MS = 1000;

export function modelHistory(options: ModelOptions): History {
  const model = new Model(options);
  const { operations, endMs = Number.POSITIVE_INFINITY } = options;
  for (let count = 0; count < operations && model.nowMs < endMs; count++) model.step();
  return model.history();
}

class Model {
  readonly #random: Random;
  readonly #options: ModelOptions;
  readonly #state = new Map<string, Instance>();
  /** When each instance expires unless it is removed or renewed first. */
  readonly #due = new Map<string, number>();
  readonly #keptAlive = new Map<string, number>();
  readonly #writes: WriteRecord[] = [];
  readonly #reads: ReadRecord[] = [];
  readonly #beats: HeartbeatRecord[] = [];
  readonly #keeps: KeepAliveRecord[] = [];
  readonly #appliedAtMs: number[] = [];
  readonly #watchers: ModelWatcher[];
  #nowMs = 100;
  #beatMs = 0;
  #revision = 0;
  #marks = 0;
  #outages = 0;

  constructor(options: ModelOptions) {
    this.#options = options;
    this.#random = seededRandom(options.seed);
    this.#watchers = Array.from(
      { length: options.watchers },
      (_, at) => new ModelWatcher(`w${at}`, undefined, this.#random, at > 0),
    );
    this.#watchers.push(new ModelWatcher('service', 'pay', this.#random, false));
    for (const reader of this.#watchers) reader.begin(this.#nowMs);
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  step(): void {
    this.#nowMs += this.#random.next() * 2 * this.#options.stepMs;
    this.#skipOutage();
    this.#expire();
    this.#beat();
    if (this.#random.next() < this.#options.readShare) this.#read();
    else this.#write();
    if (this.#options.deaths && this.#random.next() < 0.01) this.#crashAll();
  }

  history(): History {
    for (const [id, fromMs] of this.#keptAlive) {
      this.#keeps.push({ instanceId: id, fromMs, toMs: this.#nowMs });
    }
    const state = this.#snapshot();
    for (const reader of this.#watchers) reader.end(this.#nowMs + 50, this.#revision, state);
    const endMs = this.#nowMs + 100;
    return {
      writes: this.#writes,
      reads: this.#reads,
      watches: this.#watchers.map(({ watcher, service, messages }) => ({
        watcher,
        service,
        messages,
      })),
      finals: ['n1', 'n2', 'n3'].map((node) => ({
        node,
        revision: this.#revision,
        instances: new Map([...this.#state].map(([id, one]) => [id, contentOf(one)])),
      })),
      leases: {
        beats: this.#beats,
        keeps: this.#keeps,
        appliedAtMs: this.#appliedAtMs,
        stable: { fromMs: this.#nowMs, toMs: endMs },
        clockDrift: 0,
      },
    };
  }

  #snapshot(): ReadonlyMap<string, ChangeRecord> {
    return new Map([...this.#state].map(([id, one]) => [id, putOf(one, one.mark)]));
  }

  /** Commits a revision and notifies every watcher. */
  #commit(change: ChangeRecord): void {
    this.#revision++;
    this.#appliedAtMs.push(this.#nowMs);
    for (const reader of this.#watchers) {
      reader.notify(this.#nowMs, this.#revision, change, () => this.#snapshot());
    }
  }

  #skipOutage(): void {
    const next = this.#options.silences?.[this.#outages];
    if (next === undefined || this.#nowMs < next.fromMs) return;
    this.#outages++;
    for (const [id, dueMs] of this.#due) this.#due.set(id, dueMs + next.toMs - this.#nowMs);
    this.#nowMs = next.toMs;
  }

  #crashAll(): void {
    for (const reader of this.#watchers) reader.disconnected = true;
    for (let count = this.#random.integer(1, 4); count > 0; count--) {
      this.#nowMs += 1;
      this.#write();
    }
    for (const reader of this.#watchers) {
      reader.disconnected = false;
      reader.reset(this.#nowMs + 1, this.#revision, this.#snapshot());
    }
    this.#nowMs += 2;
  }

  #expire(): void {
    for (const [id, dueMs] of this.#due) {
      if (dueMs > this.#nowMs) continue;
      this.#due.delete(id);
      this.#state.delete(id);
      const removed = { kind: 'remove', instanceId: id, mark: '', content: '' } as const;
      this.#commit({ ...removed, expired: true });
    }
  }

  /** Sends heartbeats for all instances that are kept alive. */
  #beat(): void {
    if (this.#nowMs < this.#beatMs) return;
    this.#beatMs = this.#nowMs + TTL_MS / 5;
    for (const [instanceId] of this.#keptAlive) {
      const sentAtMs = this.#nowMs;
      const outcome = this.#due.has(instanceId) ? 'acknowledged' : 'unknown';
      this.#beats.push({ instanceId, generation: 0, sentAtMs, endedAtMs: sentAtMs, outcome });
      if (this.#due.has(instanceId)) this.#due.set(instanceId, this.#nowMs + TTL_MS + 5);
    }
  }

  #read(): void {
    const random = this.#random;
    const consistency = pick(random, ['linearizable', 'linearizable', 'bounded', 'stale'] as const);
    const choice = random.integer(0, 3);
    const instanceId = choice === 0 ? this.#anyId() : undefined;
    const service = choice === 1 ? 'pay' : undefined;
    const selected = [...this.#state.values()].filter(
      (one) =>
        (instanceId === undefined || one.id === instanceId) &&
        (service === undefined || one.service === service),
    );
    this.#reads.push({
      client: `r${random.integer(0, 4)}`,
      consistency,
      invokedAtMs: this.#nowMs - random.next() * 10,
      returnedAtMs: this.#nowMs + random.next() * 10,
      minRevision: Math.max(0, this.#revision - random.integer(0, 5)),
      revision: this.#revision,
      ...(consistency === 'bounded' ? { maxStalenessMs: 100 } : {}),
      ...(service === undefined ? {} : { service }),
      ...(instanceId === undefined ? {} : { instanceId }),
      instances: new Map(selected.map((one) => [one.id, contentOf(one)])),
      values: new Map(selected.map((one) => [one.id, valueText(one)])),
    });
  }

  #write(): void {
    const roll = this.#random.next();
    if (roll < 0.9) this.#perform('acknowledged', true);
    else if (roll < 0.94) this.#perform('unknown', true);
    else if (roll < 0.97) this.#perform('unknown', false);
    else this.#perform('rejected', false);
  }

  #perform(outcome: WriteRecord['outcome'], applies: boolean): void {
    const random = this.#random;
    const instanceId = this.#anyId();
    const mark = `m${++this.#marks}`;
    const before = this.#state.get(instanceId);
    const kinds = ['register', 'register', 'deregister', 'setStatus'] as const;
    const kind =
      before === undefined ? pick(random, ['register', 'deregister']) : pick(random, kinds);
    const after = kind === 'deregister' ? undefined : this.#after(kind, instanceId, mark, before);
    const changed = applies && (before !== undefined || after !== undefined);
    const effect = effectOf(
      kind,
      after,
      outcome === 'acknowledged' ? before !== undefined : undefined,
    );
    if (changed) this.#apply(instanceId, mark, before, after);
    const acked = outcome === 'acknowledged';
    const revision = acked ? this.#revision : 0;
    const isFenced = before !== undefined && kind !== 'register' && random.next() < 0.3;
    const fence = isFenced ? { generation: before.generation } : {};
    this.#writes.push({
      kind,
      instanceId,
      mark,
      invokedAtMs: this.#nowMs - random.next() * 10,
      returnedAtMs: this.#nowMs + random.next() * 10,
      outcome,
      revision,
      changed: acked && changed,
      ...fence,
      effect,
      ...(acked ? { answers: Array<string>(random.integer(1, 3)).fill(`at ${revision}`) } : {}),
    });
  }

  #after(
    kind: 'register' | 'setStatus',
    id: string,
    mark: string,
    before: Instance | undefined,
  ): Instance {
    const random = this.#random;
    const revision = this.#revision + 1;
    if (kind === 'setStatus' && before !== undefined) {
      return { ...before, revision, lifecycle: pick(random, ['serving', 'draining']) };
    }
    const ttlMs = random.next() < 0.4 ? TTL_MS : 0;
    const maintenance = before?.maintenance ?? false;
    const own = { mark, lifecycle: 'serving', maintenance, ttlMs };
    const service = pick(random, ['pay', 'ship']);
    return { id, service, ...own, generation: revision, revision };
  }

  #apply(
    id: string,
    mark: string,
    before: Instance | undefined,
    after: Instance | undefined,
  ): void {
    if (after === undefined) {
      this.#state.delete(id);
      this.#due.delete(id);
      this.#commit({ kind: 'remove', instanceId: id, mark, content: '', expired: false });
      return;
    }
    this.#state.set(id, after);
    if (after.generation !== before?.generation) {
      this.#due.delete(id);
      if (after.ttlMs > 0) this.#lease(id);
    }
    this.#commit(putOf(after, mark));
  }

  /** Half of the instances get heartbeats from now on; the others get none. */
  #lease(id: string): void {
    this.#due.set(id, this.#nowMs + TTL_MS + this.#random.next() * 100);
    if (!this.#keptAlive.has(id) && this.#random.next() < 0.5) this.#keptAlive.set(id, this.#nowMs);
  }

  #anyId(): string {
    return `i${this.#random.integer(0, this.#options.instances)}`;
  }
}

const pick = <const T>(random: Random, from: readonly [T, ...T[]]): T =>
  from[random.integer(0, from.length)] ?? from[0];

function contentOf(one: Instance): string {
  const { service: serviceName, generation, revision } = one;
  return contentText({ serviceName, status: 'UP', generation, revision }, valueText(one));
}

const putOf = (one: Instance, mark: string): ChangeRecord => ({
  kind: 'put',
  instanceId: one.id,
  mark,
  content: contentOf(one),
  generation: one.generation,
  ttlMs: one.ttlMs,
});

function effectOf(
  kind: WriteRecord['kind'],
  after: Instance | undefined,
  existed: boolean | undefined,
): WriteEffect {
  if (kind === 'deregister' || after === undefined) return { kind: 'remove', existed };
  const { mark, lifecycle, ttlMs } = after;
  if (kind === 'setStatus') return { kind: 'lifecycle', lifecycle };
  return { kind: 'put', mark, lifecycle, mayExpire: ttlMs > 0 };
}
