// The restart timeout: how long callers hold requests after a service's last instance has left
// (docs/reference/client-protocol.md, "Restarts").
import { CAMPAIGN_KEY } from '../election/election.ts';

/** The metadata key. Its value is a decimal number of milliseconds. */
export const RESTART_TIMEOUT_KEY = 'rollcall.restart-timeout-ms';
export const MAX_RESTART_TIMEOUT_MS = 3_600_000;
/** As long as `run` waits for a program's port by default. */
const DEFAULT_RESTART_TIMEOUT_MS = 30_000;

type Metadata = Readonly<Record<string, string>>;

export const isRestartTimeout = (text: string): boolean =>
  /^\d+$/.test(text) && Number(text) <= MAX_RESTART_TIMEOUT_MS;

/** A stored record may have an invalid value, which counts as none. */
export function restartTimeoutOf(
  metadata: Metadata,
  defaultMs = DEFAULT_RESTART_TIMEOUT_MS,
): number {
  const text = metadata[RESTART_TIMEOUT_KEY] ?? '';
  return isRestartTimeout(text) ? Number(text) : defaultMs;
}

/**
 * Whether the instance states a timeout above 0, or is the lease of an election. That justifies
 * work that would cost too much for every instance.
 */
export const expectsRestart = (metadata: Metadata): boolean =>
  restartTimeoutOf(metadata, CAMPAIGN_KEY in metadata ? DEFAULT_RESTART_TIMEOUT_MS : 0) > 0;

/** Returns the instance unchanged if `timeoutMs` is undefined. */
export const withRestartTimeout = <T extends { readonly metadata?: Metadata }>(
  instance: T,
  timeoutMs: number | undefined,
): T =>
  timeoutMs === undefined
    ? instance
    : { ...instance, metadata: { ...instance.metadata, [RESTART_TIMEOUT_KEY]: String(timeoutMs) } };
