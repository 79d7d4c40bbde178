// Classifies failed calls by gRPC status: whether the call may have been applied, and whether a
// retry can help. Follows the API's error table.
import {
  type ErrorCondition,
  type ErrorDetails,
  type ErrorReason,
  isSpecificReason,
} from '../../../shared/model/protocol/error-catalogue.ts';
import { type ServiceError, status } from '@grpc/grpc-js';
import { decodeStatusDetails, STATUS_DETAILS_KEY } from '../../../shared/schema/status-details.ts';
import {
  type LocalCert,
  explainTlsError,
  isCertificateFailure,
} from '../../../shared/net/tls/failure.ts';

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
  /** The node's reason, such as `no_quorum`; undefined if no node reported the error. */
  readonly reason: ErrorReason | undefined;
  /** Refines the reason, as in `instance_limit`. Later versions may add values. */
  readonly condition: ErrorCondition | undefined;
  /** The request field that the error concerns, as in `instance.checks[0].name`. */
  readonly field: string | undefined;
  /** For `missing_permission`: the permission that the client lacks, such as `register`. */
  readonly permission: string | undefined;
  /** For `missing_permission`: the resource, such as `default/payment`. */
  readonly resource: string | undefined;
  /** True if the call never reached a node, as after a refused connection or a DNS failure. */
  readonly unreachable: boolean;
  /** True if the node's version does not implement the method. Another node may. */
  readonly unknownCall: boolean;
  /**
   * True if the node requires TLS and did not process the call. Other nodes may still accept
   * plaintext.
   */
  readonly needsTls: boolean;
  /** True if a certificate is missing, expired or not trusted, which waiting will not fix. */
  readonly isCertificateError: boolean;
  /** The retry delay that the node requested, in milliseconds; undefined if none. */
  readonly retryAfterMs: number | undefined;

  constructor(
    message: string,
    parts: {
      readonly fate: FailureOutcome;
      readonly status: string;
      /** Default: those of `cause`, if that is a ClientError. */
      readonly details?: ErrorDetails;
      readonly unreachable?: boolean;
      readonly unknownCall?: boolean;
      readonly needsTls?: boolean;
      readonly isCertificateError?: boolean;
      readonly retryAfterMs?: number | undefined;
      readonly cause?: unknown;
    },
  ) {
    super(message, { cause: parts.cause });
    this.fate = parts.fate;
    this.status = parts.status;
    this.code = `ROLLCALL_${parts.status}`;
    const details = parts.details ?? (parts.cause instanceof ClientError ? parts.cause : undefined);
    this.reason = details?.reason;
    this.condition = details?.condition;
    this.field = details?.field;
    this.permission = details?.permission;
    this.resource = details?.resource;
    this.unreachable = parts.unreachable ?? false;
    this.unknownCall = parts.unknownCall ?? false;
    this.needsTls = parts.needsTls ?? false;
    this.isCertificateError = parts.isCertificateError ?? false;
    this.retryAfterMs = parts.retryAfterMs;
  }
}

/** Another node may accept the same credentials: this one's clock or state may be wrong. */
export const isAuthRejection = ({ fate, status: name }: ClientError): boolean =>
  fate === 'final' && name === 'UNAUTHENTICATED';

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

/** The grpc-js message for REFUSED_STREAM: the node has just closed, or has too many streams. */
const REFUSED_STREAM = /^Stream refused by server\b/;
/** A TLS port's response to a plaintext call, which has no details. */
const TLS_PORT = /^this port speaks TLS/;
/** The grpc-js message for an unimplemented method. */
const UNKNOWN_CALL = /^The server does not implement the method /;
/** True for a gRPC status error from grpc-js. */
export const isServiceError = (error: unknown): error is ServiceError =>
  error instanceof Error && 'code' in error && 'details' in error;

/** The grpc-js messages for a call that was never sent. */
const NEVER_SENT =
  /^(No connection established|Name resolution failed|Channel closed before call started)/;

/** Converts a gRPC error. `ownCert`, the client's certificate, is used to explain TLS errors. */
export function clientErrorFrom(
  error: ServiceError,
  endpoint: string,
  ownCert?: LocalCert,
): ClientError {
  const name = status[error.code] ?? String(error.code);
  const [trailer] = error.metadata?.get(STATUS_DETAILS_KEY) ?? [];
  const sent = trailer instanceof Uint8Array ? decodeStatusDetails(trailer) : undefined;
  const details: ErrorDetails = {
    ...(sent?.metadata ?? (TLS_PORT.test(error.details) && { condition: 'tls_required' })),
    ...(sent?.reason && { reason: sent.reason as ErrorReason }),
  };
  const needsTls =
    error.code === status.FAILED_PRECONDITION && details.condition === 'tls_required';
  const unreachable =
    needsTls || (error.code === status.UNAVAILABLE && NEVER_SENT.test(error.details));
  const isNotApplied =
    error.code === status.UNAVAILABLE &&
    (isSpecificReason(details.reason) || REFUSED_STREAM.test(error.details));
  const fate = unreachable || isNotApplied ? 'retry' : (OUTCOMES[error.code] ?? 'unknown');
  return new ClientError(describe(error, endpoint, unreachable, ownCert), {
    fate,
    status: needsTls ? 'UNAVAILABLE' : name,
    details,
    unreachable,
    unknownCall: isUnknownCall(error),
    needsTls,
    isCertificateError: unreachable && isCertificateFailure(error.details, ownCert),
    retryAfterMs: sent?.retryAfterMs,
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
