// Queues gRPC calls while the node is busy, and rejects those that it can no longer serve in time.
import type { Slicer } from '../../shared/scheduling/time-slicing.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { constantFailure } from '../../shared/net/grpc/response-headers.ts';
import { type Priority, RequestQueue } from '../listener/request-queue.ts';
import type { HandlerContext } from './call.ts';
import { toCallFailure } from './status.ts';

/** Beyond this, only connections without a waiting call may add a small one. */
const MAX_WAITING_BYTES = 256 << 20;
/** The memory of a waiting call, without its request. */
const CALL_BYTES = 2048;
/** A call needs as much time left as it has waited, up to this. */
const SERVICE_MS = 1000;
/**
 * While calls wait for this fraction of a new call's timeout, its connection may have only one
 * waiting. A long queue would spend the node's time on garbage collection and on expired calls.
 */
const MAX_WAIT_FRACTION = 0.25;

const OVERLOADED = constantFailure(
  toCallFailure(
    new RegistryError(
      'resourceExhausted',
      'this node is overloaded and did not start the call: retry later, or use another node',
      { retryAfterMs: 500 },
    ),
  ),
);

interface CallQueue {
  readonly requests: RequestQueue;
  /** How long the latest call has waited, or 0 if it left the queue empty. */
  lastWaitMs: number;
}

const callQueue = (requests: RequestQueue): CallQueue => ({ requests, lastWaitMs: 0 });

export class CallAdmission {
  readonly #clock: HandlerContext['clock'];
  readonly #slicer: Slicer;
  readonly #normal: CallQueue;
  #waitingBytes = 0;

  constructor({ node, clock }: HandlerContext) {
    this.#clock = clock;
    this.#slicer = node.slicer;
    this.#normal = callQueue(new RequestQueue(node.slicer));
  }

  /** A streaming method calls `run` itself, once it has its first message. */
  wrap(method: Method, priority: Priority): Method {
    if (priority === 'urgent' || method.requests === 'many') return method;
    const queue =
      priority === 'normal' ? this.#normal : callQueue(new RequestQueue(this.#slicer, priority));
    return {
      requests: 'one',
      begin: (call, request) => this.run(call, request, () => method.begin(call, request), queue),
    };
  }

  /** If the call is rejected, it gets `onCancel` instead of `begin`. */
  run(call: Call, request: Buffer, begin: () => void, queue: CallQueue = this.#normal): void {
    if (queue.requests.tryStart()) return begin();
    const bytes = CALL_BYTES + request.length;
    const arrivedMs = this.#clock.now();
    const { deadlineMs = Number.POSITIVE_INFINITY } = call;
    const isFull = this.#waitingBytes + bytes > MAX_WAITING_BYTES;
    const isTooSlow = queue.lastWaitMs > (deadlineMs - arrivedMs) * MAX_WAIT_FRACTION;
    const isRejected = queue.requests.waiting.has(call.connection)
      ? isFull || isTooSlow
      : isFull && request.length > CALL_BYTES;
    if (isRejected) return reject(call);
    this.#waitingBytes += bytes;
    queue.requests.add(call.connection, begin, () => {
      this.#waitingBytes -= bytes;
      const nowMs = this.#clock.now();
      queue.lastWaitMs = queue.requests.waiting.size() === 0 ? 0 : nowMs - arrivedMs;
      if (deadlineMs - nowMs < Math.min(SERVICE_MS, nowMs - arrivedMs)) reject(call);
      return call.hasEnded;
    });
  }
}

function reject(call: Call): void {
  if (call.hasEnded) return;
  call.fail(OVERLOADED);
  call.onCancel();
}
