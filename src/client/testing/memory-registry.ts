// An in-memory registry: the cluster's state machine plus leases, watches and drains, on a manual
// clock. It has no log, quorum or disk.
import { NEWEST_LEVEL } from '../../shared/model/levels/command-levels.ts';
import {
  rejectionError,
  type ApplyResult,
  type RevisionChanges,
  type CommandBody,
  createRegistry,
  fingerprintOf,
  type InstanceRecord,
  matches,
  registryDefaults,
} from '../../core/registry/index.ts';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import type { Change__Output } from '../../shared/schema/gen/rollcall/v1/Change.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { WatchOptions } from '../core/watch/watch.ts';
import { MemoryJournal } from './memory-history.ts';
import { toClientError, toProto, toSelector } from './record-conversion.ts';
import type { ManualClock } from './manual-clock.ts';

type CheckState = NonNullable<InstanceRecord['health']>['checks'][number];

interface Watcher {
  readonly acknowledges: boolean;
  /** The highest acknowledged revision. */
  acknowledged: number;
  readonly inUse: WatchOptions['inUse'];
}

const POLL_INTERVAL_MS = 500;
const PROGRESS_MS = 5000;
export const NO_LIMIT = { count: 1_000_000, bytes: Number.POSITIVE_INFINITY };

export class MemoryRegistry {
  readonly clock: ManualClock;
  readonly registry = createRegistry(registryDefaults);
  readonly journal = new MemoryJournal();
  readonly #groups: RevisionChanges[] = [];
  readonly #watchers = new Set<Watcher>();
  /** The time of each instance's last heartbeat, and of each check's last report. */
  readonly #heartbeatMs = new Map<string, number>();
  readonly #waiting = new Set<() => void>();
  #isDown = false;

  constructor(clock: ManualClock) {
    this.clock = clock;
    this.registry.raiseLevel(NEWEST_LEVEL);
    void this.#expiryLoop();
  }

  get isDown(): boolean {
    return this.#isDown;
  }

  /** After an outage, every instance gets a full TTL, as under a new leader. */
  set isDown(isDown: boolean) {
    this.#isDown = isDown;
    if (!isDown) {
      for (const key of this.#heartbeatMs.keys()) this.#heartbeatMs.set(key, this.clock.now());
    }
    this.#notify();
  }

  /** Applies a command to the state machine. Use `expectResult` to throw on a rejection. */
  write(body: CommandBody, requestId = '', actor = ''): ApplyResult {
    const unixTimeMs = this.clock.unixNow();
    const header = { registryTimeMs: this.clock.now(), unixTimeMs, actor, from: '', requestId };
    const { result, group } = this.registry.apply({
      header: { ...header, limits: registryDefaults },
      fingerprint: fingerprintOf(body),
      body,
    });
    if (group !== undefined) {
      this.#groups.push(group);
      this.journal.write(header, group);
    }
    this.#notify();
    return result;
  }

  /** The changes after a revision, oldest first. */
  changesAfter(at: number): readonly RevisionChanges[] {
    return this.#groups.filter((group) => group.revision > at);
  }

  /** After a registration: passes the active checks, and starts the TTL of the reported ones. */
  startChecks(namespace: string, instanceId: string): void {
    const record = this.registry.get(namespace, instanceId);
    this.#recordResults(record, ({ ttlMs }) => ttlMs === undefined, undefined);
    for (const { name } of record?.health?.checks ?? [])
      this.recordReport(namespace, instanceId, name);
  }

  /** Marks all checks of the instance as passing. No real probes run. */
  passChecks(namespace: string, instanceId: string): void {
    this.setCheckResult(namespace, instanceId, undefined);
    this.startChecks(namespace, instanceId);
  }

  /** Fails all checks of the instance with the output `failure`, or passes them if undefined. */
  setCheckResult(namespace: string, instanceId: string, failure: string | undefined): void {
    this.#recordResults(this.registry.get(namespace, instanceId), () => true, failure);
  }

  #recordResults(
    record: InstanceRecord | undefined,
    isAffected: (check: CheckState) => boolean,
    failure: string | undefined,
  ): void {
    const checks = record?.health?.checks.filter(isAffected) ?? [];
    if (record === undefined || checks.length === 0) return;
    const { namespace, instanceId, generation } = record;
    const nowMs = this.clock.unixNow();
    const result = {
      status: failure === undefined ? 'healthy' : 'unhealthy',
      output: failure ?? 'ok',
      sinceMs: nowMs,
      checkedAtMs: nowMs,
    } as const;
    const items = checks.map(({ name: check, ttlMs }) => {
      const nodeId = ttlMs === undefined ? 'test' : '';
      return { namespace, instanceId, generation, check, ...result, nodeId };
    });
    this.write({ kind: 'recordChecks', items });
  }

