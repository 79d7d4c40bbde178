// The lease and the standbys of one service, as a watch reports them.
import { activeId } from '../../shared/model/election/election.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import { isReleased } from './release.ts';

export class ElectionView {
  /** That of the last complete message; undefined before the first. */
  revision: number | undefined;
  records: ReadonlyMap<string, Instance__Output> = new Map();
  /** The lowest generation that the lease has had; 0 if that was in a cluster that is gone. */
  firstToken = Number.POSITIVE_INFINITY;
  /** The revision of the last message in which the holder released the lease and left it vacant. */
  releasedAt = Number.NEGATIVE_INFINITY;
  readonly #leaseId: string;
  readonly #runtime: ClientRuntime;
  readonly #waiting = new Set<() => void>();
  #next = new Map<string, Instance__Output>();
  #isPartial = false;

  constructor(service: string, runtime: ClientRuntime) {
    this.#leaseId = activeId(service);
    this.#runtime = runtime;
  }

  get lease(): Instance__Output | undefined {
    return this.records.get(this.#leaseId);
  }

  apply({ reset, more, changes, revision }: WatchResponse__Output): void {
    const last = changes.findLast(({ instance }) => instance?.instance_id === this.#leaseId);
    if (last !== undefined) {
      const isVacated = last.kind === 'REMOVE' && isReleased(last.reason);
      this.releasedAt = isVacated ? Number(revision) : Number.NEGATIVE_INFINITY;
    }
    if (reset && !this.#isPartial) this.#next = new Map();
    for (const { kind, instance } of changes) {
      if (instance && kind === 'PUT') this.#next.set(instance.instance_id, instance);
      else this.#next.delete(instance?.instance_id ?? '');
    }
    this.#isPartial = more;
    if (more) return;
    this.records = this.#next;
    // An empty cluster has replaced the one in which a holder may still be running.
    if (Number(revision) < (this.revision ?? 0) && Number.isFinite(this.firstToken))
      this.firstToken = 0;
    this.revision = Number(revision);
    this.firstToken = Math.min(this.firstToken, Number(this.lease?.generation ?? Infinity));
    for (const wake of this.#waiting) wake();
  }

  /** Resolves after the next message or `timeoutMs`, or when the signal is aborted. */
  async changed(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const woken = new AbortController();
    const wake = (): void => woken.abort();
    this.#waiting.add(wake);
    signal.addEventListener('abort', wake);
    await this.#runtime.sleep(timeoutMs, woken.signal);
    signal.removeEventListener('abort', wake);
    this.#waiting.delete(wake);
  }
}
