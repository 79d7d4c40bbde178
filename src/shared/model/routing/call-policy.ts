// The call policy of a service (rollcall.v1.CallPolicy), and the rules that all clients share.

/** A field that is 0 or '' leaves the client's default in force. */
export interface CallPolicy {
  readonly protocol: string;
  readonly timeoutMs: number;
  readonly maxAttempts: number;
  readonly ejectionFailures: number;
  readonly ejectionMs: number;
}

/** A policy in the shape that the API returns. */
export interface CallPolicyFields {
  readonly protocol: string;
  readonly timeout_ms: number;
  readonly max_attempts: number;
  readonly ejection_failures: number;
  readonly ejection_ms: number;
}

export const NO_POLICY: CallPolicy = {
  protocol: '',
  timeoutMs: 0,
  maxAttempts: 0,
  ejectionFailures: 0,
  ejectionMs: 0,
};

export const PROTOCOLS = ['http', 'http2', 'grpc'] as const;
/** gRPC clients make at most 5 attempts, and eject for at most 5 minutes. */
export const POLICY_LIMITS = {
  timeout_ms: 86_400_000,
  max_attempts: 5,
  ejection_failures: 100,
  ejection_ms: 300_000,
} as const;
export const DEFAULT_EJECTION_MS = 10_000;
export const IDEMPOTENT_METHODS: ReadonlySet<string> = new Set([
  'GET',
  'HEAD',
  'OPTIONS',
  'PUT',
  'DELETE',
]);

/** Whether a policy, in either shape, sets any field. */
export const hasSettings = (policy: object | null | undefined): boolean =>
  Object.values(policy ?? {}).some(Boolean);

export const policyFrom = (fields: CallPolicyFields | null | undefined): CallPolicy =>
  fields
    ? {
        protocol: fields.protocol,
        timeoutMs: fields.timeout_ms,
        maxAttempts: fields.max_attempts,
        ejectionFailures: fields.ejection_failures,
        ejectionMs: fields.ejection_ms,
      }
    : NO_POLICY;

export const policyFields = (policy: CallPolicy): CallPolicyFields => ({
  protocol: policy.protocol,
  timeout_ms: policy.timeoutMs,
  max_attempts: policy.maxAttempts,
  ejection_failures: policy.ejectionFailures,
  ejection_ms: policy.ejectionMs,
});
