// The read barrier (docs/design/consensus.md): a linearizable read waits for a quorum round, a
// bounded read proceeds if the last round is recent enough, and a stale read proceeds immediately.
// The barrier's result is valid only in the event loop iteration that produced it.
import { UNKNOWN_AGE_MS } from '../../../shared/model/protocol/freshness.ts';
import { type ErrorCode, RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { ReadOptions, ReadBarrierResult } from '../../ports/registry-node.ts';
import { SuspendDetector } from '../runtime/suspend-detector.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import { STOPPED, type QuorumDiagnosis } from '../runtime/request-error.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';

interface Context extends Pick<Environment, 'clock' | 'registry' | 'quorumMs'> {
  readonly health: Health;
  readonly rounds: QuorumRounds;
  readonly quorumDiagnosis: QuorumDiagnosis;
}

interface PendingRead {
  readonly options: ReadOptions;
  /** The deadlines for the quorum round and for reaching `minRevision`, in monotonic time. */
  quorumDeadlineMs: number;
  readonly revisionDeadlineMs: number;
  stage: 'round' | 'retry' | 'revision';
  retryAtMs: number;
  /** The start time of the quorum round that confirmed this read; undefined until then. */
  begunMs: number | undefined;
  readonly resolve: (result: ReadBarrierResult) => void;
  readonly reject: (error: RegistryError) => void;
}

const REVISION_TIMEOUT_MS = 10_000;
const RETRY_MS = 20;
/**
 * A stale read of state older than this starts a background quorum round, to keep staleness low.
 */
const REFRESH_MS = 500;
/** How long background rounds continue after the last bounded read, and their minimum interval. */
const KEEP_FRESH_MS = 5000;
const MIN_REFRESH_INTERVAL_MS = 20;
const MAX_PENDING = 100_000;
const BEHIND_MESSAGE =
  'this node has not yet applied everything that the leader has committed: try another node';

export class Reads implements Component {
  readonly #node: Context;
  readonly #suspendDetector: SuspendDetector;
  readonly #pending = new Set<PendingRead>();
  readonly #retrying = new Set<PendingRead>();
  readonly #awaitingRevision = new Set<PendingRead>();
  #refreshing = false;
  /**
   * Set by bounded reads: until when background rounds keep running, and the age of the state at
   * which the next round starts.
   */
  #refreshUntilMs = Number.NEGATIVE_INFINITY;
  #refreshAtAgeMs = 0;

  constructor(node: Context) {
    this.#node = node;
    this.#suspendDetector = new SuspendDetector(node.clock);
  }

  /** Whether a read is waiting at the barrier, or background rounds are running. */
  get busy(): boolean {
    return this.#pending.size > 0 || this.#node.clock.now() < this.#refreshUntilMs;
  }

  read(options: ReadOptions): Promise<ReadBarrierResult> {
    const { retirement } = this.#node.health;
    if (retirement !== undefined)
      return Promise.reject(new RegistryError('shuttingDown', retirement));
    if (this.#pending.size >= MAX_PENDING) {
      const message = `too many pending reads on this node, limit ${MAX_PENDING}`;
      return Promise.reject(new RegistryError('resourceExhausted', message, { retryAfterMs: 100 }));
    }
    return new Promise((resolve, reject) => {
      const now = this.#node.clock.now();
      const deadline = options.deadline ?? Number.POSITIVE_INFINITY;
      // There is no error code for cancellation, so this uses one that is safe to retry.
      const cancel = (): void => this.#fail(read, 'noQuorum', 'the client canceled the request');
      const read: PendingRead = {
        options,
        quorumDeadlineMs: this.#quorumDeadline(options),
        revisionDeadlineMs: Math.min(deadline, now + REVISION_TIMEOUT_MS),
        stage: 'round',
        retryAtMs: 0,
        begunMs: undefined,
        resolve(result) {
          options.signal?.removeEventListener('abort', cancel);
          resolve(result);
        },
        reject,
      };
      this.#pending.add(read);
      options.signal?.addEventListener('abort', cancel, { once: true });
      if (options.signal?.aborted === true) cancel();
      else this.#start(read, now);
    });
  }

  /** Called after entries are applied. Resumes reads that are waiting for a revision. */
  applied(): void {
    for (const read of this.#awaitingRevision) this.#complete(read);
  }

  /** Retries waiting reads immediately once there is a new leader. */
  onLeaderChange({ leader }: LeaderChange): void {
    if (leader === undefined) return;
    // Iterate over a copy: a read that cannot be served yet is re-added immediately, so iterating
    // over the set would never end.
    const waiting = [...this.#retrying];
    for (const read of waiting) this.#joinRound(read);
  }

  /** Handles timeouts and retries. */
  tick(): void {
    const now = this.#node.clock.now();
    this.#suspendDetector.poll();
    this.#refreshIfDue(now);
    for (const read of this.#retrying) if (read.retryAtMs <= now) this.#joinRound(read);
    for (const read of this.#pending) {
      if (read.stage === 'revision') {
        if (now >= read.revisionDeadlineMs) this.#fail(read, 'behind', this.#behindMessage(read));
      } else if (now >= read.quorumDeadlineMs) {
        if (this.#node.rounds.isBehind) this.#fail(read, 'behind', BEHIND_MESSAGE);
        else this.#fail(read, 'noQuorum', this.#node.quorumDiagnosis.noQuorum());
      }
    }
  }

  /** Starts a background round, so that this node learns how fresh its state is. */
  refresh(): void {
    if (this.#refreshing || !this.#node.health.serving) return;
    this.#refreshing = true;
    this.#node.rounds.join(() => {
      this.#refreshing = false;
    });
  }

  stop(): void {
    this.failAll('shuttingDown', STOPPED);
  }

  failAll(code: ErrorCode, message: string): void {
    for (const read of this.#pending) this.#fail(read, code, message);
  }

  #start(read: PendingRead, now: number): void {
    // A node that is outside any cluster or still replaying its log cannot serve even stale reads.
    // A watch would wait here forever for its resume token's revision.
    if (!this.#node.health.serving) return this.#joinRound(read);
    const { consistency, maxStalenessMs } = read.options;
    const ageMs = this.#stalenessMs(now);
    if (consistency === 'bounded') this.#keepFresh(maxStalenessMs, now);
    if (consistency === 'stale') {
      if (ageMs > REFRESH_MS) this.refresh();
      this.#complete(read);
    } else if (consistency === 'bounded' && ageMs <= maxStalenessMs) {
      this.#complete(read);
    } else {
      this.#joinRound(read);
    }
  }

  /**
   * For a while after a bounded read, runs rounds before the staleness bound is reached, so that
   * the next read need not wait.
   */
  #keepFresh(maxStalenessMs: number, now: number): void {
    const expired = now >= this.#refreshUntilMs;
    const tightest = expired ? maxStalenessMs : Math.min(this.#refreshAtAgeMs * 2, maxStalenessMs);
    this.#refreshAtAgeMs = Math.max(MIN_REFRESH_INTERVAL_MS, tightest / 2);
    this.#refreshUntilMs = now + KEEP_FRESH_MS;
  }

  #refreshIfDue(now: number): void {
    if (now < this.#refreshUntilMs && this.#stalenessMs(now) >= this.#refreshAtAgeMs)
      this.refresh();
  }

  #stalenessMs(now: number): number {
    const confirmedMs = this.#node.rounds.lastConfirmedMs;
    if (confirmedMs === undefined) return Number.POSITIVE_INFINITY;
    return now - confirmedMs + this.#suspendDetector.suspendedMs(confirmedMs);
  }

  #joinRound(read: PendingRead): void {
    this.#retrying.delete(read);
    read.stage = 'round';
    if (!this.#node.health.serving) return this.#retry(read);
    this.#node.rounds.join((outcome) => {
      if (!this.#pending.has(read)) return;
      if (outcome.kind === 'failed') return this.#retry(read);
      read.begunMs = outcome.begunMs;
      this.#complete(read);
    });
  }

  #retry(read: PendingRead): void {
    read.stage = 'retry';
    read.retryAtMs = this.#node.clock.now() + RETRY_MS;
    this.#retrying.add(read);
  }

  /** Completes the read once minRevision is reached. */
  #complete(read: PendingRead): void {
    if (this.#node.registry.revision < read.options.minRevision) {
      read.stage = 'revision';
      this.#awaitingRevision.add(read);
      return;
    }
    // The state may have become too stale while waiting for the revision.
    if (read.stage === 'revision' && this.#isTooStale(read)) {
      this.#awaitingRevision.delete(read);
      read.quorumDeadlineMs = this.#quorumDeadline(read.options);
      return this.#joinRound(read);
    }
    this.#forget(read);
    read.resolve({ ageMs: this.#ageMs(read) });
  }

  #isTooStale(read: PendingRead): boolean {
    const { consistency, maxStalenessMs } = read.options;
    return consistency === 'bounded' && this.#ageMs(read) > maxStalenessMs;
  }

  /** The deadline for a quorum wait that starts now. */
  #quorumDeadline({ deadline = Number.POSITIVE_INFINITY }: ReadOptions): number {
    return Math.min(deadline, this.#node.clock.now() + this.#node.quorumMs);
  }

  #ageMs(read: PendingRead): number {
    if (read.options.consistency === 'linearizable') return 0;
    // Use the later of this read's own round and any round confirmed since.
    const begun = Math.max(
      read.begunMs ?? Number.NEGATIVE_INFINITY,
      this.#node.rounds.lastConfirmedMs ?? Number.NEGATIVE_INFINITY,
    );
    const ageMs = this.#node.clock.now() - begun + this.#suspendDetector.suspendedMs(begun);
    return Math.min(UNKNOWN_AGE_MS, Math.ceil(ageMs));
  }

  #behindMessage(read: PendingRead): string {
    const { revision } = this.#node.registry;
    return `this node is at revision ${revision} and has not reached ${read.options.minRevision} in time`;
  }

  #fail(read: PendingRead, code: ErrorCode, message: string): void {
    if (!this.#pending.has(read)) return;
    this.#forget(read);
    read.reject(new RegistryError(code, message));
  }

  #forget(read: PendingRead): void {
    this.#pending.delete(read);
    this.#retrying.delete(read);
    this.#awaitingRevision.delete(read);
  }
}
