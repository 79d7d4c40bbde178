// The load balancer of one service: applies the traffic split, the zone preference, the policy and
// the circuit breakers.
import { breakerReason, type Exclusion } from '../adapters/exclusions.ts';
import type { Instance } from '../discovery/instance.ts';
import type { ListListener, ServiceView } from '../discovery/service-view.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import { endpointFor } from './affinity.ts';
import { EndpointGroups } from './endpoint-groups.ts';
import { Endpoint, keyOf } from './endpoint.ts';
import { type Failure, Picked } from './picked.ts';
import {
  createPolicy,
  evenPositions,
  type PickContext,
  type Policy,
  type PolicyName,
} from './policies.ts';
import { type Subset, subsetAt, subsetsOf } from './subsets.ts';
import type { WeightTable } from './weight-table.ts';

export interface PickerParts {
  readonly view: ServiceView;
  readonly runtime: ClientRuntime;
  readonly policy: PolicyName;
  /** The client's zone; undefined for no zone preference. */
  readonly zone: string | undefined;
}

/** Policies are stateful, so each subset has its own, for local-zone and for remote instances. */
interface BalancedSubset extends Subset {
  readonly localPolicy: Policy;
  readonly remotePolicy: Policy;
}

/** How many times the policy may fail to find a usable endpoint before a linear scan is used. */
const MAX_DRAWS = 4;

/** Chooses an instance for each request by policy, zone and circuit breaker state. */
export class Picker {
  readonly #parts: PickerParts;
  readonly #nextPosition = evenPositions();
  readonly #random = (): number => this.#parts.runtime.random();
  /** By instance id. */
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #groups: EndpointGroups;
  /** For each endpoint whose drain this client delays, the function that ends the delay. */
  readonly #drainHolds = new Map<Endpoint, () => void>();
  /** The listed endpoints whose breaker has opened. It may have closed since. */
  readonly #opened = new Set<Endpoint>();
  #subsets: readonly BalancedSubset[] = [];
  /** `#subsets` is rebuilt by the next pick, so that it is rebuilt once for a burst of changes. */
  #isOutdated = false;
  /** The credits within a subset must sum to zero, so they are reset if it may have lost one. */
  #mustResetCredits = false;
  #allOfSubsets: readonly Endpoint[] | undefined;

