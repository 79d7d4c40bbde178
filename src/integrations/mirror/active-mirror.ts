// A mirror while it holds the lease: follows the source and the local cluster, writes their
// differences, renews the records and publishes its status.
import { ClientError, type ClientRuntime } from '../../client/index.ts';
import type { MirrorState, MirrorStatus } from '../../shared/model/mirror/mirror-status.ts';
import { FreshnessCheckedWatch } from './freshness-checked-watch.ts';
import { Drains } from './drains.ts';
import type { MirrorLease } from './lease.ts';
import type { MirrorOptions } from './options.ts';
import { type Entry, isWithdrawal, RecordTable, type Write } from './record-table.ts';
import { REMOVAL_HOLD_MS, RemovalGuard } from './removal-guard.ts';
import type { SourceSink } from './source.ts';
import { StatusReporter, summarize } from './status-reporter.ts';
import { runTogether } from './tasks.ts';
import { Writer } from './writer.ts';

const TICK_MS = 100;
const RETRY_MS = 500;
/** The longest time without proof of freshness that is normal, unless the TTL is short. */
const MAX_PROOF_AGE_MS = 10_000;
const RENEWALS_PER_TTL = 6;
/** Withdrawals and status changes take one call each. This bounds how long they delay others. */
const UPDATES_PER_ROUND = 1000;

export class ActiveMirror {
  readonly #options: MirrorOptions;
  readonly #runtime: ClientRuntime;
  readonly #lease: MirrorLease;
  readonly #table: RecordTable;
  readonly #drains: Drains;
  readonly #writer: Writer;
  readonly #reporter: StatusReporter;
  readonly #localWatch: FreshnessCheckedWatch;
  readonly #guard = new RemovalGuard('the source');
  readonly #isPermanent: boolean;
  readonly #startedMs: number;
  readonly #maxProofAgeMs: number;
  #wakeWriter = Promise.withResolvers<void>();
  /** The source's state as of this time has been received. */
  #confirmedMs = Number.NEGATIVE_INFINITY;
  #firstSnapshotMs: number | undefined;
  /** When the oldest change was marked that is in no round yet, and that is in the current one. */
  #markedMs: number | undefined;
  #writingSinceMs: number | undefined;
  #holdsUntilMs = Number.POSITIVE_INFINITY;
  #roundTripMs = 0;
  #writeDelayMs = 0;
  #wasSynced = false;
  /** How often freshness was regained, and for how many of those the held-back writes are done. */
  #recoveries = 0;
  #writtenRecoveries = 0;
  #sourceProblem = '';
  #localProblem = '';

