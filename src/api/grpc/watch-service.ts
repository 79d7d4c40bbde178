// The gRPC Watch method. The first message selects what to watch; a cursor of the watch hub then
// drives the stream. The client may half-close after its first message and keep reading. Stream
// states:
//
// waiting --first message--> opening --read permitted--> open --client, hub or error--> closed
import type { CallFailure } from '../../shared/net/grpc/response-headers.ts';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import type { WatchCursor } from '../../core/ports/watch-hub.ts';
import type { WatchInput } from '../validation/request-types.ts';
import { openWatch, parseAcknowledgement } from '../handlers/watches.ts';
import type { CallAdmission } from './call-admission.ts';
import type { ConnectionWatches } from './connection-watches.ts';
import { type HandlerContext, checkMessageSize, failCall, streamCaller } from './call.ts';
import { decoderOf } from './request-decoder.ts';
import type { OpenStreams } from '../handlers/open-streams.ts';
import { firstMessageTimeout } from './status.ts';
import { protobufWatchFormat } from './watch-format.ts';
import { createWatchSink } from './watch-sink.ts';

const decodeWatch = decoderOf('WatchRequest');

export interface WatchServices {
  readonly context: HandlerContext;
  readonly connections: ConnectionWatches;
  readonly streams: OpenStreams;
  readonly admission: CallAdmission;
}

export const watchMethod = (services: WatchServices): Method => ({
  requests: 'many',
  begin: (call) => new WatchStream(services, call).start(),
});

type State =
  | { readonly kind: 'waiting' }
  | { readonly kind: 'opening' }
  | { readonly kind: 'open'; readonly cursor: WatchCursor }
  | { readonly kind: 'closed' };

class WatchStream {
  readonly #services: WatchServices;
  readonly #call: Call;
  readonly #controller = new AbortController();
  #state: State = { kind: 'waiting' };
  #halfClosed = false;
  /** The last acknowledgement that arrived while the stream was opening. */
  #pendingAck: ReturnType<typeof parseAcknowledgement> | undefined;
  #cancelTimer: () => void = () => {};
  #releaseSlot: () => void = () => {};

  constructor(services: WatchServices, call: Call) {
    this.#services = services;
    this.#call = call;
  }

  start(): void {
    const { context, connections, streams } = this.#services;
    const call = this.#call;
    call.onMessage = (bytes) => this.#receive(bytes);
    call.onHalfClosed = () => {
      if (this.#state.kind === 'waiting') {
        this.#fail(invalidArgument('selector', 'the stream closed before its first message'));
      }
      this.#halfClosed = true;
      if (this.#state.kind === 'open') this.#state.cursor.stopAcking();
    };
    call.onCancel = () => this.#close(call.connection.isOpen ? undefined : 'broken');
    try {
      this.#releaseSlot = connections.admit(call.connection.peer);
    } catch (error) {
      this.#fail(error);
      return;
    }
    const { watchOpenMs } = context.limits;
    this.#cancelTimer = context.clock.after(watchOpenMs, () => {
      if (this.#state.kind === 'waiting') this.#end(firstMessageTimeout(watchOpenMs));
    });
    streams.add(this.#fail);
  }

  #receive(bytes: Buffer): void {
    if (this.#state.kind === 'closed') return;
    try {
      const { context } = this.#services;
      const input = decodeWatch(checkMessageSize(context, bytes), context.limits);
      if (this.#state.kind === 'waiting') this.#begin(input, bytes);
      else this.#receiveAck(input);
    } catch (error) {
      this.#fail(error);
    }
  }

  #begin(input: WatchInput, bytes: Buffer): void {
    this.#state = { kind: 'opening' };
    this.#cancelTimer();
    this.#services.admission.run(this.#call, bytes, () => void this.#open(input).catch(this.#fail));
  }

  async #open(input: WatchInput): Promise<void> {
    const { context } = this.#services;
    const { signal } = this.#controller;
    const sink = createWatchSink({
      call: this.#call,
      drained: () => {
        if (this.#state.kind === 'open') this.#state.cursor.drained();
      },
      ended: this.#fail,
    });
    const caller = streamCaller(this.#call, context.clock, signal);
    const cursor = await openWatch(context, input, caller, { format: protobufWatchFormat, sink });
    if (cursor === undefined) return;
    if (this.#state.kind !== 'opening') return cursor.close();
    this.#state = { kind: 'open', cursor };
    if (this.#pendingAck !== undefined) cursor.acknowledge(...this.#pendingAck);
    if (this.#halfClosed) cursor.stopAcking();
  }

  #receiveAck(input: WatchInput): void {
    if (input.selector !== undefined) {
      throw invalidArgument('selector', 'is allowed in the first message only');
    }
    const acknowledgement = parseAcknowledgement(input, this.#services.context.limits);
    if (this.#state.kind === 'open') this.#state.cursor.acknowledge(...acknowledgement);
    else this.#pendingAck = acknowledgement;
  }

  /** Ends the stream with an error. A property because it is passed as a callback. */
  readonly #fail = (error: unknown): void => {
    if (this.#state.kind === 'closed') return;
    this.#close('broken');
    failCall(this.#services.context, this.#call, error);
  };

  #end(failure: CallFailure): void {
    this.#close('broken');
    this.#call.fail(failure);
  }

  /**
   * `broken` means that the client did not choose to end the stream. It may then keep using its
   * last state until it resumes the watch.
   */
  #close(cause?: 'broken'): void {
    const previous = this.#state;
    if (previous.kind === 'closed') return;
    this.#state = { kind: 'closed' };
    this.#cancelTimer();
    this.#releaseSlot();
    this.#services.streams.remove(this.#fail);
    this.#controller.abort();
    if (previous.kind === 'open') previous.cursor.close(cause);
  }
}