  /** Restarts the TTL of a reported check. */
  recordReport(namespace: string, instanceId: string, check: string): void {
    this.#heartbeatMs.set(`${namespace}/${instanceId}/${check}`, this.clock.now());
  }

  recordHeartbeat(namespace: string, instanceId: string): void {
    this.#heartbeatMs.set(`${namespace}/${instanceId}`, this.clock.now());
  }

  /** The Unix time of the last heartbeat, if any. */
  lastHeartbeat(namespace: string, instanceId: string): number | undefined {
    const heartbeatMs = this.#heartbeatMs.get(`${namespace}/${instanceId}`);
    if (heartbeatMs === undefined) return undefined;
    return this.clock.unixNow() - this.clock.now() + heartbeatMs;
  }

  /**
   * Waits up to `timeoutMs`, and returns the number of watchers that have not acknowledged the
   * revision `changedAt` or still use the instance.
   */
  async awaitDrain(instanceId: string, changedAt: number, timeoutMs: number): Promise<number> {
    const untilMs = this.clock.now() + timeoutMs;
    const delaysDrain = ({ acknowledges, acknowledged, inUse }: Watcher): boolean =>
      acknowledges && (acknowledged < changedAt || inUse?.ids().includes(instanceId) === true);
    const pending = (): number => [...this.#watchers].filter(delaysDrain).length;
    while (pending() > 0 && this.clock.now() < untilMs) await this.#nextEvent(untilMs);
    return pending();
  }

  /** Yields a snapshot, then each revision that matches the selector. Pauses during an outage. */
  async *watch(options: WatchOptions): AsyncGenerator<WatchResponse__Output, void, undefined> {
    const { signal, resumeToken, acknowledges = false, inUse } = options;
    const selector = toSelector(options.selector);
    const stop = (): void => this.#notify();
    signal.addEventListener('abort', stop);
    const watcher: Watcher = { acknowledges, acknowledged: Number(resumeToken), inUse };
    const unsubscribe = inUse?.onChange(() => this.#notify());
    this.#watchers.add(watcher);
    let isSynced = resumeToken !== '';
    let progressAtMs = this.clock.now() + PROGRESS_MS;
    try {
      while (!signal.aborted) {
        const at = this.registry.revision;
        if (this.#isDown) {
          const cause = { message: 'the registry is unavailable', isCertificateError: false };
          options.onReconnect?.(cause, 'test', true);
          await this.#nextEvent(this.clock.now() + PROGRESS_MS);
          continue;
        }
        if (!isSynced) {
          const { records } = this.registry.list(selector, undefined, NO_LIMIT);
          yield message(
            at,
            records.map((record) => put(record, '', '')),
            true,
          );
          isSynced = true;
          this.#acknowledge(watcher, at);
        } else {
          for (const group of this.#groups.filter((one) => one.revision > watcher.acknowledged)) {
            const changes = visibleChanges((record) => matches(selector, record), group);
            if (changes.length > 0) yield message(group.revision, changes, false);
            this.#acknowledge(watcher, group.revision);
          }
          if (this.clock.now() >= progressAtMs) {
            progressAtMs = this.clock.now() + PROGRESS_MS;
            yield message(at, [], false);
          }
        }
        if (this.registry.revision === at && !this.#isDown) await this.#nextEvent(progressAtMs);
      }
    } finally {
      signal.removeEventListener('abort', stop);
      unsubscribe?.();
      this.#watchers.delete(watcher);
      this.#notify();
    }
  }

  /** Records the acknowledgement, and wakes any drain that waits for it. */
  #acknowledge(watcher: Watcher, at: Revision): void {
    watcher.acknowledged = at;
    this.#notify();
  }

  async #expiryLoop(): Promise<never> {
    for (;;) {
      await this.clock.sleep(POLL_INTERVAL_MS);
      if (this.#isDown) continue;
      const items = [...this.registry.records()].filter((record) => this.#isExpired(record));
      if (items.length > 0) this.write({ kind: 'expire', items });
      for (const record of Array.from(this.registry.records())) {
        this.#recordResults(record, (check) => this.#isOverdue(record, check), 'TTL expired');
      }
    }
  }

  #isOverdue(
    { namespace, instanceId }: InstanceRecord,
    { name, ttlMs = 0, result }: CheckState,
  ): boolean {
    if (ttlMs === 0 || result?.status === 'unhealthy') return false;
    const reportMs =
      this.#heartbeatMs.get(`${namespace}/${instanceId}/${name}`) ?? this.clock.now();
    return this.clock.now() - reportMs > ttlMs;
  }

  #isExpired({ namespace, instanceId, ttlMs }: InstanceRecord): boolean {
    const heartbeatMs = this.#heartbeatMs.get(`${namespace}/${instanceId}`) ?? this.clock.now();
    return ttlMs > 0 && this.clock.now() - heartbeatMs > ttlMs;
  }

  #notify(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const wake of waiting) wake();
  }

