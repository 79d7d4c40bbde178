// Sends the write of an action, and distinguishes a rejection from an unknown outcome.
import { isForceable } from '../../../shared/model/protocol/error-catalogue.ts';
import { ApiError, type Call } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';

/** Rejects with an `ApiError` only if the registry has not applied the write. */
export async function write<T>(
  session: Session,
  path: string,
  call: Omit<Call, 'token' | 'key'>,
): Promise<T> {
  try {
    return await session.write<T>(path, call);
  } catch (error) {
    const { message } = error as Error;
    if (error instanceof ApiError && error.isTransient) throw new Error(message, { cause: error });
    if (error instanceof ApiError && error.status !== 500) throw error;
    throw new Error(`the change may or may not have been applied: ${message}`, { cause: error });
  }
}

export function undefinedIfNotFound(error: unknown): undefined {
  if (error instanceof ApiError && error.status === 404) return undefined;
  throw error;
}

/** What Force permits, as the end of the sentence `Force: ...`. */
export const OVERRIDES = {
  protection: 'leave a protected service without traffic',
  stoppedVersion: 'give traffic to a version at 0%',
  unservedShare: 'save a share that no instance can take',
} as const;

/** Undefined unless Force overrides the error. */
export function overrideOf(error: unknown): string | undefined {
  if (!(error instanceof ApiError) || !isForceable(error.condition)) return undefined;
  if (error.condition === 'protected_service') return OVERRIDES.protection;
  return error.condition === 'stopped_version' ? OVERRIDES.stoppedVersion : OVERRIDES.unservedShare;
}
