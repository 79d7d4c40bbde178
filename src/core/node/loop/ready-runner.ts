// Executes a Ready in its documented order: start the disk write, then send the messages that do
// not depend on it. Messages that depend on the write are sent only once its batch and all earlier
// ones are durable and the data directory has recorded its membership (guarantee G14).
import { assert } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type {
  Envelope,
  FetchRequest,
  PersistBatch,
  RaftEvent,
  Ready,
  Rejection,
  SnapshotInstall,
  Configuration,
  LogEntry,
} from '../../raft/index.ts';
import { MarkerGate } from '../members/marker-gate.ts';
import { readFailureCode } from '../runtime/read-failure.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { MembershipMarker } from '../members/membership-marker.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { SnapshotInstaller } from '../snapshots/snapshot-install.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';

export interface ConfigurationListener {
  /** A new Raft configuration is in effect. It may be neither committed nor durable yet. */
  onConfiguration(configuration: Configuration): void;
}

interface Context
  extends Pick<Environment, 'logStore' | 'log' | 'clock' | 'counters' | 'fatal' | 'crash'> {
  readonly marker: MembershipMarker;
  readonly core: RaftHandle;
  readonly outbox: { flush(): void };
  readonly proposals: Proposals;
  readonly rounds: QuorumRounds;
  readonly snapshotPull: SnapshotPull;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly loop: { send(envelope: Envelope): void; committed(entries: readonly LogEntry[]): void };
  readonly supervisor: ConfigurationListener;
}

interface HeldOutput {
  readonly sequence: number;
  readonly envelopes: readonly Envelope[];
  readonly install: SnapshotInstall | undefined;
}

export class ReadyRunner {
  readonly #node: Context;
  readonly #gate: MarkerGate;
  /**
   * Messages and snapshot installs, in batch order, that wait until their batch is reported to Raft
   * as durable.
   */
  readonly #held: HeldOutput[] = [];
  /** Sequence numbers of the last batch submitted, made durable, and reported to Raft. */
  #submitted = 0;
  #durable = 0;
  #reported = 0;
  #compactedIndex: number;
  #stopped = false;

  constructor(node: Context) {
    this.#node = node;
    this.#gate = new MarkerGate(node, this);
    this.#compactedIndex = node.logStore.atOpen.compacted.index;
  }

  run(ready: Ready): void {
    const { loop, supervisor, proposals, rounds, snapshotPull, snapshotInstaller } = this.#node;
    if (ready.persist !== undefined) this.#persist(ready.persist);
    for (const envelope of ready.sendNow) loop.send(envelope);
    const { sendAfterPersist: envelopes, install, pullSnapshotFrom, configuration } = ready;
    if (configuration !== undefined) {
      supervisor.onConfiguration(configuration);
      this.#gate.onConfiguration(this.#submitted);
    }
    if (install !== undefined) snapshotInstaller.onAccepted(install);
    if (envelopes.length > 0 || install !== undefined) {
      this.#hold({ sequence: this.#submitted, envelopes, install });
    }
    if (pullSnapshotFrom !== undefined) snapshotPull.onNeeded(pullSnapshotFrom);
    proposals.appended(ready.appended);
    // The followers then apply the entries at the same time as the leader, instead of after it.
    if (ready.committed.length > 0) this.#node.outbox.flush();
    loop.committed(ready.committed);
    rounds.confirmed(ready.reads);
    for (const rejected of ready.rejected) this.#onRejected(rejected);
    for (const request of ready.fetch) {
      // Skip a fetch of entries that were compacted in the same iteration. Raft no longer needs
      // them for that peer.
      if (request.from > this.#compactedIndex) this.#fetch(request);
    }
    for (const event of ready.events) this.#trace(event);
  }

  /** Nothing is sent or reported afterwards, even if disk writes still complete. */
  stop(): void {
    this.#stopped = true;
    this.#held.length = 0;
    this.#gate.stop();
  }

  /**
   * Reports that this batch and all earlier ones are durable, once `MarkerGate` allows it. Of the
   * batches that became durable while the membership marker was being written to the data
   * directory, only the newest is reported.
   */
  onDurable({ sequence, term }: PersistBatch): void {
    this.#node.core.push({ kind: 'persisted', sequence, term });
    this.#release(sequence);
  }

  #persist(batch: PersistBatch): void {
    const { logStore, fatal, crash, clock, counters } = this.#node;
    const beganMs = clock.now();
    assert(batch.sequence > this.#submitted, 'batch sequence numbers increase');
    this.#submitted = batch.sequence;
    this.#compactedIndex = batch.compacted?.index ?? this.#compactedIndex;
    logStore
      .append(batch)
      .then(
        () => {
          counters.logWrites.add(clock.now() - beganMs);
          this.#onPersisted(batch);
        },
        (error: unknown) => fatal(EXIT.diskError, 'the log could not be written', error),
      )
      .catch((error: unknown) => crash(error));
  }

  #onPersisted(batch: PersistBatch): void {
    if (this.#stopped) return;
    assert(batch.sequence > this.#durable, 'batches become durable in the order they were written');
    this.#durable = batch.sequence;
    if (this.#gate.allows(batch)) this.onDurable(batch);
  }

  #hold(held: HeldOutput): void {
    if (held.sequence === this.#reported) this.#send(held);
    else this.#held.push(held);
  }

  /**
   * Sends the output held for batches up to `sequence`. Raft already knows that they are durable.
   */
  #release(sequence: number): void {
    this.#reported = sequence;
    for (
      let next = this.#held[0];
      next !== undefined && next.sequence <= this.#reported;
      next = this.#held[0]
    ) {
      this.#held.shift();
      this.#send(next);
    }
  }

  #send({ envelopes, install }: HeldOutput): void {
    const { loop, snapshotInstaller } = this.#node;
    for (const envelope of envelopes) loop.send(envelope);
    if (install !== undefined) snapshotInstaller.install(install);
  }

  #onRejected(rejected: Rejection): void {
    const { proposals, rounds } = this.#node;
    if (!proposals.rejected(rejected)) rounds.rejected(rejected);
  }

  #fetch({ ticket, from, to, maxBytes }: FetchRequest): void {
    const { logStore, core, fatal, crash } = this.#node;
    logStore
      .read(from, to, maxBytes)
      .then(
        (entries) => {
          if (!this.#stopped) core.push({ kind: 'fetched', ticket, entries });
        },
        (error: unknown) =>
          fatal(readFailureCode(error), 'entries of the log could not be read back', error),
      )
      .catch((error: unknown) => crash(error));
  }

  #trace({ kind, ...fields }: RaftEvent): void {
    const { log } = this.#node;
    if (kind === 'staleReplyDropped') log.debug({ event: kind, ...fields });
    else log.info({ event: kind, ...fields });
  }
}
