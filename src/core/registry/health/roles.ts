// Recognizes a check that selects a role, such as the primary of a database
// (docs/design/health.md). Read-only. Changing a rule or a constant here requires a new command
// level.
import { entriesOf, findService, type ServiceEntry } from '../catalog/catalog.ts';
import { isFailing } from '../instance/check-list.ts';
import { failureOf } from '../instance/instance-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { CheckState, Health, InstanceRecord } from '../instance/types.ts';

/** The output of an HTTP or gRPC check. A status from 300 to 409 means a wrong path or credential. */
const ROLE_RESPONSE = /^(?:(?!3|40)\d{3}\b|NOT_SERVING$)/;
/** An instance that was healthy before may be only the first that a spreading fault has reached. */
const SPREAD_MS = 60_000;

const responseOf = (check: CheckState): string | undefined =>
  isFailing(check) && ROLE_RESPONSE.test(check.result?.output ?? '')
    ? `${check.name} ${check.result?.output}`
    : undefined;

/** For each failing response in the service, the Unix time since which a standby has given it. */
function findStandbys(service: ServiceEntry | undefined): ReadonlyMap<string, number> {
  const standbys = new Map<string, number>();
  for (const { record } of entriesOf(service, ['unhealthy'])) {
    const delayMs = (failureOf(record)?.kind ?? 'demoted') === 'demoted' ? 0 : SPREAD_MS;
    for (const check of record.health?.checks ?? []) {
      const response = responseOf(check);
      if (response === undefined) continue;
      const sinceMs = (check.result?.sinceMs ?? 0) + delayMs;
      standbys.set(response, Math.min(sinceMs, standbys.get(response) ?? sinceMs));
    }
  }
  return standbys;
}

/**
 * If `health` has a new failing response that a standby gives too, returns for how long the instance
 * had passed that check beside the standby. Otherwise 0.
 */
export type TimeAsPrimary = (before: InstanceRecord, health: Health) => number;

/** Scans each service at most once, so the function is valid for only one command. */
export function timeAsPrimaryIn({ catalog }: RegistryState): TimeAsPrimary {
  const scanned = new Map<ServiceEntry | undefined, ReadonlyMap<string, number>>();
  return (before, { checks }) => {
    const timesMs = checks.map((check) => {
      const response = responseOf(check);
      const old = before.health?.checks.find(({ name }) => name === check.name);
      if (response === undefined || old === undefined || response === responseOf(old)) return 0;
      const service = findService(catalog, before.namespace, before.serviceName);
      const standbys = scanned.getOrInsertComputed(service, () => findStandbys(service));
      const passingSinceMs = isFailing(old) ? 0 : (old.result?.sinceMs ?? Infinity);
      const fromMs = Math.max(passingSinceMs, standbys.get(response) ?? Infinity);
      return (check.result?.sinceMs ?? 0) - fromMs;
    });
    return Math.max(0, ...timesMs);
  };
}
