// The restart timeout: how long callers hold requests after a service's last instance has left
// (docs/reference/client-protocol.md, "Restarts").
import { CAMPAIGN_KEY } from './election.ts';

/** The metadata key. Its value is a decimal number of milliseconds. */
export const RESTART_TIMEOUT_KEY = 'rollcall.restart-timeout-ms';
export const MAX_RESTART_TIMEOUT_MS = 3_600_000;
/** For the lease of an election: as long as `run` waits for a program's port by default. */
const HANDOVER_TIMEOUT_MS = 30_000;

type Metadata = Readonly<Record<string, string>>;

/** An invalid value counts as 0. */
export function restartTimeoutOf(metadata: Metadata, hasStandby: boolean): number {
  const text = metadata[RESTART_TIMEOUT_KEY];
  if (text === undefined) return hasStandby && CAMPAIGN_KEY in metadata ? HANDOVER_TIMEOUT_MS : 0;
  return /^\d+$/.test(text) && Number(text) <= MAX_RESTART_TIMEOUT_MS ? Number(text) : 0;
}

/** Returns the instance unchanged if `timeoutMs` is undefined. */
export const withRestartTimeout = <T extends { readonly metadata?: Metadata }>(
  instance: T,
  timeoutMs: number | undefined,
): T =>
  timeoutMs === undefined
    ? instance
    : { ...instance, metadata: { ...instance.metadata, [RESTART_TIMEOUT_KEY]: String(timeoutMs) } };
