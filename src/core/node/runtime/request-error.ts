// Errors for requests that this node cannot serve, with retry delays.
import { type ErrorCode, RegistryError } from '../../../shared/model/protocol/registry-error.ts';

const RETRY_AFTER_MS = 100;
/** Free disk space is checked once a second. */
const RETRY_FULL_DISK_MS = 2000;

export const STOPPING = 'this node is stopping, try another one';
export const STOPPED = 'this node has stopped';

export interface QuorumDiagnosis {
  /** Explains why no quorum is available. */
  noQuorum(): string;
}

export function shuttingDown(): RegistryError {
  return new RegistryError('shuttingDown', STOPPING);
}

export function requestError(outcome: {
  readonly code: ErrorCode;
  readonly message: string;
  readonly exhausted?: 'diskSpace';
}): RegistryError {
  const { code, message, exhausted } = outcome;
  if (code !== 'resourceExhausted') return new RegistryError(code, message);
  return exhausted === 'diskSpace'
    ? new RegistryError(code, message, {
        condition: 'disk_space',
        retryAfterMs: RETRY_FULL_DISK_MS,
      })
    : new RegistryError(code, message, { retryAfterMs: RETRY_AFTER_MS });
}

export function throwIfStopping({
  health,
  lifecycle,
}: {
  readonly health: { readonly stopping: boolean };
  readonly lifecycle: { readonly ended: boolean };
}): void {
  if (health.stopping || lifecycle.ended) throw shuttingDown();
}
