// Warnings of requests that succeed, but not as they would in Consul. Clients repeat such requests.
import type { ConsulContext } from './route.ts';

const INTERVAL_MS = 600_000;
const MAX_SUBJECTS = 64;

interface RateWindow {
  readonly endMs: number;
  readonly subjects: Set<string>;
}

const windows = new WeakMap<object, Map<string, RateWindow>>();

/** In ten minutes, logs each event once per subject, for at most 64 subjects. */
export function warnRateLimited(
  { clock, log }: ConsulContext,
  fields: {
    readonly event: string;
    readonly from: string | undefined;
    readonly [name: string]: unknown;
  },
  message: string,
  subject = '',
): void {
  const byEvent = windows.get(log) ?? new Map<string, RateWindow>();
  let window = byEvent.get(fields.event);
  if (window === undefined || clock.now() >= window.endMs) {
    window = { endMs: clock.now() + INTERVAL_MS, subjects: new Set() };
    windows.set(log, byEvent.set(fields.event, window));
  }
  if (window.subjects.has(subject) || window.subjects.size >= MAX_SUBJECTS) return;
  window.subjects.add(subject);
  log.warn(fields, message);
}
