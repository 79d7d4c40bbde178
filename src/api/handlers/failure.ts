// The single mapping from errors to API failures: a machine-readable reason and details, and a
// human-readable message. Each API encodes the failure for its protocol.
import type { ErrorDetails, ErrorReason } from '../../shared/model/protocol/error-catalogue.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import { AccessError } from '../auth/access-error.ts';

export interface Failure extends ErrorDetails {
  readonly reason: ErrorReason;
  /** Starts with the reason, except for invalid_argument, unimplemented and internal. */
  readonly message: string;
  /** For resource_exhausted only. */
  readonly retryAfterMs?: number;
}

/** Retry delay for resource_exhausted if the error specifies none. */
const DEFAULT_RETRY_MS = 1000;

export function toFailure(error: unknown): Failure {
  if (error instanceof RegistryError) return fromRegistryError(error);
  if (error instanceof AccessError)
    return { ...error.details, ...failure(error.status, error.message) };
  // Any other error is a bug. Its cause is logged, never sent to the client.
  return { reason: 'internal', message: 'internal error' };
}

/** Creates a failure directly, for cases that have no RegistryError. */
export function failure(reason: ErrorReason, message: string): Failure {
  return { reason, message: message.startsWith(`${reason}:`) ? message : `${reason}: ${message}` };
}

/**
 * True for errors caused by the client or the cluster state. Any other error is a bug and is
 * logged.
 */
export const isExpected = (error: unknown): boolean =>
  error instanceof RegistryError || error instanceof AccessError;

function fromRegistryError(error: RegistryError): Failure {
  const message = maskTokens(error.message);
  const { reason, condition, field, retryAfterMs = DEFAULT_RETRY_MS } = error;
  if (reason === 'invalid_argument') return { reason, message, field: maskTokens(field ?? '') };
  return {
    ...(reason === 'unimplemented' ? { reason, message } : failure(reason, message)),
    ...(reason === 'resource_exhausted' && { retryAfterMs }),
    condition,
    field,
  };
}