  constructor(options: MirrorOptions, lease: MirrorLease) {
    const { client, staleAfterMs } = options;
    this.#options = options;
    this.#runtime = client.runtime;
    this.#lease = lease;
    this.#isPermanent = Boolean(options.origin);
    this.#startedMs = client.runtime.now();
    this.#maxProofAgeMs = Math.min(MAX_PROOF_AGE_MS, (2 * staleAfterMs) / 3);
    this.#reporter = new StatusReporter(options);
    const table: RecordTable = new RecordTable(options, {
      onDirty: () => {
        if (this.#markedMs !== undefined) return;
        this.#markedMs = this.#runtime.now();
        this.#wakeWriter.resolve();
      },
      onWithdrawn: (entry) => {
        if (options.source.hasNoDrains !== true) drains.hold(entry, table.sourceIdOf(entry));
      },
      onSkipped: (problem) => this.#reporter.logSkipped(problem),
    });
    const drains = new Drains(client, staleAfterMs, (entry) => table.mark(entry));
    this.#table = table;
    this.#drains = drains;
    this.#writer = new Writer({ ...options, lease, table, drains });
    // Watches every instance, because a local one may have the id that a record needs.
    this.#localWatch = new FreshnessCheckedWatch(client, {
      selector: { namespace: '*' },
      onMessage: (message) => {
        lease.observe(message);
        options.source.observeLocal?.(message);
        table.applyLocal(message);
      },
      onError: (error) => this.#noteLocalError(error),
    });
  }

  /** Runs until the signal is aborted or the lease is lost. */
  run(stop: AbortSignal): Promise<void> {
    this.#options.source.forgetLocal?.();
    return runTogether(stop, [
      (signal) => this.#localWatch.run(signal),
      (signal) => this.#followSource(signal),
      (signal) => this.#writeChanges(signal),
      (signal) => this.#renewRecords(signal),
      (signal) => this.#keepLease(signal),
    ]);
  }

  /**
   * Registering also starts a TTL, so it needs a recent proof. Otherwise the mirror would restore
   * the records that expire during an outage.
   */
  get #isFresh(): boolean {
    const freshMs = Math.max(this.#confirmedMs, this.#firstSnapshotMs ?? this.#confirmedMs);
    return this.#runtime.now() - freshMs <= this.#maxProofAgeMs;
  }

  get #isConfirmed(): boolean {
    return this.#confirmedMs > Number.NEGATIVE_INFINITY;
  }

  #sink(): SourceSink {
    const table = this.#table;
    return {
      beginSnapshot: () => {
        this.#firstSnapshotMs ??= this.#runtime.now();
        table.beginSnapshot();
      },
      put: (record) => table.put(record),
      remove: (namespace, id) => table.remove(namespace, id),
      endSnapshot: () => table.endSnapshot(),
      markCurrentAsOf: (asOfMs) => {
        const wasFresh = this.#isFresh;
        this.#confirmedMs = Math.max(this.#confirmedMs, asOfMs);
        if (!wasFresh) {
          this.#recoveries++;
          table.markAll();
        }
        // The round after the first proof completes the first sync.
        if (!this.#wasSynced) this.#wakeWriter.resolve();
      },
      reportProbe: (outcome) => {
        this.#sourceProblem = 'problem' in outcome ? outcome.problem : '';
        if (!('roundTripMs' in outcome)) return;
        this.#roundTripMs = outcome.roundTripMs;
        // Forgets a slow write gradually, even if no other follows.
        this.#writeDelayMs /= 2;
      },
      inUse: this.#drains,
    };
  }

  /** Also retries skipped records. Those beyond the limit were not kept, and need a new snapshot. */
  async #followSource(stop: AbortSignal): Promise<void> {
    const { source, staleAfterMs } = this.#options;
    const untilSnapshotIsDue = async (signal: AbortSignal): Promise<void> => {
      do {
        await this.#runtime.sleep(2 * staleAfterMs, signal);
        this.#table.retrySkipped();
      } while (!signal.aborted && !this.#table.hasSpareCapacity);
      // A new snapshot cancels the watch, and the source's drains would stop waiting for it.
      while (!signal.aborted && this.#drains.ids().length > 0) {
        await this.#runtime.sleep(TICK_MS, signal);
      }
    };
    while (!stop.aborted) {
      await runTogether(stop, [
        (signal) => source.follow(this.#sink(), signal),
        untilSnapshotIsDue,
      ]);
    }
  }

  async #writeChanges(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => {
      this.#writer.close();
      this.#drains.close();
      this.#wakeWriter.resolve();
    });
    while (!signal.aborted) {
      await this.#wakeWriter.promise;
      if (signal.aborted) return;
      this.#wakeWriter = Promise.withResolvers();
      const sinceMs = (this.#writingSinceMs ??= this.#markedMs ?? this.#runtime.now());
      this.#markedMs = undefined;
      const isFull = this.#table.isComplete && this.#isFresh && this.#isConfirmed;
      const recoveries = this.#recoveries;
      const writes = this.#planRound();
      const isLast = this.#table.dirty.size === 0;
      if (!isLast) this.#wakeWriter.resolve();
      const error = await this.#writer.apply(writes);
      if (error !== undefined) {
        this.#noteLocalError(error);
        await this.#runtime.sleep(RETRY_MS, signal);
      } else if (isLast) {
        this.#writingSinceMs = undefined;
        if (this.#wasSynced && writes.length > 0)
          this.#writeDelayMs = this.#runtime.now() - sinceMs;
        this.#wasSynced ||= isFull;
        if (isFull) this.#writtenRecoveries = recoveries;
      }
    }
  }

  /** Drops the writes that must wait. `markAll` brings them back. */
  #planRound(): readonly Write[] {
    const table = this.#table;
    const isFresh = this.#isFresh;
    const writes: Write[] = [];
    let updates = 0;
    this.#updateGuard();
    for (const entry of table.hasLocal ? table.dirty : []) {
      const write = this.#plan(entry);
      const withdraws = write !== undefined && isWithdrawal(write);
      // A withdrawal needs freshness too, or it would overtake the registration of a replacement.
      const isHeld = (this.#guard.isEngaged && table.isMissing(entry)) || table.mayBeHidden(entry);
      const isAllowed = isFresh && !isHeld && (!withdraws || table.isComplete);
      if (withdraws && isAllowed && ++updates > UPDATES_PER_ROUND) continue;
      table.dirty.delete(entry);
      if (!withdraws) this.#drains.settle(entry);
      if (write !== undefined && isAllowed) writes.push(write);
    }
    if (!table.hasLocal) table.dirty.clear();
    return writes;
  }

  #updateGuard(): void {
    const [table, guard] = [this.#table, this.#guard];
    if (this.#options.guardsRemovals !== true || !table.isComplete) return;
    const wasEngaged = guard.isEngaged;
    if (!wasEngaged && !table.dirty.values().some((entry) => table.isMissing(entry))) return;
    guard.update(...table.countMissing());
    if (wasEngaged && !guard.isEngaged) table.markAll();
    if (wasEngaged || !guard.isEngaged) return;
    const { log, removalHoldMs = REMOVAL_HOLD_MS } = this.#options;
    if (!this.#isPermanent) this.#holdsUntilMs = this.#runtime.now() + removalHoldMs;
    log('warn', 'removals-held', guard.problem);
  }

  /** Drains a withdrawn instance before a successor with the same id replaces its record. */
  #plan(entry: Entry): Write | undefined {
    const write = this.#table.plan(entry);
    if (write?.kind !== 'register' || write.actual?.lifecycle !== 'SERVING') return write;
    if (!this.#drains.needsStart(entry)) return write;
    return { kind: 'status', entry, lifecycle: 'DRAINING', actual: write.actual };
  }

  /**
   * Renews the records once for each proof of freshness, at most RENEWALS_PER_TTL times a TTL. For
   * permanent records, this only detects a removal that the local watch has omitted.
   */
  async #renewRecords(signal: AbortSignal): Promise<void> {
    const intervalMs = this.#options.staleAfterMs / (this.#isPermanent ? 1 : RENEWALS_PER_TTL);
    let renewedMs = Number.NEGATIVE_INFINITY;
    while (!signal.aborted) {
      const proofMs = this.#confirmedMs;
      if (this.#table.isComplete && this.#isFresh && proofMs - renewedMs >= intervalMs) {
        await this.#tryLocal(async () => {
          await this.#writer.renew();
          renewedMs = proofMs;
        });
      }
      this.#drains.expire();
      const isHoldOver = this.#guard.isEngaged && this.#holdsUntilMs <= this.#runtime.now();
      if (isHoldOver && this.#table.isComplete) this.#table.confirmRemovals();
      await this.#runtime.sleep(TICK_MS, signal);
    }
  }

  async #keepLease(signal: AbortSignal): Promise<void> {
    const lease = this.#lease;
    while (!signal.aborted && lease.remainingMs > 0) {
      const status = this.#status();
      this.#reporter.logProgress(status, this.#table.received);
      await this.#tryLocal(async () => {
        if (lease.remainingMs < (2 * lease.ttlMs) / 3) {
          const sentMs = this.#runtime.now();
          this.#localWatch.check(await lease.renew({ signal }), sentMs);
        } else await this.#reporter.publishIfDue(status, lease);
      });
      await this.#runtime.sleep(TICK_MS, signal);
    }
  }

  async #tryLocal(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#noteLocalError(error);
    }
  }

  #noteLocalError({ message, status }: ClientError): void {
    if (status === 'CANCELLED') return;
    this.#localProblem = `local cluster: ${message}`;
    this.#reporter.logLocalError(this.#localProblem);
  }

  #status(): MirrorStatus {
    const { name, source, process, staleAfterMs } = this.#options;
    const table = this.#table;
    const nowMs = this.#runtime.now();
    const proofAgeMs = nowMs - (this.#isConfirmed ? this.#confirmedMs : this.#startedMs);
    const backlogMs = nowMs - (this.#writingSinceMs ?? nowMs);
    const behindMs = Math.max(proofAgeMs, backlogMs);
    const isRestoring = this.#writtenRecoveries < this.#recoveries;
    let state: MirrorState = isRestoring || behindMs > this.#maxProofAgeMs ? 'lagging' : 'synced';
    if (!this.#wasSynced || source.isStarting === true) state = 'syncing';
    if (this.#sourceProblem !== '') state = 'disconnected';
    if (proofAgeMs > staleAfterMs && state !== 'syncing' && !this.#isPermanent) state = 'stale';
    if (state === 'synced' && backlogMs === 0) this.#localProblem = '';
    const isFailing = state !== 'synced';
    const error = isFailing ? this.#sourceProblem || this.#localProblem : '';
    if (!isFailing && source.denial) state = 'lagging';
    const lagMs = isFailing ? behindMs : this.#roundTripMs / 2 + this.#writeDelayMs;
    const { records } = table;
    const skipped = table.skipped + (source.skipped?.size ?? 0);
    const [firstSkipped = ''] =
      table.skipped > 0 ? table.problems() : (source.skipped?.values() ?? []);
    const held = this.#guard.problem;
    const actionable = [source.denial ?? '', ...(source.actionable ?? []), held].filter(Boolean);
    const total = skipped + (held === '' ? 0 : 1);
    const problem = error || summarize(actionable.length > 0 ? actionable : [firstSkipped], total);
    return { name, state, source: source.description, process, records, skipped, lagMs, problem };
  }
}
