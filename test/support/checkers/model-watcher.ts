// A watcher of the model. It gets changes immediately, merged into one message, or by a reset.
import type { Random } from '../../../src/shared/lib/random.ts';
import type { ChangeRecord, WatchMessageRecord } from './history.ts';

export class ModelWatcher {
  readonly messages: WatchMessageRecord[] = [];
  readonly watcher: string;
  readonly service: string | undefined;
  /** While set, the watcher receives nothing. */
  disconnected = false;
  readonly #random: Random;
  readonly #lags: boolean;
  /** Merged changes that are not delivered yet. */
  readonly #pending = new Map<string, ChangeRecord>();
  /** The instances that the watcher knows from its messages. */
  readonly #known = new Set<string>();
  #missed = false;

  constructor(watcher: string, service: string | undefined, random: Random, lags: boolean) {
    this.watcher = watcher;
    this.service = service;
    this.#random = random;
    this.#lags = lags;
  }

  begin(atMs: number): void {
    this.#push({ atMs, revision: 0, reset: true, more: false, changes: [] });
  }

  notify(
    atMs: number,
    revision: number,
    change: ChangeRecord,
    state: () => ReadonlyMap<string, ChangeRecord>,
  ): void {
    if (this.disconnected) return;
    this.#pending.set(change.instanceId, this.#filtered(change));
    if (this.#lags && this.#random.next() < 0.2) {
      this.#missed ||= this.#random.next() < 0.1;
      return;
    }
    if (this.#missed) this.reset(atMs + 1, revision, state());
    else this.#flush(atMs + this.#random.next(), revision);
  }

  reset(atMs: number, revision: number, state: ReadonlyMap<string, ChangeRecord>): void {
    this.#missed = false;
    this.#pending.clear();
    this.#known.clear();
    const all = [...state.values()].filter((one) => this.#selects(one));
    for (const one of all) this.#known.add(one.instanceId);
    const half = all.length >> 1;
    const first = { atMs, revision, reset: true, more: true, changes: all.slice(0, half) };
    this.#push(first);
    this.#push({ ...first, reset: false, more: false, changes: all.slice(half) });
  }

  end(atMs: number, revision: number, state: ReadonlyMap<string, ChangeRecord>): void {
    const delivered = this.messages.at(-1)?.revision ?? 0;
    if (delivered < revision) this.reset(atMs, revision, state);
  }

  /** For a filtered watcher, a move to another service is a removal. */
  #filtered(change: ChangeRecord): ChangeRecord {
    if (change.kind === 'remove' || this.#selects(change)) return change;
    return { kind: 'remove', instanceId: change.instanceId, mark: change.mark, content: '' };
  }

  #flush(atMs: number, revision: number): void {
    const changes = [...this.#pending.values()].filter(
      ({ kind, instanceId }) =>
        this.service === undefined || kind === 'put' || this.#known.has(instanceId),
    );
    this.#pending.clear();
    for (const { kind, instanceId } of changes) {
      if (kind === 'put') this.#known.add(instanceId);
      else this.#known.delete(instanceId);
    }
    // A message without changes for this watcher is a progress notification.
    this.#push({ atMs, revision, reset: false, more: false, changes });
  }

  #push(message: WatchMessageRecord): void {
    const beforeMs = this.messages.at(-1)?.atMs ?? 0;
    this.messages.push({ ...message, atMs: Math.max(beforeMs, message.atMs) });
  }

  #selects({ content }: ChangeRecord): boolean {
    return this.service === undefined || content.startsWith(`${this.service} `);
  }
}
