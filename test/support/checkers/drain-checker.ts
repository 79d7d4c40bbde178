// Checks G19: once a drain returns with no pending watchers, no acknowledging watcher considers the
// instance or a copy of it healthy. All times use one clock. A watcher records a message when it
// applies it, before acknowledging it.
import type {
  ChangeRecord,
  DrainRecord,
  LookupRecord,
  Violation,
  WatchMessageRecord,
} from './history.ts';
import { addressOf } from './instance-text.ts';

/** A watcher that acknowledges messages. */
export interface AckingWatcher {
  readonly watcher: string;
  readonly messages: readonly WatchMessageRecord[];
  /** Exempt intervals: the watcher closed its stream, or had none for longer than a drain waits. */
  readonly absences: readonly { readonly fromMs: number; readonly toMs: number }[];
}

export function checkDrains(
  drains: readonly DrainRecord[],
  watchers: readonly AckingWatcher[],
): readonly Violation[] {
  const safe = drains.filter(({ pending }) => pending === 0);
  const ids = new Set(safe.map(({ instanceId }) => instanceId));
  return watchers.flatMap(({ watcher, messages, absences }) => {
    const until = healthyUntil(messages, ids);
    return safe.flatMap(({ instanceId, invokedAtMs, returnedAtMs }): readonly Violation[] => {
      const releasedMs = until.get(instanceId) ?? 0;
      if (releasedMs <= returnedAtMs) return [];
      if (absences.some(({ fromMs, toMs }) => fromMs < returnedAtMs && invokedAtMs < toMs))
        return [];
      const end =
        releasedMs === Infinity
          ? 'indefinitely'
          : `for ${(releasedMs - returnedAtMs).toFixed(1)} ms more`;
      const evidence = `${watcher} considered ${instanceId} healthy ${end} after a drain returned with no pending watchers at ${returnedAtMs.toFixed(0)} ms`;
      return [{ guarantee: 'G19', evidence }];
    });
  });
}

const originalOf = (id: string): string => id.split('@', 1)[0] ?? id;

/**
 * Omits the drains of last instances, which G19 does not cover: a service that had listed the
 * instance or a copy had no healthy instance between the drain's change and its return. `order` and
 * `appliedAtMs` have one element for each revision.
 */
export function withoutLastInstances<Drain extends DrainRecord & { readonly revision: number }>(
  drains: readonly Drain[],
  order: readonly (readonly ChangeRecord[])[],
  appliedAtMs: readonly number[],
): readonly Drain[] {
  const healthy = new Map<string, string>();
  const servicesOf = new Map<string, Set<string>>();
  const covered = new Set(drains);
  for (const [at, changes] of order.entries()) {
    for (const { kind, instanceId, content } of changes) {
      const [service = '', status = ''] = content.split(' ', 2);
      const original = originalOf(instanceId);
      if (kind === 'put')
        servicesOf.set(original, (servicesOf.get(original) ?? new Set()).add(service));
      if (status.toUpperCase() === 'HEALTHY') healthy.set(instanceId, service);
      else healthy.delete(instanceId);
    }
    const served = new Set(healthy.values());
    for (const drain of covered) {
      if (at + 1 < drain.revision || (appliedAtMs[at] ?? Infinity) > drain.returnedAtMs) continue;
      const services = [...(servicesOf.get(drain.instanceId) ?? [])];
      if (services.some((service) => !served.has(service))) covered.delete(drain);
    }
  }
  return [...covered];
}

/**
 * When a watcher last stopped considering each instance and all its copies healthy; Infinity if it
 * never did.
 */
function healthyUntil(
  messages: readonly WatchMessageRecord[],
  ids: ReadonlySet<string>,
): ReadonlyMap<string, number> {
  const until = new Map<string, number>();
  let resetIds: Set<string> | undefined;
  for (const { atMs, reset, more, changes } of messages) {
    if (reset) resetIds = new Set();
    for (const { kind, instanceId, content } of changes) {
      if (!ids.has(originalOf(instanceId))) continue;
      const healthy = kind === 'put' && content.split(' ', 2)[1]?.toUpperCase() === 'HEALTHY';
      if (resetIds !== undefined) {
        if (healthy) resetIds.add(instanceId);
        else resetIds.delete(instanceId);
      } else if (healthy) until.set(instanceId, Infinity);
      else if (until.get(instanceId) === Infinity) until.set(instanceId, atMs);
    }
    if (resetIds === undefined || more) continue;
    // The parts of a state take effect together.
    for (const [id, ms] of until) if (ms === Infinity && !resetIds.has(id)) until.set(id, atMs);
    for (const id of resetIds) until.set(id, Infinity);
    resetIds = undefined;
  }
  for (const [id, ms] of until) {
    until.set(originalOf(id), Math.max(ms, until.get(originalOf(id)) ?? 0));
  }
  return until;
}

/** The TTL of a DNS response. */
const DNS_TTL_MS = 5000;

/**
 * DNS clients do not acknowledge, so a drain waits for their responses to expire. `contents`
 * describes the drained instances.
 */
export function checkDnsDrains(
  drains: readonly DrainRecord[],
  lookups: readonly LookupRecord[],
  contents: ReadonlyMap<string, string>,
): readonly Violation[] {
  const lastServed = new Map<string, number>();
  for (const { service, virtual, records, sentAtMs } of lookups) {
    for (const record of virtual ? [] : records) {
      const key = `${service} ${record}`;
      lastServed.set(key, Math.max(sentAtMs, lastServed.get(key) ?? 0));
    }
  }
  return drains.flatMap(({ instanceId, returnedAtMs, pending }): readonly Violation[] => {
    const content = contents.get(instanceId) ?? '';
    const { host = '', port = '' } = addressOf(content) ?? {};
    const [service = ''] = content.split(' ', 1);
    const times = [host, `${host}:${port}`].map(
      (record) => lastServed.get(`${service} ${record}`) ?? 0,
    );
    const untilMs = Math.max(...times) + DNS_TTL_MS;
    if (pending > 0 || untilMs <= returnedAtMs) return [];
    const evidence = `a DNS response listed ${instanceId} for ${(untilMs - returnedAtMs).toFixed(0)} ms more after a drain returned with no pending watchers`;
    return [{ guarantee: 'G19', evidence }];
  });
}
