// Warnings of requests that succeed, but not as they would in Consul. Clients repeat such requests.
import type { ConsulContext } from './route.ts';

const INTERVAL_MS = 600_000;
const nextMs = new WeakMap<object, Map<string, number>>();

/** Logs each event at most once in ten minutes. */
export function warnRateLimited(
  { clock, log }: ConsulContext,
  fields: { readonly event: string; readonly from: string | undefined },
  message: string,
): void {
  const byEvent = nextMs.get(log) ?? new Map<string, number>();
  if (clock.now() < (byEvent.get(fields.event) ?? Number.NEGATIVE_INFINITY)) return;
  nextMs.set(log, byEvent.set(fields.event, clock.now() + INTERVAL_MS));
  log.warn(fields, message);
}
