// The local cache of one watched service: all its records, and the instances on probation (lost by
// the registry, and used until they have registered again).
import { AGENT_MAINTENANCE, categoryOf, conditionOf } from '../../shared/model/health/condition.ts';
import { noTrafficReason } from '../../shared/model/health/no-traffic-reason.ts';
import { hasCrashCode } from '../../shared/model/health/outage.ts';
import { clusterOfToken } from '../../shared/model/protocol/token-cluster.ts';
import type { Change__Output } from '../../shared/schema/gen/rollcall/v1/Change.ts';
import type { CheckResult__Output } from '../../shared/schema/gen/rollcall/v1/CheckResult.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import { DrainHolds } from './drain-holds.ts';
import { type Instance, instanceFrom } from './instance.ts';
import { NO_POLICY } from '../../shared/model/routing/call-policy.ts';

/** The watch that supplies the records. Several services may share it. */
export interface WatchStatus {
  /** True if the watch is connected and has delivered a snapshot. */
  readonly live: boolean;
  /** The time of the last message, on the monotonic clock. */
  readonly lastMessageMs: number;
}

export interface CachedRecord {
  readonly instance: Instance;
  /** A short reason why the instance receives no traffic; undefined if it does. */
  readonly exclusion: string | undefined;
  /** The registry has kept it in use although it has failed. */
  readonly isLastResort?: boolean;
}

/** An instance that has left rotation in a way after which a successor is expected. */
interface Departure {
  readonly instance: Instance;
  readonly hasCrashed: boolean;
}

/** An instance whose record the registry has lost, which says nothing about its health. */
interface Probation {
  /** The last healthy record, with `probation` set. */
  readonly instance: Instance;
  readonly untilMs: number;
}

/** Enough for an instance to register again. */
const PROBATION_MS = 30_000;
/** Any other removal is a departure. `silent` means missed heartbeats. */
const FAILURE_REASONS = new Set([
  'ttl_expired',
  'checks_failed',
  'silent',
  'address_reused',
  'demoted',
]);
/** Records in a snapshot carry no reason, because they are not changes. */
const NO_REASON = '';
/**
 * Reasons for an instance that is missing from a new snapshot. Normally it has drained and left
 * (GONE). If the cluster is another one, as after a restore, or the revision went backwards, the
 * registry lost its state and the instance will re-register (FORGOTTEN).
 */
const GONE = 'gone';
const FORGOTTEN = 'forgotten';
/** The maximum number of concurrent check result lookups per service. */
const MAX_CHECK_LOOKUPS = 3;

/** Fetches the check results of an instance. Rejects with a ClientError. */
export type FetchChecks = (
  service: WatchedService,
  instanceId: string,
) => Promise<readonly CheckResult__Output[]>;

/** Receives the ids for which `usableWith` may have another result. */
type ChangeListener = (changedIds: ReadonlySet<string>) => void;

interface WatchedServiceParts {
  readonly namespace: string;
  readonly name: string;
  readonly runtime: ClientRuntime;
  readonly closed: AbortSignal;
  readonly fetchChecks: FetchChecks;
}

export class WatchedService {
  readonly namespace: string;
  readonly name: string;
  /** Undefined before the first response. */
  watchStatus: WatchStatus | undefined;
  /** The revision of the cached records; -1 until the registry has sent a snapshot. */
  revision = -1;
  callPolicy = NO_POLICY;
  /** False if the service only looks empty, because the client's grant does not cover it. */
  isReadable = true;
  /** The error with which the registry rejected the watch, if any. */
  rejection: ClientError | undefined;
  /** The instances that this process still uses, whose drains must wait. */
  readonly holds = new DrainHolds();
  /** While listeners are notified of a message: the instances that departed in it. */
  departed: Departure[] = [];
  /** Aborted when the client closes. */
  readonly closed: AbortSignal;
  readonly #runtime: ClientRuntime;
  readonly #fetchChecks: FetchChecks;
  readonly #records = new Map<string, CachedRecord>();
  readonly #probations = new Map<string, Probation>();
  readonly #listeners = new Set<ChangeListener>();
  /** The ids whose record or probation may have changed since the last notification. */
  #changedIds = new Set<string>();
  /** When the watch disconnected; undefined while it is connected. */
  #offlineAtMs: number | undefined;
  #isExpiring = false;
  #lookups = 0;
  /** The cluster that sent the last snapshot; undefined before the first. */
  #cluster: string | undefined;

  constructor({ namespace, name, runtime, closed, fetchChecks }: WatchedServiceParts) {
    this.namespace = namespace;
    this.name = name;
    this.#runtime = runtime;
    this.closed = closed;
    this.#fetchChecks = fetchChecks;
  }

  get records(): Iterable<CachedRecord> {
    return this.#records.values();
  }

