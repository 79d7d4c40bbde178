// The two streams of a link to one peer, which open and close together. The bulk stream carries
// large frames such as log entries, and the urgent stream the rest, on a separate connection to
// avoid head-of-line blocking.
import type { Lane } from '../ports/ports.ts';
import type { OutboundStream } from './outbound-stream.ts';

export class LinkStreams {
  readonly #urgent: OutboundStream;
  readonly #bulk: OutboundStream;

  constructor(urgent: OutboundStream, bulk: OutboundStream) {
    this.#urgent = urgent;
    this.#bulk = bulk;
  }

  /** Returns false and queues nothing if the lane's queue is full. */
  send(messages: readonly Buffer[], lane: Lane): boolean {
    const stream = lane === 'bulk' ? this.#bulk : this.#urgent;
    return stream.send(messages);
  }

  /** Pings only the urgent stream, because the bulk stream may be saturated. */
  pingNow(): void {
    this.#urgent.pingNow();
  }

  isPingOverdue(ms: number): boolean {
    return this.#urgent.isPingOverdue(ms);
  }

  /** Resolves once the peer has read all queued messages or has disconnected. */
  async finish(): Promise<void> {
    // Finish the bulk stream first, because the server closes it when the urgent stream ends.
    await this.#bulk.finish();
    await this.#urgent.finish();
  }

  close(): void {
    this.#bulk.close();
    this.#urgent.close();
  }
}
