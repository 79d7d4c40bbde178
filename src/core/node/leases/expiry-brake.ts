// Mass-expiry protection (docs/design/health.md#ttls, rule 6), as in Eureka. When many instances
// miss their heartbeats at once, a network failure is more likely than a crash of them all. All of
// them leave rotation, but only a limited number is removed at once. The rest are "held" (also
// called "silent"): they stay registered as unhealthy for a while, and their next heartbeat makes
// them healthy again. Each removal time is stored in the instance's record, so a new leader
// continues the schedule. Each namespace has its own limits and schedule, so that none delays
// another.
import type { HeldInstances } from '../../ports/registry-node.ts';
import {
  type Change,
  type InstanceRecord,
  isElectionLease,
  removalTimeOf,
  stateOf,
} from '../../registry/index.ts';
import { RecentCounts } from './recent-counts.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';

interface Context extends Pick<Environment, 'clock' | 'registry' | 'options' | 'log'> {
  readonly registryTime: RegistryTime;
}

const WINDOW_MS = 30_000;
/**
 * The fraction of a namespace, and of a service, that may be removed immediately within the window.
 * The first limit applies only from `NAMESPACE_MIN` expiries on, and the second only to services
 * with at least `SERVICE_MIN` instances.
 */
const NAMESPACE_FRACTION = 0.15;
const NAMESPACE_MIN = 10;
const SERVICE_FRACTION = 0.5;
const SERVICE_MIN = 4;
/** Held instances are removed at 1% of their namespace per second, and at least one per second. */
const REMOVE_ALL_MS = 100_000;
const MAX_STEP_MS = 1000;
/** Log interval while the brake is engaged. */
const LOG_INTERVAL_MS = 10_000;
const MAX_SERVICES_REPORTED = 10;

interface HeldService {
  readonly namespace: string;
  readonly serviceName: string;
  count: number;
}

interface HeldNamespace {
  count: number;
  /** The registry time at which the last held instance is due for removal. */
  lastDueMs: number;
}

