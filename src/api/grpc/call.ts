// The wrapper around gRPC handlers. Maps the client's deadline and cancellation to CallOptions, and
// handler errors to gRPC statuses.
import type { Logger } from 'pino';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { type Status, status, statusName } from '../../shared/net/grpc/status.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { Credentials } from '../auth/credentials.ts';
import { isExpected } from '../handlers/failure.ts';
import { clientOriginOf } from '../auth/origin.ts';
import { toCallFailure } from './status.ts';
import { SMALL_RESPONSE_BYTES } from '../listener/unread-responses.ts';
import { ownerOf } from '../auth/principal.ts';
import { CLIENT_HEADER } from '../../shared/model/callers/client-header.ts';

/** Handler dependencies; one per server. */
export interface HandlerContext extends CallContext {
  readonly log: Logger;
  /** Software version, for Cluster.Status. */
  readonly version: string;
}

export type UnaryHandler = (request: Buffer, caller: Caller) => Promise<Buffer>;

/**
 * Fraction of the remaining time that is reserved so that the node's typed error reaches the client
 * before the client times out.
 */
const RESPONSE_MARGIN_FRACTION = 0.2;
const RESPONSE_MARGIN_MS = 100;

/** Returns the response deadline in monotonic milliseconds, or undefined if the client set none. */
export function deadlineOf(
  { deadlineMs }: Pick<Call, 'deadlineMs'>,
  clock: Pick<Clock, 'now'>,
): number | undefined {
  if (deadlineMs === undefined) return undefined;
  const leftMs = Math.max(0, deadlineMs - clock.now());
  return deadlineMs - Math.min(RESPONSE_MARGIN_MS, leftMs * RESPONSE_MARGIN_FRACTION);
}

/**
 * Creates a unary method from a handler of encoded messages. With `isFramed`, the handler's
 * response already has its length prefix, which saves a copy of a cached response. With `isRead`,
 * the call changes nothing, so it may fail at the limit on unread responses.
 */
export function unary(
  context: HandlerContext,
  handler: UnaryHandler,
  { isFramed = false, isRead = false } = {},
): Method {
  async function run(call: Call, request: Buffer): Promise<void> {
    let response: Buffer;
    try {
      const caller = callerOf(call, context.clock);
      response = await handler(checkMessageSize(context, request), caller);
      if (isRead && !call.hasEnded) countUnread(context, caller, call, response);
    } catch (error) {
      return failCall(context, call, error);
    }
    if (!isFramed) return call.respond(response);
    call.writeFramed(response);
    call.finish();
  }
  return { requests: 'one', begin: (call, request) => void run(call, request) };
}

function countUnread(context: HandlerContext, caller: Caller, call: Call, body: Buffer): void {
  if (body.length <= SMALL_RESPONSE_BYTES) return;
  const { socket } = call.connection;
  context.unread.add({
    owner: ownerOf(context, caller),
    body,
    sizeBytes: body.length,
    // A response may be waiting behind others that the client is reading.
    progress: () => (socket.destroyed || call.pendingBytes === 0 ? undefined : socket.bytesWritten),
    evict: () => void socket.destroy(),
  });
}

/** Creates the Caller of a stream. `signal` is aborted when the stream ends. */
export function streamCaller(call: Call, clock: Clock, signal: AbortSignal): Caller {
  const deadline = deadlineOf(call, clock);
  const options = deadline === undefined ? { signal } : { signal, deadline };
  const { origin, credentials } = identityOf(call);
  return {
    origin,
    credentials,
    socket: call.connection.socket,
    clientHeader: call.header(CLIENT_HEADER),
    shortWaitOptions: options,
    hasGivenUp: () => signal.aborted,
    peer: () => call.connection.peer,
    cancellable: () => options,
  };
}

/**
 * Caches the latest call's credentials, so that authentication and the handler hash a token once.
 */
let latest: { readonly call: Call; readonly credentials: Credentials } | undefined;

function identityOf(call: Call): Pick<Caller, 'origin' | 'credentials'> {
  if (latest?.call !== call) {
    latest = { call, credentials: new Credentials(() => call.header('authorization') ?? '') };
  }
  return { origin: () => clientOriginOf(call.connection.socket), credentials: latest.credentials };
}

export function callerOf(call: Call, clock: Clock): Caller {
  const deadline = deadlineOf(call, clock);
  const shortWaitOptions = deadline === undefined ? {} : { deadline };
  // Destructured because an object that starts with a spread and then adds fields gets a new V8
  // hidden class on every call.
  const { origin, credentials } = identityOf(call);
  let withSignal: ReturnType<Caller['cancellable']> | undefined;
  return {
    origin,
    credentials,
    socket: call.connection.socket,
    clientHeader: call.header(CLIENT_HEADER),
    shortWaitOptions,
    hasGivenUp: () => call.hasEnded || (deadline !== undefined && clock.now() >= deadline),
    peer: () => call.connection.peer,
    cancellable() {
      withSignal ??= { signal: cancelSignalOf(call), ...shortWaitOptions };
      return withSignal;
    },
  };
}

/** Returns a signal that is aborted if the client cancels or disconnects before the response. */
function cancelSignalOf(call: Call): AbortSignal {
  const controller = new AbortController();
  if (call.hasEnded) controller.abort();
  call.onCancel = () => controller.abort();
  return controller.signal;
}

/**
 * Enforces the request size limit. The transport's limit is higher (see server.ts), so that an
 * oversized message gets this error instead of the transport's.
 */
export function checkMessageSize(context: HandlerContext, message: Buffer): Buffer {
  const limit = context.limits.messageInBytes;
  if (message.length <= limit) return message;
  throw new RegistryError(
    'resourceExhausted',
    `message of ${message.length} bytes, limit ${limit}: send smaller requests`,
  );
}

/** The codes that blame the request or the client, and so imply that nothing was written. */
const REJECTIONS: ReadonlySet<Status> = new Set([
  status.INVALID_ARGUMENT,
  status.ALREADY_EXISTS,
  status.FAILED_PRECONDITION,
  status.PERMISSION_DENIED,
  status.UNAUTHENTICATED,
  status.RESOURCE_EXHAUSTED,
]);

/** Ends a call with an error. Unexpected errors are logged, without any request data. */
export function failCall(context: HandlerContext, call: Call, error: unknown): void {
  if (!isExpected(error)) {
    context.log.error({ event: 'call_failed', method: call.path, err: error });
  }
  const failure = toCallFailure(error);
  if (REJECTIONS.has(failure.code)) {
    const host = call.connection.socket.remoteAddress;
    context.requests?.rejected({ method: call.path, code: statusName(failure.code), host, error });
  }
  call.fail(failure);
}
