// The statuses, reasons and conditions of the API's errors (docs/reference/errors.md). Code
// branches on these, never on a message.

/** The gRPC status names in lower case, with their codes. */
export const STATUS_CODES = {
  invalid_argument: { grpc: 3, http: 400 },
  deadline_exceeded: { grpc: 4, http: 504 },
  not_found: { grpc: 5, http: 404 },
  already_exists: { grpc: 6, http: 409 },
  permission_denied: { grpc: 7, http: 403 },
  resource_exhausted: { grpc: 8, http: 429 },
  failed_precondition: { grpc: 9, http: 409 },
  aborted: { grpc: 10, http: 503 },
  unimplemented: { grpc: 12, http: 501 },
  internal: { grpc: 13, http: 500 },
  unavailable: { grpc: 14, http: 503 },
  unauthenticated: { grpc: 16, http: 401 },
} as const;
export type FailureStatus = keyof typeof STATUS_CODES;

/** The reasons that are more specific than their status. Any other reason is a status name. */
export const SPECIFIC_REASONS = {
  not_leader: 'unavailable',
  no_quorum: 'unavailable',
  behind: 'unavailable',
  shutting_down: 'unavailable',
  outcome_unknown: 'aborted',
  generation: 'failed_precondition',
  page_token: 'failed_precondition',
  fenced: 'failed_precondition',
} as const satisfies Record<string, FailureStatus>;
type SpecificReason = keyof typeof SPECIFIC_REASONS;
export type ErrorReason = FailureStatus | SpecificReason;

export const isSpecificReason = (word = ''): word is SpecificReason =>
  Object.hasOwn(SPECIFIC_REASONS, word);

export const statusOf = (reason: ErrorReason): FailureStatus =>
  isSpecificReason(reason) ? SPECIFIC_REASONS[reason] : reason;

/** Released clients match reasons, so a new distinction becomes a condition. */
export type ErrorCondition =
  | 'disk_space'
  | 'instance_limit'
  | 'missing_permission'
  | 'no_such_check'
  | 'no_such_instance'
  | 'protected_service'
  | 'stopped_version'
  | 'tls_required'
  | 'unused_share'
  | 'version_mismatch';

/** Whether the field `force` overrides the rejection. Its message then ends with that word. */
export const isForceable = (condition: string | undefined): boolean =>
  condition === 'protected_service' ||
  condition === 'stopped_version' ||
  condition === 'unused_share';

/** The machine-readable part of an error. All but the reason is sent in `ErrorInfo.metadata`. */
export interface ErrorDetails {
  readonly reason?: ErrorReason | undefined;
  readonly condition?: ErrorCondition | undefined;
  /** The path of the request field, as in `instances[3].metadata`. */
  readonly field?: string | undefined;
  /** For `missing_permission`: the permission and its resource, as in `read` and `shop/pay`. */
  readonly permission?: string | undefined;
  readonly resource?: string | undefined;
}

export type DetailedError = ErrorDetails & { readonly message: string };

/** A message has the form `[REASON: ][FIELD: ]PROBLEM`. Returns the last part, for display. */
export const problemOf = ({ message, reason, field }: DetailedError): string =>
  withoutPrefix(withoutPrefix(message, reason), field);

const withoutPrefix = (text: string, word: string | undefined): string =>
  word && text.startsWith(`${word}: `) ? text.slice(word.length + 2) : text;

export const TOKEN_REMEDY =
  'send a token as authorization: Bearer rct_…, or set ROLLCALL_TOKEN for the CLI and the SDK';
