// Classifies failed calls by gRPC status: whether the call may have been applied, and whether a
// retry can help. Follows the API's error table.
import { type ServiceError, status } from '@grpc/grpc-js';
import { decodeStatusDetails, STATUS_DETAILS_KEY } from '../../schema/status-details.ts';
import { type LocalCert, explainTlsError } from '../../net/tls/failure.ts';

/**
 * The outcome of a failed call.
 * - `final`: rejected; a retry will not help.
 * - `retry`: not applied; may succeed later or on another node.
 * - `unknown`: possibly applied; a retry is safe only with the same request_id.
 */
export type FailureOutcome = 'final' | 'retry' | 'unknown';

/** A failed call to the registry. `fate` indicates whether a retry is safe and can help. */
export class ClientError extends Error {
  override readonly name = 'ClientError';
  /**
   * The outcome: `final` (rejected; a retry will not help), `retry` (not applied; may succeed
   * later) or `unknown` (possibly applied).
   */
  readonly fate: FailureOutcome;
  /** The gRPC status name, such as `NOT_FOUND`. */
  readonly status: string;
  /** A Node-style error code: `ROLLCALL_` followed by `status`. */
  readonly code: `ROLLCALL_${string}`;
  /** True if the call never reached a node, as after a refused connection or a DNS failure. */
  readonly unreachable: boolean;
  /** True if the node's version does not implement the method. Another node may. */
  readonly unknownCall: boolean;
  /**
   * True if the node requires TLS and did not process the call. Other nodes may still accept
   * plaintext.
   */
  readonly needsTls: boolean;
  /** The retry delay that the node requested, in milliseconds; undefined if none. */
  readonly retryAfterMs: number | undefined;

  constructor(
    message: string,
    parts: {
      readonly fate: FailureOutcome;
      readonly status: string;
      readonly unreachable?: boolean;
      readonly unknownCall?: boolean;
      readonly needsTls?: boolean;
      readonly retryAfterMs?: number | undefined;
      readonly cause?: unknown;
    },
  ) {
    super(message, { cause: parts.cause });
    this.fate = parts.fate;
    this.status = parts.status;
    this.code = `ROLLCALL_${parts.status}`;
    this.unreachable = parts.unreachable ?? false;
    this.unknownCall = parts.unknownCall ?? false;
    this.needsTls = parts.needsTls ?? false;
    this.retryAfterMs = parts.retryAfterMs;
  }
}

/** Statuses that mean the call was not applied. UNAVAILABLE is classified by its details. */
const OUTCOMES: Readonly<Record<number, FailureOutcome>> = {
  [status.INVALID_ARGUMENT]: 'final',
  [status.NOT_FOUND]: 'final',
  [status.ALREADY_EXISTS]: 'final',
  [status.FAILED_PRECONDITION]: 'final',
  [status.OUT_OF_RANGE]: 'final',
  [status.UNIMPLEMENTED]: 'final',
  [status.UNAUTHENTICATED]: 'final',
  [status.PERMISSION_DENIED]: 'final',
  [status.RESOURCE_EXHAUSTED]: 'retry',
};

/**
 * Details that guarantee the call was not applied: the node's own reasons, and grpc-js's message
 * for HTTP/2 REFUSED_STREAM (the node has just closed, or has too many streams).
 */
const NOT_APPLIED = /^(not_leader|no_quorum|behind|shutting_down|Stream refused by server)\b/;
/** The grpc-js message for an unimplemented method. */
const UNKNOWN_CALL = /^The server does not implement the method /;
/** True for a gRPC status error from grpc-js. */
export const isServiceError = (error: unknown): error is ServiceError =>
  error instanceof Error && 'code' in error && 'details' in error;

/** The grpc-js messages for a call that was never sent. */
const NEVER_SENT =
  /^(No connection established|Name resolution failed|Channel closed before call started)/;

/** Matches a TLS port's response to a plaintext call. */
const isTlsRequired = ({ code, details }: ServiceError): boolean =>
  code === status.FAILED_PRECONDITION && details.startsWith('this port speaks TLS');

/** Converts a gRPC error. `ownCert`, the client's certificate, is used to explain TLS errors. */
export function clientErrorFrom(
  error: ServiceError,
  endpoint: string,
  ownCert?: LocalCert,
): ClientError {
  const needsTls = isTlsRequired(error);
  const unreachable =
    needsTls || (error.code === status.UNAVAILABLE && NEVER_SENT.test(error.details));
  const maybeApplied = error.code === status.UNAVAILABLE && !NOT_APPLIED.test(error.details);
  const fate = unreachable
    ? 'retry'
    : (OUTCOMES[error.code] ??
      (error.code === status.UNAVAILABLE && !maybeApplied ? 'retry' : 'unknown'));
  return new ClientError(describe(error, endpoint, unreachable, ownCert), {
    fate,
    status: needsTls ? 'UNAVAILABLE' : (status[error.code] ?? String(error.code)),
    unreachable,
    unknownCall: isUnknownCall(error),
    needsTls,
    retryAfterMs: retryAfter(error),
    cause: error,
  });
}

const UNREACHABLE_REASONS: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, 'refused the connection'],
  [/^Name resolution failed/, 'cannot be resolved: unknown host name'],
  [/Last error: Protocol error/, 'does not serve gRPC: use the port set with --listen-client'],
];

const isUnknownCall = ({ code, details }: ServiceError): boolean =>
  code === status.UNIMPLEMENTED && UNKNOWN_CALL.test(details);

function describe(
  error: ServiceError,
  endpoint: string,
  unreachable: boolean,
  ownCert: LocalCert | undefined,
): string {
  if (unreachable) {
    const tlsMessage = explainTlsError(error.details, endpoint, ownCert);
    if (tlsMessage !== undefined) return tlsMessage;
    const [, reason] = UNREACHABLE_REASONS.find(([pattern]) => pattern.test(error.details)) ?? [];
    return `${endpoint} ${reason ?? 'cannot be reached'}`;
  }
  if (isUnknownCall(error)) {
    return `${endpoint} does not support this call: it runs an earlier version, or this is its peer port`;
  }
  // Streams have no deadline; the client cancels them on timeout.
  const isTimedOut = error.code === status.CANCELLED && error.details === 'Cancelled on client';
  if (isTimedOut || error.code === status.DEADLINE_EXCEEDED)
    return `${endpoint} did not respond in time`;
  return firstLine(error.details === '' ? (status[error.code] ?? 'failed') : error.details);
}

function firstLine(text: string): string {
  return text.split('\n')[0] ?? text;
}

function retryAfter(error: ServiceError): number | undefined {
  const [trailer] = error.metadata?.get(STATUS_DETAILS_KEY) ?? [];
  return trailer instanceof Uint8Array ? decodeStatusDetails(trailer)?.retryAfterMs : undefined;
}
