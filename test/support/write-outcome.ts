// Classifies gRPC write errors by the error table at the top of registry.proto.
import { type ServiceError, status } from '@grpc/grpc-js';

/** The API's error details, and grpc-js's messages for a call that never left this process. */
const notApplied = /^(?:(?:not_leader|no_quorum|behind|shutting_down):|No connection established)/;

const rejectionCodes: ReadonlySet<status> = new Set([
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.ALREADY_EXISTS,
  status.FAILED_PRECONDITION,
  status.RESOURCE_EXHAUSTED,
]);

/** Returns `rejected` if the failed attempt definitely had no effect, otherwise `unknown`. */
export function outcomeOf(error: unknown): 'rejected' | 'unknown' {
  const { code, details } = error as ServiceError;
  if (code === status.UNAVAILABLE) return notApplied.test(details) ? 'rejected' : 'unknown';
  return rejectionCodes.has(code) ? 'rejected' : 'unknown';
}
