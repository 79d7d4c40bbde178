// Queues gRPC calls while the node is busy, and rejects those that it can no longer serve in time.
import { RegistryError } from '../../shared/model/registry-error.ts';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { RequestQueue } from '../listener/request-queue.ts';
import type { HandlerContext } from './call.ts';
import { toCallFailure } from './status.ts';

/** Beyond this, only connections without a waiting call may add a small one. */
const MAX_WAITING_BYTES = 256 << 20;
/** The memory of a waiting call, without its request. */
const CALL_BYTES = 2048;
/** A call needs as much time left as it has waited, up to this. */
const SERVICE_MS = 500;

const OVERLOADED = toCallFailure(
  new RegistryError(
    'resourceExhausted',
    'this node is overloaded and did not start the call: retry later, or use another node',
    { retryAfterMs: 500 },
  ),
);

export class CallAdmission {
  readonly #clock: HandlerContext['clock'];
  readonly #queue: RequestQueue;
  #waitingBytes = 0;

  constructor({ node, clock }: HandlerContext) {
    this.#clock = clock;
    this.#queue = new RequestQueue(node.slicer);
  }

  /** A streaming method calls `run` itself, once it has its first message. */
  wrap(method: Method): Method {
    if (method.requests === 'many') return method;
    return {
      requests: 'one',
      begin: (call, request) => this.run(call, request, () => method.begin(call, request)),
    };
  }

  /** If the call is rejected, it gets `onCancel` instead of `begin`. */
  run(call: Call, request: Buffer, begin: () => void): void {
    if (this.#queue.tryStart()) return begin();
    const bytes = CALL_BYTES + request.length;
    const isFull = this.#waitingBytes + bytes > MAX_WAITING_BYTES;
    if (isFull && (bytes > 2 * CALL_BYTES || this.#queue.has(call.connection))) return reject(call);
    this.#waitingBytes += bytes;
    const arrivedMs = this.#clock.now();
    this.#queue.add(call.connection, () => {
      this.#waitingBytes -= bytes;
      const nowMs = this.#clock.now();
      const leftMs = (call.deadlineMs ?? Number.POSITIVE_INFINITY) - nowMs;
      if (leftMs < Math.min(SERVICE_MS, nowMs - arrivedMs)) reject(call);
      if (call.hasEnded) return false;
      begin();
      return true;
    });
  }
}

function reject(call: Call): void {
  if (call.hasEnded) return;
  call.fail(OVERLOADED);
  call.onCancel();
}