  constructor(parts: PickerParts) {
    this.#parts = parts;
    this.#groups = new EndpointGroups(parts.zone !== undefined);
    this.#applyChanges(parts.view.instances.map(({ id }) => id));
    parts.view.subscribe((changedIds) => this.#applyChanges(changedIds));
  }

  /**
   * Picks an instance whose `keyOf` is not in `tried`; undefined if there is none. With an
   * affinity `key`, consistent hashing replaces the policy and the zone preference.
   */
  pick(tried?: ReadonlySet<string>, key?: string): Picked | undefined {
    const { runtime } = this.#parts;
    const nowMs = runtime.now();
    const endpoint = this.#choose(nowMs, tried, key);
    return endpoint === undefined ? undefined : new Picked(endpoint, this.#listener, nowMs);
  }

  /** Whether an instance whose `keyOf` is not in `tried` has a breaker that allows a request. */
  hasUsable(tried: ReadonlySet<string>): boolean {
    const nowMs = this.#parts.runtime.now();
    return this.#all.some((one) => one.breaker.allowsRequest(nowMs) && !tried.has(one.key));
  }

  /** For a follow-up request: the same instance as `picked` while it is listed, else another. */
  pickAgain({ instance }: Picked): Picked | undefined {
    const endpoint = this.#endpoints.get(instance.id);
    if (endpoint?.key !== keyOf(instance)) return this.pick();
    return new Picked(endpoint, this.#listener, this.#parts.runtime.now());
  }

  get instances(): readonly Instance[] {
    return this.#parts.view.instances;
  }

  /** The length of `instances`. */
  get size(): number {
    return this.#endpoints.size;
  }

  instanceWith(id: string): Instance | undefined {
    return this.#parts.view.instanceWith(id);
  }

  /** Calls `listener` for each change of the list, after this picker has applied it. */
  subscribe(listener: ListListener): () => void {
    return this.#parts.view.subscribe(listener);
  }

  /** Notes on open circuit breakers, which explain() appends to its summary. */
  get remarks(): readonly string[] {
    const open = this.#openBreakers;
    return open === 0 ? [] : [`${open} open ${open === 1 ? 'breaker' : 'breakers'} in this client`];
  }

  /** The instances that are excluded from load balancing because their circuit breaker is open. */
  get leftOut(): readonly Exclusion[] {
    const nowMs = this.#parts.runtime.now();
    return [...this.#endpoints.values()]
      .filter(({ breaker }) => breaker.isOpen)
      .map(({ instance, breaker }) => ({
        instance,
        why: breakerReason(breaker.cooldownLeftMs(nowMs)),
      }));
  }

  readonly #listener = {
    now: (): number => this.#parts.runtime.now(),
    reached: (pickedAtMs: number): void => this.#parts.view.restart.reached(pickedAtMs),
    useChanged: (endpoint: Endpoint): void => {
      if (endpoint.inFlight > 0 || this.#drainHolds.has(endpoint)) this.#updateHold(endpoint);
    },
    failed: (endpoint: Endpoint, { connectError, wasProbe }: Failure): void => {
      const refused = connectError !== undefined;
      const nowMs = this.#parts.runtime.now();
      endpoint.recordFailure(nowMs);
      if (endpoint.instance.probation) this.#parts.view.reportFailure(endpoint.instance);
      const { breaker } = endpoint;
      const { ejectionFailures, ejectionMs } = this.#parts.view.callPolicy;
      const isOverThreshold = breaker.recordFailure(nowMs, ejectionFailures);
      // A refused connection always opens the breaker. Other failures eject at most half of the
      // instances, since a shared dependency may be at fault.
      const opens = breaker.isOpen ? wasProbe : refused || (isOverThreshold && this.#canEject);
      if (opens) breaker.open(nowMs, ejectionMs);
      if (opens && this.#endpoints.get(endpoint.instance.id) === endpoint)
        this.#opened.add(endpoint);
      if (connectError === 'ECONNREFUSED' && !endpoint.hasRefused && this.#wasLastUsable(endpoint))
        this.#parts.view.bridge(endpoint.instance);
      if (refused) endpoint.hasRefused = true;
    },
  };

  #wasLastUsable(endpoint: Endpoint): boolean {
    const { size } = this.#endpoints;
    // The first test spares each failure in a large outage a count of the open breakers.
    return (
      this.#opened.size === size && this.#openBreakers === size && this.#all.includes(endpoint)
    );
  }

  get #canEject(): boolean {
    return this.#openBreakers + 1 <= this.#endpoints.size / 2;
  }

  get #openBreakers(): number {
    for (const one of this.#opened) if (!one.breaker.isOpen) this.#opened.delete(one);
    return this.#opened.size;
  }

  #choose(
    nowMs: number,
    tried: ReadonlySet<string> | undefined,
    key: string | undefined,
  ): Endpoint | undefined {
    const random = this.#random;
    const isUntried = (one: Endpoint): boolean => tried === undefined || !tried.has(one.key);
    const isUsable = (one: Endpoint): boolean => one.breaker.allowsRequest(nowMs) && isUntried(one);
    if (key !== undefined) {
      return endpointFor(key, this.#all, isUsable) ?? endpointFor(key, this.#all, isUntried);
    }
    const passesSlowStart = (one: Endpoint): boolean => {
      const factor = one.slowStartFactor(nowMs);
      return factor === 1 || random() < factor;
    };
    const context = { nowMs, random, mayUse: isUsable, passesSlowStart };
    return this.#chooseUsable(context) ?? scan(this.#all, random, isUntried);
  }

  /**
   * Chooses a subset by weight, and then an endpoint in it. If a subset has no usable endpoint,
   * its share goes to the other subsets.
   */
  #chooseUsable(context: PickContext): Endpoint | undefined {
    const { random } = context;
    let subsets = this.#currentSubsets();
    let position = subsets.length > 1 ? this.#nextPosition(random) : 0;
    for (;;) {
      const subset = subsetAt(subsets, position);
      if (subset === undefined) return undefined;
      const endpoint = chooseIn(subset, context);
      if (endpoint !== undefined || subsets.length === 1) return endpoint;
      subsets = subsets.filter((other) => other !== subset);
      position = random();
    }
  }

  /**
   * Keeps the drain of an instance pending while this client still uses it: a removed instance with
   * requests in flight, or an instance on `probation`.
   */
  #updateHold(endpoint: Endpoint): void {
    const { instance, inFlight, idle } = endpoint;
    const isListed = this.#endpoints.get(instance.id) === endpoint;
    const release = this.#drainHolds.get(endpoint);
    if (isListed ? instance.probation : inFlight > idle) {
      if (release === undefined) this.#drainHolds.set(endpoint, this.#parts.view.hold(instance.id));
    } else if (this.#drainHolds.delete(endpoint)) release?.();
  }

  /** An instance keeps its state while it keeps its address. */
  #applyChanges(changedIds: readonly string[]): void {
    const { runtime, view } = this.#parts;
    const addedAtMs = this.#endpoints.size === 0 ? Number.NEGATIVE_INFINITY : runtime.now();
    for (const id of changedIds) {
      const instance = view.instanceWith(id);
      const known = this.#endpoints.get(id);
      if (instance !== undefined && known?.key === keyOf(instance)) {
        this.#updateEndpoint(known, instance);
        continue;
      }
      const added = instance && new Endpoint(instance, addedAtMs);
      if (added === undefined) this.#endpoints.delete(id);
      else this.#endpoints.set(id, added);
      this.#isOutdated = true;
      if (known !== undefined) {
        this.#groups.delete(known);
        this.#opened.delete(known);
        this.#mustResetCredits ||= known.credit !== 0;
        this.#updateHold(known);
      }
      if (added !== undefined) this.#groups.add(added);
      if (added?.instance.probation) this.#updateHold(added);
    }
  }

  #updateEndpoint(endpoint: Endpoint, after: Instance): void {
    const before = endpoint.instance;
    const isMoved = this.#groups.keyOf(before) !== this.#groups.keyOf(after);
    if (isMoved) this.#groups.delete(endpoint);
    endpoint.update(after);
    if (isMoved) this.#groups.add(endpoint);
    this.#updateHold(endpoint);
    const isSplit = before.registeredWeight > 0 || after.registeredWeight > 0;
    const mayHaveChangedSubset =
      isSplit &&
      (before.weight !== after.weight ||
        before.version !== after.version ||
        before.subset !== after.subset);
    this.#mustResetCredits ||= mayHaveChangedSubset;
    this.#isOutdated ||= isMoved || mayHaveChangedSubset;
  }

  #currentSubsets(): readonly BalancedSubset[] {
    if (!this.#isOutdated) return this.#subsets;
    const { zone, policy } = this.#parts;
    if (this.#mustResetCredits) for (const one of this.#endpoints.values()) one.credit = 0;
    this.#subsets = subsetsOf(this.#groups.all, zone).map((subset, at) =>
      Object.assign(subset, {
        localPolicy: this.#subsets[at]?.localPolicy ?? createPolicy(policy),
        remotePolicy: this.#subsets[at]?.remotePolicy ?? createPolicy(policy),
      }),
    );
    this.#isOutdated = false;
    this.#mustResetCredits = false;
    this.#allOfSubsets = undefined;
    return this.#subsets;
  }

  get #all(): readonly Endpoint[] {
    const subsets = this.#currentSubsets();
    return (this.#allOfSubsets ??= subsets.flatMap(({ all }) => all.endpoints));
  }
}

function chooseIn(subset: BalancedSubset, context: PickContext): Endpoint | undefined {
  const { local, localShare, remote, all, localPolicy, remotePolicy } = subset;
  const isLocal = localShare === 1 || context.random() < localShare;
  const drawn = isLocal ? draw(localPolicy, local, context) : draw(remotePolicy, remote, context);
  return drawn ?? scan(all.endpoints, context.random, context.mayUse);
}

function draw(policy: Policy, table: WeightTable, context: PickContext): Endpoint | undefined {
  for (let draws = 0; draws < MAX_DRAWS; draws += 1) {
    const endpoint = policy(table, context);
    if (endpoint !== undefined) return endpoint;
  }
  return undefined;
}

function scan(
  endpoints: readonly Endpoint[],
  random: () => number,
  mayUse: (endpoint: Endpoint) => boolean,
): Endpoint | undefined {
  const size = endpoints.length;
  const start = Math.floor(random() * size);
  for (let step = 0; step < size; step += 1) {
    const endpoint = endpoints[(start + step) % size];
    if (endpoint !== undefined && mayUse(endpoint)) return endpoint;
  }
  return undefined;
}
