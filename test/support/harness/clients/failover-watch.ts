// A watch with failover: when its stream ends, it resumes at the next endpoint with its last token.
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { type OpenWatch, openOverGrpc, type WatchCall } from './watch-call.ts';

export interface WatchOptions {
  /** Default: over gRPC. */
  readonly open?: OpenWatch;
  readonly endpoints: readonly string[];
  /** The index of the first endpoint. */
  readonly first: number;
  /** Default: all services. */
  readonly service?: string | undefined;
  /** Called for each message. `resumedAt` is the endpoint, for the first message after a resume. */
  readonly onMessage: (message: WatchResponse__Output, resumedAt: string | undefined) => void;
  /** Called when a stream is being opened. */
  readonly opening?: () => void;
  /** Set for a watcher that acknowledges messages. */
  readonly acting?: AckHooks;
}

/** The hooks of a watcher that drains wait for. */
interface AckHooks {
  /** Resolves once a message is applied; it is then passed to `onMessage` and acknowledged. */
  readonly apply: () => Promise<void>;
  /** How long it takes to find another node. */
  readonly failoverMs: () => number;
  /** Called when the stream ends: it was `broken`, or the watcher closed it. */
  readonly onEnd: (broken: boolean) => void;
}

/** The delay after a stream that delivered a message; doubled after each that did not. */
const REOPEN_MS = 20;
const MAX_REOPEN_MS = 400;

export class FailoverWatch {
  readonly #options: WatchOptions;
  #position: number;
  #token = '';
  #call: WatchCall | undefined;
  /** Set while reading is paused. */
  #paused: PromiseWithResolvers<void> | undefined;
  #reopenMs = REOPEN_MS;
  #closed = false;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#position = options.first;
    this.#open();
  }

  /** The resume token of the last message. */
  get token(): string {
    return this.#token;
  }

  /** False between two streams. */
  get isOpen(): boolean {
    return this.#call !== undefined;
  }

  /** Closes the stream and resumes at the next endpoint. */
  failOver(): void {
    this.#options.acting?.onEnd(false);
    this.#closeStream();
    this.#open();
  }

  /** Stops reading but keeps the stream open. */
  pause(): void {
    this.#paused ??= Promise.withResolvers();
  }

  resume(): void {
    this.#paused?.resolve();
    this.#paused = undefined;
  }

  close(): void {
    this.#closed = true;
    this.#closeStream();
  }

  #closeStream(): void {
    const call = this.#call;
    this.#call = undefined;
    call?.close();
    this.resume();
  }

  #open(): void {
    if (this.#closed) return;
    const { endpoints, service, opening, acting, open = openOverGrpc } = this.#options;
    const endpoint = defined(endpoints[this.#position++ % endpoints.length], 'there is a node');
    const resumedAt = this.#token === '' ? undefined : endpoint;
    opening?.();
    const call = open({
      endpoint,
      service,
      token: this.#token,
      acknowledges: acting !== undefined,
    });
    this.#call = call;
    const reopen = (): void => {
      if (call !== this.#call) return;
      acting?.onEnd(true);
      this.#closeStream();
      setTimeout(() => this.#open(), acting?.failoverMs() ?? this.#reopenMs);
      this.#reopenMs = Math.min(2 * this.#reopenMs, MAX_REOPEN_MS);
    };
    void this.#read(call, resumedAt).then(reopen);
  }

  /** Resolves when the stream is over, for whatever reason. */
  async #read(call: WatchCall, endpoint: string | undefined): Promise<void> {
    let resumedAt = endpoint;
    const messages = call.messages[Symbol.asyncIterator]();
    for (;;) {
      const next = await messages.next().catch(() => undefined);
      await this.#paused?.promise;
      await this.#options.acting?.apply();
      if (next === undefined || next.done === true || call !== this.#call) return;
      this.#reopenMs = REOPEN_MS;
      this.#token = next.value.resume_token;
      this.#options.onMessage(next.value, resumedAt);
      call.acknowledge(next.value);
      resumedAt = undefined;
    }
  }
}
