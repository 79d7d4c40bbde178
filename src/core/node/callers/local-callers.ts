// Reads one page of this node's callers from its open streams and its recorded lookups.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { ALL_IN_USE } from '../../../shared/model/protocol/instances-in-use.ts';
import {
  type CallerRow,
  type CallersPage,
  type CallersQuery,
  type KeyedClient,
  rowKey,
} from '../../ports/callers.ts';
import type { WatchUser } from '../../ports/watch-hub.ts';
import {
  canSee,
  mayLookUp,
  type RuleScope,
  type View,
  viewOfScopes,
} from '../../registry/index.ts';
import type { Environment } from '../runtime/environment.ts';
import type { StateHolder, StateHolders } from '../watches/holders.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';
import { ENTRIES_PER_STEP, type LookupTable } from './lookup-table.ts';
import { MAX_IN_USE_SHOWN, RowPage } from './row-page.ts';
import { stepsUntil } from './steps-until.ts';

export interface CallerSources extends Pick<Environment, 'clock' | 'registry'> {
  readonly hub: NodeWatchHub;
  readonly holders: StateHolders;
  readonly lookups: LookupTable;
}

type Usage = Pick<CallerRow, 'streams' | 'drainsWait' | 'behindMs' | 'inUse' | 'idleMs'>;

/** Leaves time to respond if the index by machine is not built yet. The next search continues it. */
const GUESS_TIMEOUT_MS = 1000;

export class LocalCallers {
  readonly #node: CallerSources;
  readonly #query: CallersQuery;
  readonly #operable: View | undefined;
  readonly #readable: View | undefined;
  readonly #page: RowPage;
  /** The rows that wait for a guess, with their keys. */
  readonly #unnamed: (readonly [string, CallerRow])[] = [];
  readonly #unnamedAddresses = new Set<string>();
  readonly #nowMs: number;
  #visited = 0;

  constructor(node: CallerSources, query: CallersQuery) {
    this.#node = node;
    this.#query = query;
    this.#operable = viewOfScopes(query.mayOperate);
    this.#readable = viewOfScopes(query.mayRead);
    this.#page = new RowPage(query);
    this.#nowMs = node.clock.now();
  }

  *read(): Steps<CallersPage> {
    const { hub, lookups } = this.#node;
    for (const [user, watcher] of hub.watchUsers()) yield* this.#addStream(user, watcher);
    for (const entry of lookups.all()) {
      if (++this.#visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
      const target = this.#targetOf(entry);
      if (target === undefined) continue;
      const { client, seenMs } = entry;
      // The lookup of one service was authorized when it was recorded.
      const isWildcard = entry.namespace === '*' || entry.service === '*';
      if (isWildcard && !this.#canRead(client, entry, target)) continue;
      const [drainsWait, idleMs] = [client.api === 'dns', this.#ageOf(seenMs)];
      this.#add(entry, client, { streams: 0, drainsWait, behindMs: 0, inUse: [], idleMs });
    }
    yield* this.#addUnnamed();
    const evicted = lookups.hasEvicted(this.#query);
    return { rows: this.#page.rows(), observedMs: lookups.observedMs, evicted };
  }

  *#addStream(user: WatchUser, watcher: StateHolder | undefined): Steps<void> {
    // An xDS stream may have several names for one service.
    const counted = new Set<string>();
    let client: KeyedClient | undefined;
    for (const scope of user.scopes()) {
      if (++this.#visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
      const target = this.#targetOf(scope);
      if (target === undefined) continue;
      client ??= user.client();
      if (!this.#canRead(client, scope, target)) continue;
      const isTracked = watcher !== undefined && this.#node.holders.isTracked(watcher);
      const shown = scope.isWildcard === true ? { namespace: '*', service: '*' } : scope;
      const before = counted.size;
      this.#add(shown, client, {
        streams: counted.add(rowKey(shown, '')).size - before,
        drainsWait: isTracked || client.api === 'xds',
        behindMs: this.#ageOf((isTracked ? watcher : scope).behindSinceMs),
        inUse: isTracked ? this.#inUse(watcher, target) : [],
        idleMs: 0,
      });
    }
  }

  /** What the scope and the query have in common, if the requester may operate all of that. */
  #targetOf(scope: RuleScope): RuleScope | undefined {
    const namespace = narrower(scope.namespace, this.#query.namespace);
    const service = narrower(scope.service, this.#query.service);
    if (namespace === undefined || service === undefined) return undefined;
    return canSee(this.#operable, namespace, service) ? { namespace, service } : undefined;
  }

  #canRead({ principal }: KeyedClient, scope: RuleScope, target: RuleScope): boolean {
    const { grants } = this.#node.registry;
    if (!grants.enabled) return true;
    const grant = grants.byName(principal);
    // What a revoked grant could read is unknown, so it may have been any part of the scope.
    if (grant === undefined) return canSee(this.#readable, scope.namespace, scope.service);
    return mayLookUp(grant.view, target);
  }

  /** A watch of several services must not reveal the instances of the others. */
  #inUse({ inUse, selector }: StateHolder, { namespace, service }: RuleScope): readonly string[] {
    const isWithinTarget =
      selector.namespace === namespace && (service === '*' || selector.services.length === 1);
    const belongs = (id: string): boolean =>
      id === ALL_IN_USE || this.#node.registry.get(namespace, id)?.serviceName === service;
    return [...(inUse ?? [])]
      .filter((id) => isWithinTarget || belongs(id))
      .slice(0, MAX_IN_USE_SHOWN);
  }

  #add({ namespace, service }: RuleScope, client: KeyedClient, usage: Usage): void {
    const { name, principal, address, api, software } = client;
    const key = rowKey({ namespace, service }, client.key);
    if (!this.#page.accepts(key)) return;
    const row = {
      namespace,
      service,
      name,
      principal,
      address,
      api,
      software,
      guess: '',
      ...usage,
    };
    if (name === '' && software === '') {
      this.#unnamed.push([key, row]);
      this.#unnamedAddresses.add(address);
    } else this.#addIfWanted(key, row);
  }

  *#addUnnamed(): Steps<void> {
    const { registry, clock } = this.#node;
    // A filter by caller would omit rows if their guesses were missing.
    const untilMs = this.#query.caller === '' ? this.#nowMs + GUESS_TIMEOUT_MS : Infinity;
    const search = registry.servicesAt(this.#unnamedAddresses, this.#readable);
    const services = yield* stepsUntil(search, clock, untilMs);
    for (const [key, row] of this.#unnamed) {
      if (++this.#visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
      this.#addIfWanted(key, { ...row, guess: services?.get(row.address)?.service ?? '' });
    }
  }

  #addIfWanted(key: string, row: CallerRow): void {
    const { caller } = this.#query;
    if (caller !== '' && ![row.name, row.guess, row.principal, row.address].includes(caller))
      return;
    if (this.#page.accepts(key)) this.#page.add(key, row);
  }

  #ageOf(sinceMs: number | undefined): number {
    return Math.max(0, Math.round(this.#nowMs - (sinceMs ?? this.#nowMs)));
  }
}

/** Undefined if the names, of which either may be '*', do not overlap. */
function narrower(one: string, other: string): string | undefined {
  if (one === '*') return other;
  return other === '*' || other === one ? one : undefined;
}
