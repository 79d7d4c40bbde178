// Selects the node that a client uses: finds one that is current, learns the members' addresses,
// and returns to the client's first choice after a failover (docs/design/watches-and-drains.md).
import { isSameCluster } from '../../../shared/model/access/cluster-digest.ts';
import { STALE_AFTER_MS } from '../../../shared/model/protocol/freshness.ts';
import type { StatusResponse__Output } from '../../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { hasHostName, nodesBehind, tryConnect } from './addresses.ts';
import type { Channels } from './channels.ts';
import type { ClientError } from '../errors/client-error.ts';
import { EndpointList } from './endpoint-list.ts';
import { finishesWithin, processRuntime } from '../process.ts';
import type { ClientRuntime } from '../runtime.ts';
import { firstToPass } from './staggered.ts';

type Status = StatusResponse__Output;

export interface NodeSelectorOptions {
  readonly configured: readonly string[];
  /** See EndpointListOptions. */
  readonly spread: number | undefined;
  /** If true, only an HTTP proxy can resolve and dial addresses, so none are added. */
  readonly usesProxy: boolean;
  readonly runtime: ClientRuntime;
  readonly closed: AbortSignal;
  /** Calls Status on one node. Resolves with undefined on any failure. */
  readonly status: (endpoint: string, as: 'client' | 'anonymous') => Promise<Status | undefined>;
  readonly channels: Pick<Channels, 'isConnected' | 'release'>;
}

/** Allows a TLS handshake with a distant node. */
export const PROBE_TIMEOUT_MS = 2000;
const LOOKUP_WAIT_MS = 1000;
const LIVENESS_PAUSE_MS = 1000;
/** The pause between searches that failed calls start. */
const RECOVERY_PAUSE_MS = 500;
/** With up to 50 % jitter, so that clients return to a restarted node gradually. */
const REVIEW_MS = 60_000;

/** A node without a leader is about to become stale. */
const isCurrent = ({ age_ms: ageMs, current, leader_id: leader }: Status): boolean =>
  leader !== '' && current && ageMs <= STALE_AFTER_MS;

export class NodeSelector {
  readonly #options: NodeSelectorOptions;
  readonly #list: EndpointList;
  readonly #names: readonly string[];
  readonly #listeners = new Set<(endpoint: string) => void>();
  /** The searches in flight, by the endpoint to leave. */
  readonly #searches = new Map<string, Promise<string | undefined>>();
  /** The membership index that each endpoint last reported. */
  readonly #indexes = new Map<string, string>();
  /** The liveness checks in flight, which the calls to one node share. */
  readonly #checks = new Map<string, Promise<boolean>>();
  #cluster = { uuid: '', membershipIndex: 0 };
  #preferred: string | undefined;
  /** The learned address in use. Any other must prove its cluster again before it gets a token. */
  #fallback: string | undefined;
  #firstLookup: Promise<void> | undefined;
  /** The start of the latest recovery that found no current node. */
  #exhaustedAt = -Infinity;
  #isRecovering = false;
  #isFollowing = false;

  constructor(options: NodeSelectorOptions) {
    const { configured, spread, runtime, usesProxy } = options;
    this.#options = options;
    this.#list = new EndpointList({ configured, spread, random: () => runtime.random() });
    this.#names = usesProxy ? [] : configured.filter(hasHostName);
  }

  /** The endpoints that calls may use. */
  get endpoints(): readonly string[] {
    const { trusted } = this.#list;
    return this.#fallback === undefined ? trusted : [...trusted, this.#fallback];
  }