/** The brake's state while this node leads in one term. */
export class ExpiryBrake {
  readonly #node: Context;
  /** Recent immediate expiries, and recent removals for any reason, by namespace and by service. */
  readonly #expiries = new RecentCounts(WINDOW_MS);
  readonly #removals = new RecentCounts(WINDOW_MS);
  /** Held instances by service. */
  readonly #held = new Map<string, HeldService>();
  readonly #namespaces = new Map<string, HeldNamespace>();
  #heldCount = 0;
  /** Held instances that were removed, and that recovered, since the brake engaged. */
  #removed = 0;
  #recovered = 0;
  #nextLogMs = Number.POSITIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Returns the registry time until which to hold an instance whose TTL has expired, or undefined
   * to remove it now. An immediate removal counts towards the limits.
   */
  holdUntil(record: InstanceRecord): number | undefined {
    const { registryTime } = this.#node;
    if (!this.#isOn || isHeld(record)) return undefined;
    const { namespace } = record;
    const held = this.#namespaces.get(namespace) ?? { count: 0, lastDueMs: 0 };
    if (held.count === 0 && !this.#exceedsLimit(record)) {
      this.#count(this.#expiries, record, 1);
      return undefined;
    }
    const stepMs = Math.min(MAX_STEP_MS, REMOVE_ALL_MS / this.#sizeOf(namespace));
    held.lastDueMs = Math.max(held.lastDueMs, registryTime.now()) + stepMs;
    this.#namespaces.set(namespace, held);
    return Math.ceil(held.lastDueMs);
  }

  /**
   * Undoes the count that `holdUntil` made for an immediate removal whose entry was not applied.
   * The instance is counted again if it is still overdue.
   */
  undoExpiry(record: InstanceRecord): void {
    if (isHeld(record) || isElectionLease(record)) return;
    this.#count(this.#expiries, record, -1);
  }

  /** The remaining hold time of a silent instance, in milliseconds. */
  holdLeftMs(record: InstanceRecord): number {
    if (!this.#isOn && isHeld(record)) return 0;
    return Math.max(0, (removalTimeOf(record) ?? 0) - this.#node.registryTime.now());
  }

  /** Called for every applied change, and once for every existing record, as if it were new. */
  applied({ before, after }: Pick<Change, 'before' | 'after'>): void {
    if (after === undefined && before !== undefined) this.#count(this.#removals, before, 1);
    if (after !== undefined && isHeld(after)) this.#countHeld(after, 1);
    if (before === undefined || !isHeld(before)) return;
    if (after === undefined) this.#removed++;
    else if (!isHeld(after)) this.#recovered++;
    this.#countHeld(before, -1);
  }

  /** A summary of the held instances, or undefined if there are none. */
  get held(): HeldInstances | undefined {
    if (this.#heldCount === 0) return undefined;
    const { clock, registryTime } = this.#node;
    const services = [...this.#held.values()].toSorted((a, b) => b.count - a.count);
    let lastDueMs = registryTime.now();
    for (const one of this.#namespaces.values()) lastDueMs = Math.max(lastDueMs, one.lastDueMs);
    return {
      count: this.#heldCount,
      services: services.slice(0, MAX_SERVICES_REPORTED).map((service) => ({ ...service })),
      moreServices: Math.max(0, services.length - MAX_SERVICES_REPORTED),
      untilMs: Math.ceil(clock.unixNow() + Math.max(0, lastDueMs - registryTime.now())),
    };
  }

  /** Logs the brake's state when a log line is due. `nowMs` is monotonic. */
  tick(nowMs: number): void {
    if (nowMs < this.#nextLogMs) return;
    const { log } = this.#node;
    const { held } = this;
    if (held === undefined) {
      const [removed, returned] = [this.#removed, this.#recovered];
      log.info({ event: 'expiry_brake_released', removed, returned });
      this.#removed = 0;
      this.#recovered = 0;
      this.#nextLogMs = Number.POSITIVE_INFINITY;
      return;
    }
    const services = Object.fromEntries(
      held.services.map(({ namespace, serviceName, count }) => [
        `${namespace}/${serviceName}`,
        count,
      ]),
    );
    const until = new Date(held.untilMs).toISOString();
    log.warn({ event: 'expiry_brake_holds', instances: held.count, services, until });
    this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
  }

  get #isOn(): boolean {
    return this.#node.options.expiryBrake !== false;
  }

  #count(counts: RecentCounts, record: InstanceRecord, change: 1 | -1): void {
    const nowMs = this.#node.clock.now();
    counts.add(record.namespace, change, nowMs);
    counts.add(keyOf(record), change, nowMs);
  }

  /**
   * Includes the instances removed within the window, so that deregistrations do not make the brake
   * more sensitive.
   */
  #sizeOf(namespace: string): number {
    const { clock, registry } = this.#node;
    return registry.countIn(namespace) + this.#removals.countOf(namespace, clock.now());
  }

  #exceedsLimit(record: InstanceRecord): boolean {
    const nowMs = this.#node.clock.now();
    const { namespace, serviceName } = record;
    const key = keyOf(record);
    const total = this.#expiries.countOf(namespace, nowMs) + 1;
    if (total >= NAMESPACE_MIN && total > this.#sizeOf(namespace) * NAMESPACE_FRACTION) return true;
    const { registry } = this.#node;
    const copies = registry.definitions.copiesIn(namespace, serviceName);
    const size =
      registry.countOf(namespace, serviceName) - copies + this.#removals.countOf(key, nowMs);
    return size >= SERVICE_MIN && this.#expiries.countOf(key, nowMs) + 1 > size * SERVICE_FRACTION;
  }

  #countHeld(record: InstanceRecord, difference: 1 | -1): void {
    const key = keyOf(record);
    const { namespace, serviceName } = record;
    const service = this.#held.get(key) ?? { namespace, serviceName, count: 0 };
    service.count += difference;
    if (service.count === 0) this.#held.delete(key);
    else this.#held.set(key, service);
    this.#heldCount += difference;
    // Log at the next tick when the brake engages or releases.
    if (this.#heldCount === (difference === 1 ? 1 : 0)) this.#nextLogMs = Number.NEGATIVE_INFINITY;
    const held = this.#namespaces.get(namespace) ?? { count: 0, lastDueMs: 0 };
    held.count += difference;
    held.lastDueMs = Math.max(held.lastDueMs, removalTimeOf(record) ?? 0);
    if (held.count === 0) this.#namespaces.delete(namespace);
    else this.#namespaces.set(namespace, held);
  }
}

/** An instance that has missed its TTL is first retained for its protected service, if it has one. */
const isHeld = (record: InstanceRecord): boolean => stateOf(record).kind === 'held';

const keyOf = ({ namespace, serviceName }: InstanceRecord): string => `${namespace}/${serviceName}`;
