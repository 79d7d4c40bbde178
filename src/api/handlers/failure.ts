// The single mapping from errors to API failures: a status, a machine-readable reason and a
// human-readable message. Each API encodes the failure for its protocol.
import { type ErrorCode, RegistryError } from '../../lib/registry-error.ts';
import { maskTokens } from '../../lib/token-text.ts';
import { AccessError } from '../auth/access-error.ts';

/** gRPC status names in lower case. */
export type FailureStatus =
  | 'invalid_argument'
  | 'not_found'
  | 'already_exists'
  | 'failed_precondition'
  | 'unavailable'
  | 'aborted'
  | 'resource_exhausted'
  | 'unauthenticated'
  | 'permission_denied'
  | 'deadline_exceeded'
  | 'unimplemented'
  | 'internal';

export interface Failure {
  readonly status: FailureStatus;
  /**
   * The machine-readable reason: more specific than the status where possible, otherwise equal to
   * it.
   */
  readonly reason: string;
  /** Starts with the reason, or with the field path for invalid_argument. */
  readonly message: string;
  /** The invalid field and its problem; for invalid_argument only. */
  readonly violation?: { readonly field: string; readonly description: string };
  /** For resource_exhausted only. */
  readonly retryAfterMs?: number;
}

/** The status and reason of each error code. `behind` means that this node lags the cluster. */
const STATUS_BY_CODE = {
  invalidArgument: ['invalid_argument'],
  notFound: ['not_found'],
  alreadyExists: ['already_exists'],
  failedPrecondition: ['failed_precondition'],
  notLeader: ['unavailable', 'not_leader'],
  noQuorum: ['unavailable', 'no_quorum'],
  behind: ['unavailable', 'behind'],
  shuttingDown: ['unavailable', 'shutting_down'],
  outcomeUnknown: ['aborted', 'outcome_unknown'],
  resourceExhausted: ['resource_exhausted'],
  unimplemented: ['unimplemented'],
} as const satisfies Record<ErrorCode, readonly [status: FailureStatus, reason?: string]>;

/** Retry delay for resource_exhausted if the error specifies none. */
const DEFAULT_RETRY_MS = 1000;

export function toFailure(error: unknown): Failure {
  if (error instanceof RegistryError) return fromRegistryError(error);
  if (error instanceof AccessError) return failure(error.status, error.message);
  // Any other error is a bug. Its cause is logged, never sent to the client.
  return { status: 'internal', reason: 'internal', message: 'internal error' };
}

/** Creates a failure directly, for cases that have no RegistryError. */
export function failure(status: FailureStatus, message: string, reason: string = status): Failure {
  return {
    status,
    reason,
    message: message.startsWith(`${reason}:`) ? message : `${reason}: ${message}`,
  };
}

/**
 * True for errors caused by the client or the cluster state. Any other error is a bug and is
 * logged.
 */
export const isExpected = (error: unknown): boolean =>
  error instanceof RegistryError || error instanceof AccessError;

function fromRegistryError(error: RegistryError): Failure {
  const message = maskTokens(error.message);
  const [status, reason = status] = STATUS_BY_CODE[error.code];
  switch (error.code) {
    case 'invalidArgument': {
      // The message starts with the field path instead of a reason.
      const field = maskTokens(error.field ?? '');
      const prefix = `${field}: `;
      const description = message.startsWith(prefix) ? message.slice(prefix.length) : message;
      return { status, reason, message, violation: { field, description } };
    }
    case 'unimplemented':
      return { status, reason, message };
    case 'failedPrecondition':
      return failure(status, message, /^(?:generation|page_token|fenced)\b/.exec(message)?.[0]);
    case 'resourceExhausted': {
      const { retryAfterMs = DEFAULT_RETRY_MS } = error;
      return { ...failure(status, message), retryAfterMs };
    }
    case 'notFound':
    case 'alreadyExists':
    case 'notLeader':
    case 'noQuorum':
    case 'behind':
    case 'shuttingDown':
    case 'outcomeUnknown':
      return failure(status, message, reason);
  }
}
