// The defaults of instance and check fields. A node with tighter limits lowers or raises them.
import type { Writable } from '../../lib/writable.ts';
import { DEFAULT_NAMESPACE } from '../values/label.ts';
import type { Protos } from '../../schema/messages.ts';
import type { InstanceBody } from './instance-body.ts';
import type { RecordLimits } from './record-limits.ts';
import type { HealthCheck } from './stored-check.ts';

export const DEFAULT_TTL_MS = 30_000;
export const DEFAULT_WEIGHT = 100;
/** DNS SRV weights have 16 bits. A node may set a lower limit. */
export const MAX_WEIGHT = 65_535;
const MAX_ID_LENGTH = 128;

const clamp = (value: number, min: number, max: number): number =>
  Math.min(Math.max(value, min), max);

export const defaultTtlMs = (limits: RecordLimits): number =>
  clamp(DEFAULT_TTL_MS, limits.ttlMinMs, limits.ttlMaxMs);
export const defaultWeight = (limits: RecordLimits): number =>
  Math.min(DEFAULT_WEIGHT, limits.weight);

/** Returns `SERVICE-HOST-PORT-SUFFIX`. A long host is truncated to fit the id limit. */
export function defaultInstanceId(instance: Protos['Instance'], suffix: string): string {
  const tail = `-${instance.port ?? 0}-${suffix}`;
  const head = `${instance.service_name ?? ''}-${instance.host ?? ''}`;
  return head.slice(0, MAX_ID_LENGTH - tail.length) + tail;
}

/** The name of each check. Unnamed checks are named after their kind: http, http-2 and so on. */
export function checkNames<Check extends { readonly name?: string }>(
  checks: readonly Check[],
  kindOf: (check: Check) => string,
): readonly string[] {
  const taken = new Set(checks.map(({ name }) => name));
  return checks.map((check) => {
    if (check.name) return check.name;
    let name = kindOf(check);
    for (let number = 2; taken.has(name); number++) name = `${kindOf(check)}-${number}`;
    taken.add(name);
    return name;
  });
}

/** Changes the checks in place, which saves a copy per registration. */
export function fillCheckDefaults(
  checks: readonly Writable<HealthCheck>[],
  limits: RecordLimits,
): void {
  const names = checkNames(checks, ({ target }) => target.kind);
  for (const [position, check] of checks.entries()) {
    const target: Writable<HealthCheck['target']> = check.target;
    check.name = names[position] ?? '';
    if (target.kind === 'reported') continue;
    check.intervalMs ||= clamp(10_000, limits.checkIntervalMinMs, limits.checkIntervalMaxMs);
    check.timeoutMs ||= clamp(2000, limits.checkTimeoutMinMs, check.intervalMs);
    check.failuresToUnhealthy ||= Math.min(3, limits.checkThreshold);
    check.successesToHealthy ||= Math.min(2, limits.checkThreshold);
    if (target.kind !== 'tcp') target.tlsVerify ||= target.tlsCa !== '';
    if (target.kind !== 'http') continue;
    target.path ||= '/';
    target.method = target.method.toUpperCase() || 'GET';
  }
}

/** The fields of a request other than its checks. */
export type RequestedBody = Omit<InstanceBody, 'checks'> & { readonly registeredWeight?: number };

export const withDefaults = (
  input: RequestedBody,
  checks: readonly HealthCheck[],
  limits: RecordLimits,
): InstanceBody => ({
  ...input,
  namespace: input.namespace || DEFAULT_NAMESPACE,
  tags: input.tags.length > 1 ? [...new Set(input.tags)] : input.tags,
  // A traffic split overrides `weight`, so an instance that was read back and is registered again
  // has its own weight in `registered_weight`.
  weight: input.registeredWeight || input.weight || defaultWeight(limits),
  checks,
  ttlMs: input.ttlMs || (input.permanent || checks.length > 0 ? 0 : defaultTtlMs(limits)),
});

export const MAX_FAILURE_BODY_BYTES = 512;
