// The bounded send queue of one stream. A message counts towards the limits until it has been
// handed to the operating system (flushed), not just written to the stream.

export interface OutboundQueueLimits {
  readonly maxQueuedMessages: number;
  readonly maxQueuedBytes: number;
  readonly maxBatchBytes: number;
}

/** One write to the stream: the coalesced bytes and the number of messages in them. */
export interface MessageBatch {
  readonly bytes: Buffer;
  readonly messages: number;
}

export class OutboundQueue {
  readonly #limits: OutboundQueueLimits;
  /** Slots before `#head` are cleared, so that a backlog does not retain sent messages. */
  #waiting: (Buffer | undefined)[] = [];
  #head = 0;
  #messages = 0;
  #bytes = 0;

  constructor(limits: OutboundQueueLimits) {
    this.#limits = limits;
  }

  /** Queues all of the messages, or none if that would exceed a limit. */
  offer(messages: readonly Buffer[]): boolean {
    const bytes = messages.reduce((sum, message) => sum + message.length, 0);
    if (this.#messages + messages.length > this.#limits.maxQueuedMessages) return false;
    if (this.#bytes + bytes > this.#limits.maxQueuedBytes) return false;
    this.#messages += messages.length;
    this.#bytes += bytes;
    this.#waiting.push(...messages);
    return true;
  }

  /** Dequeues the oldest message, coalesced with as many following ones as fit. */
  dequeue(): MessageBatch | undefined {
    const first = this.#waiting[this.#head];
    if (first === undefined) return undefined;
    const batch = [first];
    let end = this.#head + 1;
    let size = first.length;
    for (let next = this.#waiting[end]; next !== undefined; next = this.#waiting[++end]) {
      if (size + next.length > this.#limits.maxBatchBytes) break;
      size += next.length;
      batch.push(next);
    }
    const messages = batch.length;
    const bytes = messages === 1 ? first : Buffer.concat(batch, size);
    this.#waiting.fill(undefined, this.#head, end);
    this.#head = end;
    if (this.#head * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#head);
      this.#head = 0;
    }
    return { bytes, messages };
  }

  /**
   * Releases the batch's share of the limits once the stream has handed it to the operating system.
   */
  markFlushed(batch: MessageBatch): void {
    this.#messages -= batch.messages;
    this.#bytes -= batch.bytes.length;
  }

  /** True if all messages have been flushed. */
  get idle(): boolean {
    return this.#messages === 0;
  }
}