  /** Waits for the next event, or until `untilMs`. */
  async #nextEvent(untilMs: number): Promise<void> {
    const finished = new AbortController();
    const notified = new Promise<void>((resolve) => {
      this.#waiting.add(resolve);
    });
    await Promise.race([notified, this.clock.sleep(untilMs - this.clock.now(), finished.signal)]);
    finished.abort();
  }
}

const message = (
  at: Revision,
  changes: Change__Output[],
  reset: boolean,
): WatchResponse__Output => ({
  revision: String(at),
  resume_token: String(at),
  reset,
  more: false,
  changes,
  age_ms: 0,
  membership_index: '0',
  call_policies: [],
  unreadable_services: [],
  exempt_services: [],
});

const put = (record: InstanceRecord, reason: string, actor: string): Change__Output => ({
  kind: 'PUT',
  instance: toProto(record),
  reason,
  actor,
});

/**
 * The changes that a watcher sees. Like a node, tests the filter on each record before and after
 * its change.
 */
function visibleChanges(
  isWanted: (record: InstanceRecord) => boolean,
  group: RevisionChanges,
): Change__Output[] {
  return group.changes.flatMap(({ before, after, reason, actor }): Change__Output[] => {
    if (after !== undefined && isWanted(after)) return [put(after, reason, actor)];
    if (before === undefined || !isWanted(before)) return [];
    const hasMoved = after !== undefined && after.serviceName !== before.serviceName;
    const why = after === undefined ? reason : hasMoved ? 'moved' : 'no_longer_matches';
    return [{ kind: 'REMOVE', instance: toProto(before), reason: why, actor }];
  });
}

/** Returns the result if it has the expected kind; any other is a rejection. */
export function expectResult<Kind extends 'registered' | 'deregistered' | 'statusSet'>(
  result: ApplyResult,
  kind: Kind,
): Extract<ApplyResult, { readonly kind: Kind }> {
  if (result.kind === kind) return result as Extract<ApplyResult, { readonly kind: Kind }>;
  throw toClientError(rejectionError(result));
}

export const generationFrom = (text: string | number | { toString(): string } = 0): Revision =>
  revision(Number(text.toString()));