  /**
   * The instances that the registry has lost in the last 30 s of connected time. They are used even
   * beside healthy instances, which a restore may have brought back although they have stopped.
   */
  get onProbation(): readonly Instance[] {
    const nowMs = this.#offlineAtMs ?? this.#runtime.now();
    return [...this.#probations.values()].flatMap((one) =>
      one.untilMs > nowMs ? one.instance : [],
    );
  }

  /** The instance with this id, if it is healthy or on probation. */
  usableWith(id: string): Instance | undefined {
    const instance = this.#records.get(id)?.instance;
    return instance?.status === 'healthy' ? instance : this.#probations.get(id)?.instance;
  }

  /** Subscribes to changes. Returns a function that unsubscribes. */
  listen(listener: ChangeListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Marks the watch as disconnected. The cache is kept. */
  markOffline(): void {
    this.#offlineAtMs ??= this.#runtime.now();
  }

  /** Marks the watch as connected, and extends probations by the time it was not. */
  markOnline(): void {
    if (this.#offlineAtMs === undefined) return;
    const offlineMs = this.#runtime.now() - this.#offlineAtMs;
    this.#offlineAtMs = undefined;
    for (const [id, one] of this.#probations) {
      this.#probations.set(id, { ...one, untilMs: one.untilMs + offlineMs });
    }
    if (!this.#isExpiring) void this.#expireProbations();
  }

  /** Whether the token is from another cluster than the records, so revisions do not compare. */
  isOtherCluster(resumeToken: string): boolean {
    return this.#cluster !== undefined && this.#cluster !== clusterOfToken(resumeToken);
  }

  /** Applies a full snapshot. Unchanged instances keep their object identity. */
  applySnapshot(revision: number, changes: readonly Change__Output[], resumeToken = ''): void {
    // Records from the cache file have no influence on the first snapshot.
    if (this.revision < 0) this.#clear();
    const gone = new Map(this.#records);
    for (const { instance, reason } of changes) {
      if (instance === null) continue;
      gone.delete(instance.instance_id);
      this.#put(instance, reason);
    }
    const hasLostState = revision < this.revision || this.isOtherCluster(resumeToken);
    this.#cluster = clusterOfToken(resumeToken);
    const why = hasLostState ? FORGOTTEN : GONE;
    for (const { instance } of gone.values()) this.#remove(instance.id, why);
    this.revision = revision;
    this.rejection = undefined;
    this.#notifyListeners();
  }

  apply(revision: number, changes: readonly Change__Output[]): void {
    for (const { kind, instance, reason } of changes) {
      if (instance === null) continue;
      if (kind === 'PUT') this.#put(instance, reason);
      else if (kind === 'REMOVE') this.#remove(instance.instance_id, reason);
    }
    this.revision = revision;
    this.#notifyListeners();
  }

  /** Whether the registry has sent a snapshot or rejected the watch. */
  get hasResponse(): boolean {
    return this.revision >= 0 || this.rejection !== undefined;
  }

  /** Uses instances from the cache file until the registry responds, unless it already has. */
  restore(instances: readonly Instance[], confirmedMs: number): void {
    if (this.hasResponse) return;
    for (const instance of instances) {
      this.#records.set(instance.id, { instance, exclusion: undefined });
      this.#changedIds.add(instance.id);
    }
    this.watchStatus = { live: false, lastMessageMs: confirmedMs };
    this.#notifyListeners();
  }

  reject(rejection: ClientError): void {
    this.rejection = rejection;
    if (this.revision < 0) {
      // This client was never allowed to read what the cache file has supplied.
      this.#clear();
      this.watchStatus = undefined;
    }
    this.#notifyListeners();
  }

  /** Drops an instance on probation after a failed request. */
  reportFailure({ id, probation }: Instance): void {
    if (!probation || !this.#probations.delete(id)) return;
    this.#changedIds.add(id);
    this.#notifyListeners();
  }

  #clear(): void {
    for (const id of this.#records.keys()) this.#changedIds.add(id);
    this.#records.clear();
  }

  #put(record: Instance__Output, reason: string): void {
    const before = this.#records.get(record.instance_id);
    const isUnchanged = before !== undefined && isSameRecord(before.instance, record);
    const instance = isUnchanged ? before.instance : instanceFrom(record);
    const { id } = instance;
    const missedHeartbeats = reason === 'silent';
    const exclusion =
      isUnchanged && reason === NO_REASON
        ? before.exclusion
        : exclusionText(record, { missedHeartbeats });
    const isLastResort = record.condition === 'last_resort';
    this.#records.set(id, { instance, exclusion, ...(isLastResort && { isLastResort }) });
    const hasFailed = !isLastResort && categoryOf(record) === 'failing';
    const condition = conditionOf(record);
    if (condition === 'draining' || condition === 'crashed')
      this.#depart(before, condition === 'crashed');
    if (!isUnchanged && hasFailed && !missedHeartbeats && record.checks.length > 0)
      void this.#loadCheckOutput(instance, record);
    this.#probations.delete(id);
    this.#changedIds.add(id);
  }

  /** Fetches the check output, which the watch does not carry. */
  async #loadCheckOutput(instance: Instance, record: Instance__Output): Promise<void> {
    if (this.#lookups >= MAX_CHECK_LOOKUPS) return;
    this.#lookups++;
    try {
      const checkResults = await this.#fetchChecks(this, instance.id);
      if (this.#records.get(instance.id)?.instance !== instance) return;
      this.#records.set(instance.id, {
        instance,
        exclusion: exclusionText(record, { checkResults }),
      });
    } catch (error) {
      // Best effort: the output only adds detail to a message.
      if (!(error instanceof ClientError)) throw error;
    } finally {
      this.#lookups--;
    }
  }

  #remove(id: string, reason: string): void {
    const before = this.#records.get(id);
    this.#records.delete(id);
    this.#probations.delete(id);
    this.#changedIds.add(id);
    if (reason === FORGOTTEN) {
      if (before?.instance.status === 'healthy') this.#startProbation(before.instance);
    } else if (!FAILURE_REASONS.has(reason)) this.#depart(before, hasCrashCode(reason));
  }

  #depart(before: CachedRecord | undefined, hasCrashed: boolean): void {
    if (before?.instance.status === 'healthy' && (hasCrashed || before.isLastResort !== true))
      this.departed.push({ instance: before.instance, hasCrashed });
  }

  #startProbation(instance: Instance): void {
    const untilMs = this.#runtime.now() + PROBATION_MS;
    this.#probations.set(instance.id, { instance: { ...instance, probation: true }, untilMs });
    if (!this.#isExpiring) void this.#expireProbations();
  }

  /** Expires probations, with one timer for all. */
  async #expireProbations(): Promise<void> {
    this.#isExpiring = true;
    while (this.#probations.size > 0 && this.#offlineAtMs === undefined && !this.closed.aborted) {
      const [next] = this.#probations.values();
      const nowMs = this.#runtime.now();
      // Insertion order is expiry order.
      await this.#runtime.sleep(Math.max(1, (next?.untilMs ?? nowMs) - nowMs), this.closed);
      if (this.#offlineAtMs !== undefined) break;
      for (const [id, { untilMs }] of this.#probations) {
        if (untilMs > this.#runtime.now()) continue;
        this.#probations.delete(id);
        this.#changedIds.add(id);
      }
      if (this.#changedIds.size > 0) this.#notifyListeners();
    }
    this.#isExpiring = false;
  }

  #notifyListeners(): void {
    const changedIds = this.#changedIds;
    this.#changedIds = new Set();
    for (const listener of this.#listeners) listener(changedIds);
    this.departed = [];
  }
}

/**
 * Compares more than the revision, because revisions may repeat in a cluster that was restored from
 * a backup.
 */
const isSameRecord = (known: Instance, record: Instance__Output): boolean =>
  known.revision === record.revision &&
  known.generation === record.generation &&
  known.registeredAtMs === Number(record.registered_at_ms) &&
  known.host === record.host &&
  known.port === record.port;

/** Describes why an instance receives no traffic. Returns undefined if it does receive traffic. */
function exclusionText(
  record: Instance__Output,
  details: {
    readonly missedHeartbeats?: boolean;
    readonly checkResults?: readonly CheckResult__Output[];
  },
): string | undefined {
  // A missing port depends on the view's filter.
  if (record.status === 'HEALTHY') return undefined;
  const failures = (details.checkResults ?? []).filter((one) => one.status === 'UNHEALTHY');
  let condition = conditionOf(record);
  // A record that was stored below level 15 states no condition.
  if (!record.condition) {
    if (condition === 'starting' && record.lifecycle === 'SERVING' && record.registered_weight > 0)
      return 'starting or at 0% of the split';
    if (condition === 'failing' && details.missedHeartbeats) condition = 'missed_heartbeats';
    if (failures.some(({ name }) => name === AGENT_MAINTENANCE)) condition = 'maintenance';
  }
  const checks = record.checks.map(({ name, http }) => ({
    label: http == null ? name : http.path,
    failure: failures.find((one) => one.name === name)?.output,
  }));
  // The registry adds checks of its own, such as that of a container's address.
  const added = failures
    .filter((one) => !record.checks.some(({ name }) => name === one.name))
    .map(({ name, output }) => ({ label: name, failure: output }));
  return noTrafficReason(condition, [...added, ...checks]);
}
