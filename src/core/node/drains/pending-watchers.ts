// Counts this node's watchers that may still consider an instance healthy as of a revision. Reports
// the count once the node has applied that revision, and again when the count drops to zero or
// rises from zero. A "holder" (holders.ts) is a watcher or a cache that may still act on an old
// state.
import type { Revision } from '../../../shared/lib/ids.ts';
import type { StateHolder, StateHolders } from '../watches/holders.ts';
import {
  type Drain,
  isBehind,
  mustWaitFor,
  REPORT_TIMEOUT_MS,
  usesInstance,
} from './drain-rule.ts';
import { DrainSubject } from './drain-subject.ts';
import type { InstanceName } from './instance-history.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'clock' | 'registry'> {
  readonly hub: NodeWatchHub;
  readonly holders: StateHolders;
  readonly health: Health;
}

export interface DrainQuery extends InstanceName {
  /** The revision at which the instance was out of rotation. */
  readonly revision: Revision;
  /** How long the requester waits, in milliseconds. 0 cancels the request. */
  readonly reportDurationMs: number;
}

interface PendingQuery extends Drain {
  readonly query: DrainQuery;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly report: (pending: number) => void;
  subject: DrainSubject | undefined;
  /**
   * The watchers that were pending at their last check. They are rechecked from the end of the
   * array.
   */
  pending: StateHolder[];
  /** The last count reported. */
  reported: number | undefined;
}

/**
 * Limit on open drain requests from all nodes together. Further requests get no response, so their
 * drains keep waiting.
 */
const MAX_QUERIES = 50_000;
/** Interval between sweeps for expired requests. */
const POLL_MS = 1000;
/** Approximate number of watchers checked per iteration, about a millisecond of work. */
const MAX_CHECKS = 50_000;

export class PendingWatchers implements Component {
  readonly #node: Context;
  readonly #requests = new Map<string, PendingQuery>();
  #deferred = false;
  #nextPollMs = 0;

  constructor(node: Context) {
    this.#node = node;
    node.holders.listen(this);
  }

  /** `key` identifies the request. If a request is resent, its count is reported again. */
  query(key: string, query: DrainQuery, report: (pending: number) => void): void {
    const before = this.#requests.get(key);
    this.#requests.delete(key);
    if (query.reportDurationMs === 0) return;
    if (before === undefined && this.#requests.size >= MAX_QUERIES) return;
    const nowMs = this.#node.clock.now();
    const { subject, pending = [], sinceMs = nowMs } = before ?? {};
    this.#requests.set(key, {
      query,
      sinceMs,
      untilMs: nowMs + query.reportDurationMs,
      // The requester keeps resending, so this needs no timer.
      isReportOverdue: nowMs - sinceMs >= REPORT_TIMEOUT_MS,
      report,
      subject,
      pending,
      reported: undefined,
    });
    this.changed();
  }

  /** Whether the instance of this request has left all its callers without an instance. */
  isLast(key: string): boolean {
    return this.#requests.get(key)?.subject?.isLastFor() === true;
  }

  /** Schedules one check for all changes of this iteration. */
  changed(): void {
    if (this.#deferred || this.#requests.size === 0) return;
    this.#deferred = true;
    this.#node.clock.defer(() => this.#checkAll());
  }

  /** Whether a drain on this or another node is waiting for this node's watchers. */
  get busy(): boolean {
    return this.#requests.size > 0;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextPollMs) return;
    this.#nextPollMs = nowMs + POLL_MS;
    for (const [key, { untilMs }] of this.#requests)
      if (nowMs >= untilMs) this.#requests.delete(key);
  }

  #checkAll(): void {
    this.#deferred = false;
    let checks = 0;
    for (const request of this.#requests.values()) {
      checks += this.#check(request);
      // Continue in the next iteration of the event loop. The scan then starts from the first
      // request, but a request whose count was already reported costs only one check.
      if (checks > MAX_CHECKS) return this.changed();
    }
  }

  /** Returns the number of watchers checked. */
  #check(request: PendingQuery): number {
    if (request.subject === undefined) {
      request.subject = this.#subjectOf(request.query);
      if (request.subject === undefined) return 0;
      request.pending = [...this.#node.holders.all()];
    }
    const { reported } = request;
    const before = request.pending.length;
    if (reported === undefined) {
      // The first report needs an exact count, so check every holder.
      request.pending = request.pending.filter((holder) => this.#isPending(request, holder));
      this.#report(request);
      return before;
    }
    // Later reports only say when the count reaches zero, so stop at the first holder that is still
    // pending.
    const { pending } = request;
    while (pending.length > 0 && !this.#isPending(request, pending.at(-1))) pending.pop();
    if (pending.length === 0 && reported > 0) this.#report(request);
    return 1 + before - pending.length;
  }

  /**
   * Adds a new watcher to the requests that must wait for it. Only a resumed watcher can hold a
   * state older than the one this node has applied.
   */
  joined(holder: StateHolder): void {
    for (const request of this.#requests.values()) {
      if (!this.#isPending(request, holder)) continue;
      this.#add(request, holder);
    }
  }

  /** Re-adds a watcher that had stopped counting as pending but now uses the instance. */
  onInUseAdded(holder: StateHolder): void {
    for (const request of this.#requests.values()) {
      if (!usesInstance(request, holder)) continue;
      // A watcher that is behind is still listed, unless the drain has stopped waiting for it.
      if (isBehind(request, holder) && !request.isReportOverdue) continue;
      if (this.#isPending(request, holder) && !request.pending.includes(holder))
        this.#add(request, holder);
    }
  }

  #add(request: PendingQuery, holder: StateHolder): void {
    request.pending.push(holder);
    if (request.reported === 0) this.#report(request);
  }

  #report(request: PendingQuery): void {
    request.reported = request.pending.length;
    request.report(request.reported);
  }

  #subjectOf(query: DrainQuery): DrainSubject | undefined {
    const { registry, hub, health } = this.#node;
    const { revision } = query;
    // Nothing is known about watchers during log replay.
    if (!health.serving || registry.revision < revision) return undefined;
    return new DrainSubject(query, revision, hub.recent, registry);
  }

  #isPending(request: PendingQuery, holder: StateHolder | undefined): boolean {
    return holder !== undefined && mustWaitFor(request, holder, this.#node.holders);
  }
}
