// Holds back log durability notifications until the membership marker, the data directory's record
// that this node is a member, is written (guarantee G14). Notifications pass freely for batches
// before the entry that makes this node a member, and for all batches once the marker is written.
import { defined } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { PersistBatch } from '../../raft/index.ts';
import { MARKER_WRITE_FAILED, type MembershipMarker } from './membership-marker.ts';
import type { Environment } from '../runtime/environment.ts';

interface Context extends Pick<Environment, 'fatal' | 'crash'> {
  readonly marker: MembershipMarker;
}

interface DurabilityListener {
  onDurable(batch: PersistBatch): void;
}

export class MarkerGate {
  readonly #node: Context;
  readonly #listener: DurabilityListener;
  /** The sequence of the batch that makes this node a member, until the marker is written. */
  #memberSequence: number | undefined;
  /** The newest batch that became durable while the gate was closed. It covers all earlier ones. */
  #waiting: PersistBatch | undefined;
  #stopped = false;

  constructor(node: Context, listener: DurabilityListener) {
    this.#node = node;
    this.#listener = listener;
  }

  /** A new configuration took effect. It becomes durable with batch `sequence`. */
  onConfiguration(sequence: number): void {
    if (this.#node.marker.needsWrite) this.#memberSequence ??= sequence;
  }

  /**
   * Called when this batch and all earlier ones are durable. Returns true if their durability may
   * be reported to Raft now. Otherwise the listener is called back later with this batch or a newer
   * one.
   */
  allows(batch: PersistBatch): boolean {
    if (this.#memberSequence === undefined || batch.sequence < this.#memberSequence) return true;
    const writing = this.#waiting !== undefined;
    this.#waiting = batch;
    if (!writing) this.#write();
    return false;
  }

  stop(): void {
    this.#stopped = true;
  }

  #write(): void {
    const { marker, fatal, crash } = this.#node;
    marker
      .write()
      .then(
        () => this.#onWritten(),
        (error: unknown) => fatal(EXIT.diskError, MARKER_WRITE_FAILED, error),
      )
      .catch((error: unknown) => crash(error));
  }

  #onWritten(): void {
    if (this.#stopped) return;
    const newest = defined(this.#waiting, 'a durable batch is waiting for the membership marker');
    this.#memberSequence = undefined;
    this.#waiting = undefined;
    this.#listener.onDurable(newest);
  }
}
