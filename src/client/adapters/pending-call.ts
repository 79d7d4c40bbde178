// A gRPC call that buffers its operations until an instance is picked and connected.
import { type ChannelInterface, type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type { Picked } from '../balancer/picked.ts';

export type ChannelCall = ReturnType<ChannelInterface['createCall']>;
type Listener = Parameters<ChannelCall['start']>[1];

export interface PendingCallParts {
  /** Called when the call starts. The signal cancels the wait. */
  readonly pick: (signal: AbortSignal, metadata: Metadata) => Promise<Picked>;
  /** Creates the underlying call to the picked instance. */
  readonly begin: (picked: Picked) => ChannelCall;
  /** Empty trailers, for a call that fails before it reaches an instance. */
  readonly trailers: Metadata;
  readonly deadline: Date | number;
  /** Aborted when the channel closes. The call fails with its reason. */
  readonly closed: AbortSignal;
  /**
   * Releases the event-loop ref that keeps the process alive while the call waits. Idle connections
   * do not keep it alive.
   */
  readonly release: (() => void) | undefined;
}

const MAX_TIMER_MS = 2 ** 31 - 1;

export class PendingCall implements ChannelCall {
  #call: ChannelCall | undefined;
  readonly #queuedOperations: ((call: ChannelCall) => void)[] = [];
  #listener: Listener | undefined;
  /** The status, if the call ended before the underlying call was attached. */
  #finalStatus: StatusObject | undefined;
  readonly #cancelWait = new AbortController();
  readonly #timer: NodeJS.Timeout | undefined;

  readonly #release: () => void;
  readonly #parts: PendingCallParts;

  constructor(parts: PendingCallParts) {
    const { deadline, closed, release } = parts;
    this.#parts = parts;
    const close = (): void => this.#endWith(status.UNAVAILABLE, (closed.reason as Error).message);
    closed.addEventListener('abort', close);
    this.#release = () => {
      closed.removeEventListener('abort', close);
      release?.();
    };
    const remainingMs = Number(deadline) - Date.now();
    if (remainingMs <= MAX_TIMER_MS) {
      const expire = (): void => this.#endWith(status.DEADLINE_EXCEEDED, 'Deadline exceeded');
      this.#timer = setTimeout(expire, remainingMs).unref();
    }
  }

  start(...[metadata, listener]: Parameters<ChannelCall['start']>): void {
    this.#listener = listener;
    if (this.#finalStatus !== undefined) return this.#emitStatus(this.#finalStatus);
    this.#runOrQueue((call) => call.start(metadata, listener));
    const { pick, begin } = this.#parts;
    pick(this.#cancelWait.signal, metadata)
      .then((picked) => {
        if (this.#finalStatus === undefined) this.#attach(begin(picked));
        else picked.cancel();
      })
      .catch((error: unknown) => this.#endWith(status.UNAVAILABLE, (error as Error).message));
  }

  cancelWithStatus(code: status, details: string): void {
    if (this.#call === undefined) this.#endWith(code, details);
    else this.#call.cancelWithStatus(code, details);
  }

  sendMessageWithContext(...args: Parameters<ChannelCall['sendMessageWithContext']>): void {
    this.#runOrQueue((call) => call.sendMessageWithContext(...args));
  }

  startRead(): void {
    this.#runOrQueue((call) => call.startRead());
  }

  halfClose(): void {
    this.#runOrQueue((call) => call.halfClose());
  }

  setCredentials(...args: Parameters<ChannelCall['setCredentials']>): void {
    this.#runOrQueue((call) => call.setCredentials(...args));
  }

  getPeer(): string {
    return this.#call?.getPeer() ?? '';
  }

  getCallNumber(): number {
    return this.#call?.getCallNumber() ?? 0;
  }

  getAuthContext(): ReturnType<ChannelCall['getAuthContext']> {
    return this.#call?.getAuthContext() ?? null;
  }

  #runOrQueue(operation: (call: ChannelCall) => void): void {
    if (this.#call === undefined) this.#queuedOperations.push(operation);
    else operation(this.#call);
  }

  #attach(call: ChannelCall): void {
    this.#stopWaiting();
    this.#call = call;
    for (const operation of this.#queuedOperations.splice(0)) operation(call);
  }

  #endWith(code: status, details: string): void {
    if (this.#finalStatus !== undefined || this.#call !== undefined) return;
    this.#stopWaiting();
    this.#finalStatus = { code, details, metadata: this.#parts.trailers };
    this.#cancelWait.abort();
    this.#emitStatus(this.#finalStatus);
  }

  #stopWaiting(): void {
    clearTimeout(this.#timer);
    this.#release();
  }

  /** Emits on the next tick, so that the application receives the call object before its status. */
  #emitStatus(end: StatusObject): void {
    process.nextTick(() => this.#listener?.onReceiveStatus(end));
  }
}
