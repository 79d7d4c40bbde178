// Rate-limited warnings about misbehaving or unavailable peers and clients. Duplicates are counted
// instead of logged.
import type { Logger } from 'pino';

const INTERVAL_MS = 60_000;
/**
 * The limit on log lines per event per minute, across all peers, so that a client cannot evade the
 * limit by changing its name.
 */
const MAX_LINES = 32;
/**
 * The limit on tracked (event, peer, reason) keys, which remote peers can influence. The oldest is
 * evicted first.
 */
const MAX_KEYS = 256;

interface Clock {
  now(): number;
}

interface RateWindow {
  readonly sinceMs: number;
  lines: number;
  /** The number of lines suppressed by MAX_LINES, reported as `others` in the next logged line. */
  others: number;
}

/**
 * Logs a warning unless the last minute already had one with the same event, peer and reason, or
 * `MAX_LINES` with the same event. `event` must come from a small fixed set.
 */
export type ThrottledLog = (
  event: string,
  peer: string,
  fields: { readonly reason?: string; readonly [field: string]: unknown },
) => void;

export function createThrottledLog(log: Logger, clock: Clock): ThrottledLog {
  const lastLogged = new Map<string, { atMs: number; suppressed: number }>();
  const windows = new Map<string, RateWindow>();
  const windowFor = (event: string): RateWindow => {
    const previous = windows.get(event);
    if (previous !== undefined && clock.now() - previous.sinceMs < INTERVAL_MS) return previous;
    const window = { sinceMs: clock.now(), lines: 0, others: previous?.others ?? 0 };
    windows.set(event, window);
    return window;
  };
  return (event, peer, fields) => {
    const key = `${event} ${peer} ${fields.reason ?? ''}`;
    const last = lastLogged.get(key);
    if (last !== undefined && clock.now() - last.atMs < INTERVAL_MS) {
      last.suppressed += 1;
      return;
    }
    const window = windowFor(event);
    if (window.lines >= MAX_LINES) {
      window.others += 1;
      return;
    }
    window.lines += 1;
    const { others } = window;
    window.others = 0;
    lastLogged.delete(key);
    const [oldest] = lastLogged.keys();
    if (lastLogged.size >= MAX_KEYS && oldest !== undefined) lastLogged.delete(oldest);
    lastLogged.set(key, { atMs: clock.now(), suppressed: 0 });
    const extra = others === 0 ? {} : { others };
    log.warn({ peer, ...fields, suppressed: last?.suppressed ?? 0, ...extra }, event);
  };
}
