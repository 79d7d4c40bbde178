// The error type of the node's API. Its code indicates whether the operation may have been applied.
import type { ErrorDetails, ErrorReason } from './error-catalogue.ts';

/** `outcomeUnknown` is the only code after which a write may have been applied. */
export const REASON_BY_CODE = {
  invalidArgument: 'invalid_argument', // names the field and the limit
  notFound: 'not_found',
  alreadyExists: 'already_exists',
  failedPrecondition: 'failed_precondition', // such as a stale generation or page token
  notLeader: 'not_leader', // the leader changed in flight: not applied
  noQuorum: 'no_quorum', // no leader, or the leader cannot reach a majority: not applied
  behind: 'behind', // min_revision was not reached in time
  shuttingDown: 'shutting_down', // this node is stopping: not applied
  outcomeUnknown: 'outcome_unknown', // appended, but may not commit: retry with the same request_id
  resourceExhausted: 'resource_exhausted', // a limit, named in the message
  unimplemented: 'unimplemented', // defined in the API, but not in this version
} as const satisfies Record<string, ErrorReason>;
export type ErrorCode = keyof typeof REASON_BY_CODE;

export interface RegistryErrorOptions extends Pick<ErrorDetails, 'condition' | 'field'> {
  /** Replaces the reason of failedPrecondition. */
  readonly reason?: 'generation' | 'page_token' | 'fenced' | undefined;
  /** Suggested delay before a retry, in milliseconds; for resourceExhausted. */
  readonly retryAfterMs?: number;
  /** What the field has too many of, such as `bytes`. It is not sent to clients. */
  readonly tooMany?: string;
  readonly cause?: unknown;
}

/**
 * An operational error with a code. `message` is human-readable and contains no client input other
 * than field paths.
 */
export class RegistryError extends Error {
  override readonly name = 'RegistryError';
  readonly code: ErrorCode;
  readonly reason: ErrorReason;
  readonly condition: ErrorDetails['condition'];
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly tooMany: string | undefined;

  constructor(code: ErrorCode, message: string, options: RegistryErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = options.reason ?? REASON_BY_CODE[code];
    this.condition = options.condition;
    this.field = options.field;
    this.retryAfterMs = options.retryAfterMs;
    this.tooMany = options.tooMany;
  }
}

/**
 * Builds the message `<field path>: <problem>`, followed by `, limit <number>` if a limit is given.
 */
export function invalidArgument(field: string, problem: string, limit?: number): RegistryError {
  const suffix = limit === undefined ? '' : `, limit ${limit}`;
  return new RegistryError('invalidArgument', `${field}: ${problem}${suffix}`, { field });
}
