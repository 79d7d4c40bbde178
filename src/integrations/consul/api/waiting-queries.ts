// Blocked queries. Identical queries form a group with one subscription, so an idle query costs
// only its timer. Woken queries are resumed in time slices.
import type { ServerResponse } from 'node:http';
import type { SlicedTask } from '../../../shared/scheduling/time-slicing.ts';
import type { ServiceScope, Subscription } from '../../../core/ports/watch-hub.ts';
import type { Change } from '../../../core/registry/index.ts';
import { ownerOf } from '../../../api/auth/principal.ts';
import { scopesOf, StreamUser } from '../../../api/auth/watch-user.ts';
import type { CallContext, Caller } from '../../../api/auth/caller.ts';

export interface Waiter<Shared> {
  readonly response: ServerResponse;
  readonly caller: Caller;
  /** Called instead of `resume` if the query's slot goes to another client. Must not throw. */
  fail(error: Error): void;
  /** Whether the client's permissions have changed. Called after any change to the grants. */
  isOutdated(): boolean;
  /**
   * Called once, unless the client disconnects first. Must not throw. Waiters that are woken
   * together receive the same `batch`, in which they can share their result.
   */
  resume(batch: Batch<Shared>): void;
}

export interface WakeScope extends ServiceScope {
  isAffectedBy(change: Change): boolean;
}

export interface Batch<Shared> {
  shared?: Shared;
}

interface Group<Shared> {
  readonly key: string;
  readonly subscription: Subscription | undefined;
  readonly members: Set<Waiting<Shared>>;
}

interface Waiting<Shared> {
  readonly waiter: Waiter<Shared>;
  readonly group: Group<Shared>;
  readonly cancelTimer: () => void;
  readonly release: () => void;
}

/** The longest wait on a node that is not current, where no change may ever arrive. */
const STALE_WAIT_MS = 3000;

export class WaitingQueries<Shared> {
  readonly #context: CallContext;
  readonly #groups = new Map<string, Group<Shared>>();
  readonly #all = new Set<Waiting<Shared>>();
  /** Queued work, oldest first. Each `next` handles one query. */
  readonly #queue = new Set<Iterator<unknown>>();
  readonly #unsubscribe: () => void;
  readonly #stopWaking: () => void;
  #recheck: Iterator<void> | undefined;
  #isClosed = false;

  constructor(context: CallContext) {
    this.#context = context;
    this.#unsubscribe = context.node.onGrantsChange(() => {
      if (this.#all.size === 0) return;
      if (this.#recheck !== undefined) this.#queue.delete(this.#recheck);
      this.#recheck = this.#resumeEach(this.#all, ({ waiter }) => waiter.isOutdated());
      this.enqueue(this.#recheck);
    });
    // A load balancer can send only a client's next request to another node.
    this.#stopWaking = context.node.onHealthChange(() => {
      if (!context.node.isCurrent) this.#wakeAll();
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Blocks a query until something in `scope` changes or `waitMs` has passed. Without a scope, only
   * the time counts. `key` identifies the query and the scope. Returns a function that wakes the
   * query early. Throws resourceExhausted at the watch limit.
   */
  add(
    key: string,
    scope: WakeScope | undefined,
    waitMs: number,
    waiter: Waiter<Shared>,
  ): () => void {
    const { node, clock } = this.#context;
    const evict = (error: Error): void => {
      if (this.#remove(waiting)) waiter.fail(error);
    };
    const owner = ownerOf(this.#context, waiter.caller);
    const user =
      scope &&
      new StreamUser(this.#context, waiter.caller, {
        api: 'consul',
        owner,
        scopes: () => scopesOf(scope),
      });
    const release = node.watches.reserve(owner, evict, user);
    const group = this.#groups.get(key) ?? this.#createGroup(key, scope);
    const wake = (): void => this.enqueue(this.#resumeEach([waiting]));
    const limitMs = node.isCurrent ? waitMs : Math.min(waitMs, STALE_WAIT_MS);
    const waiting: Waiting<Shared> = {
      waiter,
      group,
      release,
      cancelTimer: clock.after(limitMs, wake),
    };
    group.members.add(waiting);
    this.#all.add(waiting);
    if (waiter.response.destroyed) this.#remove(waiting);
    else waiter.response.on('close', () => this.#remove(waiting));
    return wake;
  }

  /** Runs `work` in a later time slice, in turn with the queries that are being resumed. */
  defer(work: () => void): void {
    this.enqueue({ next: () => ({ done: true, value: work() }) });
  }

  /** Wakes every query, for shutdown. */
  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#stopWaking();
    this.#wakeAll();
  }

  #wakeAll(): void {
    for (const group of this.#groups.values()) this.#wake(group);
  }

  #createGroup(key: string, scope: WakeScope | undefined): Group<Shared> {
    const wake = (): void => this.#wake(group);
    const subscription =
      scope &&
      this.#context.node.watches.subscribe(scope, {
        changed: (_, change) => scope.isAffectedBy(change) && wake(),
        reset: wake,
      });
    const group = { key, subscription, members: new Set<Waiting<Shared>>() };
    this.#groups.set(key, group);
    return group;
  }

  #wake(group: Group<Shared>): void {
    this.#closeGroup(group);
    this.enqueue(this.#resumeEach(group.members, undefined, {}));
  }

  #closeGroup(group: Group<Shared>): void {
    group.subscription?.close();
    if (this.#groups.get(group.key) === group) this.#groups.delete(group.key);
  }

  /** Returns false if the query was no longer waiting. */
  #remove(waiting: Waiting<Shared>): boolean {
    if (!this.#all.delete(waiting)) return false;
    const { group } = waiting;
    waiting.cancelTimer();
    waiting.release();
    group.members.delete(waiting);
    if (group.members.size === 0) this.#closeGroup(group);
    return true;
  }

  *#resumeEach(
    queries: Iterable<Waiting<Shared>>,
    isDue: (waiting: Waiting<Shared>) => boolean = () => true,
    batch?: Batch<Shared>,
  ): Generator<void> {
    for (const waiting of queries) {
      if (isDue(waiting) && this.#remove(waiting)) waiting.waiter.resume(batch ?? {});
      yield;
    }
  }

  /** Runs `work` in time slices, after the work that is already queued. It must not throw. */
  enqueue(work: Iterator<unknown>): void {
    this.#queue.add(work);
    this.#context.node.slicer.schedule(this.#run);
  }

  readonly #run: SlicedTask = (shouldYield) => {
    for (const work of this.#queue) {
      while (work.next().done !== true) if (shouldYield()) return true;
      this.#queue.delete(work);
      if (shouldYield()) break;
    }
    return this.#queue.size > 0;
  };
}
