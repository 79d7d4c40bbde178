// The rate at which a check is stored or logged again, when only its output or body changes.

const MIN_INTERVAL_MS = 10_000;
/** Consul's default for check_update_interval. */
export const MAX_OUTPUT_INTERVAL_MS = 300_000;

export interface PublishedOutput {
  readonly output: string;
  /** The time of the last status change. */
  readonly sinceMs: number;
  /** The time of `output`. */
  readonly checkedAtMs: number;
}

/** Backs off exponentially, because an output may contain a counter or the time. */
export function isOutputDue(last: PublishedOutput, output: string, nowMs: number): boolean {
  const intervalMs = Math.max(MIN_INTERVAL_MS, last.checkedAtMs - last.sinceMs);
  return (
    output !== last.output &&
    nowMs - last.checkedAtMs >= Math.min(intervalMs, MAX_OUTPUT_INTERVAL_MS)
  );
}