  /** `endpoints`, starting with the one that responded last, so that calls share a connection. */
  get route(): readonly string[] {
    const { endpoints } = this;
    const start = Math.max(0, endpoints.indexOf(this.#preferred ?? ''));
    return [...endpoints.slice(start), ...endpoints.slice(0, start)];
  }

  nameOf(endpoint: string): string {
    return this.#list.nameOf(endpoint);
  }

  /** Await before the first call: clients can spread over a name's nodes only once they are known. */
  get ready(): Promise<void> | undefined {
    if (this.#options.spread === undefined || this.#names.length === 0) return undefined;
    return (this.#firstLookup ??= this.#resolveNames());
  }

  prefer(endpoint: string): void {
    this.#preferred = endpoint;
  }

  /** Looks for other addresses in the background, which the call's next attempts can use. */
  onFailure(endpoint: string, { fate, unreachable, status }: ClientError): void {
    if ((fate === 'final' && status !== 'UNAUTHENTICATED') || status === 'RESOURCE_EXHAUSTED')
      return;
    if (endpoint === this.#fallback && (unreachable || fate === 'unknown'))
      this.#fallback = undefined;
    if (this.#hasOtherAddresses && !this.#isRecovering) void this.#recover(endpoint);
  }

  /** True until the other addresses have been tried without success since `sinceMs`. */
  mayFindMore(sinceMs: number): boolean {
    return this.#hasOtherAddresses && this.#exhaustedAt < sinceMs;
  }

  get #hasOtherAddresses(): boolean {
    return this.#list.learned.length > 0 || this.#names.length > 0;
  }

  /** Takes the membership index from a watch message or heartbeat response. */
  onMembership(endpoint: string, index: string): void {
    if (index === '0' || this.#indexes.get(endpoint) === index) return;
    this.#indexes.set(endpoint, index);
    void this.#learnFrom(endpoint);
    if (!this.#isFollowing) void this.#reviewRegularly();
  }

  /** For a client without watches and heartbeats, which learns of changes at each review. */
  followMembers(): void {
    this.onMembership(this.route[0] ?? '', 'unknown');
  }

  /** Calls the listener with the node that every watch should be on. Returns the unsubscribe function. */
  onRebalance(listener: (endpoint: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Finds and prefers a current node other than `suspect`. Resolves with undefined if there is none. */
  findCurrent(suspect: string): Promise<string | undefined> {
    return this.#searches.getOrInsertComputed(suspect, () =>
      this.#search(suspect).finally(() => this.#searches.delete(suspect)),
    );
  }

  /**
   * Tells a frozen node from a slow call. Resolves with true, and prefers another node, once that
   * one responds to Status while `endpoint` has not for `timeoutMs`. Resolves with false once `done`
   * is aborted. Uses real time, like the deadline of the call.
   */
  async untilUnresponsive(
    endpoint: string,
    timeoutMs: number,
    done: AbortSignal,
  ): Promise<boolean> {
    await processRuntime.sleep(timeoutMs, done);
    while (!done.aborted && !this.#options.closed.aborted) {
      const check = this.#checks.getOrInsertComputed(endpoint, () =>
        this.#isUnresponsive(endpoint, timeoutMs).finally(() => this.#checks.delete(endpoint)),
      );
      if (await check) return !done.aborted;
    }
    return false;
  }

  async #isUnresponsive(endpoint: string, timeoutMs: number): Promise<boolean> {
    const { status, closed } = this.#options;
    const others = [...this.#list.trusted, ...this.#list.learned].filter((one) => one !== endpoint);
    let hasResponded = false;
    const probe = async (): Promise<void> => {
      hasResponded = (await status(endpoint, 'anonymous')) !== undefined;
    };
    if (others.length > 0 && !(await finishesWithin(probe(), timeoutMs))) {
      const other = await this.#firstCurrent(others);
      if (other !== undefined && !hasResponded) {
        this.#adopt(other);
        return true;
      }
    }
    await processRuntime.sleep(LIVENESS_PAUSE_MS, closed);
    return false;
  }

  async #search(suspect: string): Promise<string | undefined> {
    await this.#resolveNames();
    const { trusted, learned, mayBeLoadBalancer } = this.#list;
    const reconnects = mayBeLoadBalancer && trusted.includes(suspect);
    const { channels } = this.#options;
    if (reconnects && channels.isConnected(suspect)) channels.release(suspect);
    const candidates = [...trusted, ...learned].filter((one) => reconnects || one !== suspect);
    const statuses = new Map<string, Status>();
    const found =
      (await this.#firstCurrent(candidates, statuses)) ??
      // After a restore, the configured nodes are in a new cluster.
      [...statuses].find(([, status]) => isCurrent(status))?.[0];
    if (found !== undefined) return this.#adopt(found);
    // A stale member is better than none for a new watch.
    this.#fallback ??= learned.find((one) => statuses.has(one));
    return undefined;
  }

  /** Adds the usable responses to `statuses`. */
  #firstCurrent(
    candidates: readonly string[],
    statuses = new Map<string, Status>(),
  ): Promise<string | undefined> {
    return firstToPass(candidates, this.#options.runtime, async (endpoint) => {
      const status = await this.#probe(endpoint);
      if (status === undefined) return false;
      statuses.set(endpoint, status);
      return isCurrent(status) && (this.#cluster.uuid === '' || this.#isOwn(status));
    });
  }

  /** Resolves with undefined for a learned address that does not lead to this cluster. */
  async #probe(endpoint: string): Promise<Status | undefined> {
    const { status } = this.#options;
    if (this.#list.trusted.includes(endpoint)) return status(endpoint, 'anonymous');
    if ((await tryConnect(endpoint, PROBE_TIMEOUT_MS)) !== 'accepted') return undefined;
    const response = await status(endpoint, 'anonymous');
    return response && this.#isOwn(response) ? response : undefined;
  }

  #isOwn(status: Status): boolean {
    return isSameCluster(status.cluster_uuid, this.#cluster.uuid);
  }

  #adopt(endpoint: string): string {
    this.#fallback = this.#list.trusted.includes(endpoint) ? undefined : endpoint;
    this.#preferred = endpoint;
    return endpoint;
  }

  async #recover(failed: string): Promise<void> {
    const { runtime, closed } = this.#options;
    this.#isRecovering = true;
    const startedAt = runtime.now();
    if ((await this.findCurrent(failed)) === undefined) {
      // The failed address may be back, and be the only one left.
      if (this.#list.learned.includes(failed) && (await this.#probe(failed)) !== undefined)
        this.#fallback ??= failed;
      this.#exhaustedAt = startedAt;
    }
    await runtime.sleep(RECOVERY_PAUSE_MS, closed);
    this.#isRecovering = false;
  }

  async #learnFrom(endpoint: string): Promise<void> {
    const status = await this.#options.status(endpoint, 'client');
    if (status === undefined) return void this.#indexes.delete(endpoint);
    const { cluster_uuid: uuid, members, withheld } = status;
    const membershipIndex = Number(status.membership_index);
    const isKnown = this.#isOwn(status)
      ? membershipIndex >= this.#cluster.membershipIndex
      : uuid !== '' && this.#list.trusted.includes(endpoint);
    if (!isKnown) return;
    if (!this.#isOwn(status)) this.#fallback = undefined;
    this.#cluster = { uuid, membershipIndex };
    if (withheld.includes('members') || this.#options.usesProxy) return;
    const addresses = members.map((one) => one.client_address).filter((one) => one !== '');
    this.#update(() => this.#list.setMembers(addresses));
  }

  async #resolveNames(): Promise<void> {
    if (this.#names.length === 0) return;
    const done = new AbortController();
    const lookups = this.#names.map(async (name) => {
      const addresses = await nodesBehind(name);
      if (addresses !== undefined) this.#update(() => this.#list.setAddresses(name, addresses));
    });
    void Promise.all(lookups).then(() => done.abort());
    await this.#options.runtime.sleep(LOOKUP_WAIT_MS, done.signal);
  }

  /** Releases the addresses that the change drops. */
  #update(change: () => void): void {
    const known = (): readonly string[] => [...this.#list.trusted, ...this.#list.learned];
    const before = known();
    change();
    for (const endpoint of before.filter((one) => !known().includes(one))) {
      this.#indexes.delete(endpoint);
      this.#options.channels.release(endpoint);
    }
    if (this.#list.trusted.includes(this.#fallback ?? '')) this.#fallback = undefined;
  }

  async #reviewRegularly(): Promise<void> {
    const { runtime, closed } = this.#options;
    this.#isFollowing = true;
    for (;;) {
      await runtime.sleep(REVIEW_MS * (1 + runtime.random() / 2), closed);
      if (closed.aborted) return;
      await this.#review();
    }
  }

  /** Every client returns to its own first choice, which undoes the imbalance of a failover. */
  async #review(): Promise<void> {
    await this.#resolveNames();
    await this.#learnFrom(this.route[0] ?? '');
    const best = await this.#firstCurrent([...this.#list.trusted, ...this.#list.learned]);
    if (best === undefined) return;
    this.#adopt(best);
    for (const listener of this.#listeners) listener(best);
  }
}
