// State shared by the console's views: the catalogue (the local copy of the registry), the current
// node, and API calls. Listeners are notified at most once per animation frame.
import { Catalogue, KEEP_EXPIRED_MS, type ServiceName } from '../model/catalogue.ts';
import type { History, NodeStatus } from '../model/messages.ts';
import { type Access, accessOf, type AccessRules, type Grants } from '../model/permissions.ts';
import { type Call, request, ApiError } from './request.ts';
import { type Liveness, LiveStream } from './live-stream.ts';
import { type NodeEndpoint, NodeEndpoints } from './node-endpoints.ts';

const STATUS_POLL_MS = 5000;
/** The number of pages of 1,000 changes that are searched for expiries. */
const HISTORY_PAGES = 5;
const TOKEN_KEY = 'rollcall-token';
/** The reads that have no `consistency` parameter. */
const WITHOUT_CONSISTENCY = /^(?:tokens|callers)\b/;
const NO_RULES: AccessRules = [];

/** The state of data that is loaded by requests. Both fields are undefined while it loads. */
export interface Loaded<T> {
  /** The last successful result. */
  readonly value: T | undefined;
  /** The error of the last attempt, if it failed. */
  readonly problem: ApiError | undefined;
}

export const LOADING: Loaded<never> = { value: undefined, problem: undefined };

export class Session {
  catalogue = new Catalogue();
  readonly nodes = new NodeEndpoints(new URL('.', document.baseURI).href);
  liveness: Liveness = { kind: 'connecting' };
  /** Status of the current node. Undefined until the first response. */
  status: NodeStatus | undefined;
  /** The user's name and permissions, reloaded with each poll. */
  access: Loaded<Access> = LOADING;
  /** Incremented on each sign-in and sign-out. */
  authEpoch = 0;
  /** Incremented on each status poll, to refresh data that is not streamed. */
  pollCount = 0;
  /** Incremented on every change of this state, so that views can memoize on it. */
  version = 0;
  #token = sessionStorage.getItem(TOKEN_KEY) ?? '';
  readonly #listeners = new Set<() => void>();
  #isScheduled = false;
  readonly #stream = new LiveStream({
    nodes: this.nodes,
    token: () => this.#token,
    onMessage: (message) => {
      const { snapshots } = this.catalogue;
      this.catalogue.apply(message, Date.now());
      if (this.catalogue.snapshots > snapshots) void this.#loadExpired();
      this.#notify();
    },
    onState: (liveness) => {
      const wasLive = this.liveness.kind === 'live';
      this.liveness = liveness;
      if (wasLive && liveness.kind === 'live') return;
      this.#notify();
      if (liveness.kind === 'live' || liveness.kind === 'stale') this.poll();
      if (liveness.kind === 'stale')
        for (const node of this.nodes.all) void this.#moveIfCurrent(node);
    },
  });

  start(): void {
    this.#stream.start();
    this.poll();
    setInterval(() => {
      if (document.visibilityState === 'visible') this.poll();
    }, STATUS_POLL_MS);
  }

  get hasToken(): boolean {
    return this.#token !== '';
  }

  /** Permits nothing until the permissions are loaded. `access` tells these two cases apart. */
  get accessRules(): AccessRules {
    return this.access.value === undefined ? NO_RULES : this.access.value.rules;
  }

  /** Stores the token until the tab is closed, and discards data loaded with the previous one. */
  signIn(token: string): void {
    this.#token = token;
    this.authEpoch++;
    this.status = undefined;
    this.access = LOADING;
    this.#reloadCatalogue();
    sessionStorage.setItem(TOKEN_KEY, token);
    this.poll();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Sends a read, by default to the current node. `path` is relative to /v1/. */
  get<T>(path: string, node = this.nodes.current): Promise<T> {
    return request<T>(`${node.url}v1/${path}`, { token: this.#token });
  }

  /** Reads data to display. It is stale only while the header says that the node is not current. */
  read<T>(path: string): Promise<T> {
    const url = new URL(`v1/${path}`, this.nodes.current.url);
    if (this.liveness.kind === 'stale' && !WITHOUT_CONSISTENCY.test(path))
      url.searchParams.set('consistency', 'stale');
    return request<T>(url.href, { token: this.#token });
  }

  /** Sends a request that has a body but changes nothing. */
  dryRun<T>(method: 'POST' | 'PUT', path: string, body: object): Promise<T> {
    return request<T>(`${this.nodes.current.url}v1/${path}`, { method, body, token: this.#token });
  }

  /** Reloads the data that is not streamed. */
  poll(): void {
    void this.#pollStatus();
    void this.#pollAccess();
  }

  /**
   * Sends a write. If a node fails, retries on the next with the same idempotency key, so the write
   * is applied only once.
   */
  async write<T>(path: string, options: Omit<Call, 'token' | 'key'>): Promise<T> {
    const key = `console-${Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('')}`;
    let failure: ApiError | undefined;
    for (const node of this.nodes.all) {
      try {
        return await request<T>(`${node.url}v1/${path}`, { ...options, token: this.#token, key });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // These rejections precede deduplication, so they do not settle an earlier attempt.
        const isUnsettled = failure !== undefined && [401, 403, 429].includes(error.status);
        if (!error.isTransient && !isUnsettled) throw error;
        if (error.isTransient) failure = error;
      }
    }
    throw new ApiError(
      failure?.status ?? 0,
      `the change may or may not have been applied: ${failure?.message ?? 'no node can be reached'}`,
    );
  }

  #reloadCatalogue(): void {
    this.catalogue = new Catalogue();
    this.liveness = { kind: 'connecting' };
    this.#stream.reset();
    this.#notify();
  }

  /**
   * The first node to report that it is current replaces one that is not. That includes the same
   * URL, behind which a load balancer may have a current node.
   */
  async #moveIfCurrent(node: NodeEndpoint): Promise<void> {
    const stale = this.nodes.current.url;
    const status = await this.get<NodeStatus>('cluster', node).catch(() => undefined);
    const isStillStale = this.liveness.kind === 'stale' && this.nodes.current.url === stale;
    if (!isStillStale || status?.current !== true) return;
    this.nodes.select(node);
    this.#stream.restart();
  }

  async #pollStatus(): Promise<void> {
    const { authEpoch } = this;
    try {
      const { url } = this.nodes.current;
      const status = await this.get<NodeStatus>('cluster');
      if (authEpoch !== this.authEpoch || url !== this.nodes.current.url) return;
      this.nodes.update(status);
      this.status = status;
      void this.#pollEmptyServices();
    } catch {
      // The stream reports node failures.
    }
    this.pollCount++;
    this.catalogue.purgeRemoved(Date.now());
    this.#notify();
  }

  /** Keeps the last list if the request fails. */
  async #pollEmptyServices(): Promise<void> {
    const { catalogue } = this;
    const found = await this.get<{ readonly services: readonly ServiceName[] }>(
      'empty-services?namespace=*&consistency=stale',
    ).catch(() => undefined);
    if (found === undefined) return;
    catalogue.setEmpty(found.services);
    this.#notify();
  }

  /** Without the history, the console shows only the expiries that it has received. */
  async #loadExpired(): Promise<void> {
    const { catalogue } = this;
    await this.#pollEmptyServices();
    const path = `history?namespace=*&consistency=stale&page_size=1000&since=${KEEP_EXPIRED_MS / 1000}s`;
    const pages: History[] = [];
    while (pages.length < HISTORY_PAGES && pages.at(-1)?.next_page_token !== '') {
      const token = encodeURIComponent(pages.at(-1)?.next_page_token ?? '');
      const page = await this.get<History>(`${path}&page_token=${token}`).catch(() => undefined);
      if (page === undefined) break;
      pages.push(page);
    }
    catalogue.addExpired(pages.flatMap(({ entries }) => entries));
    this.#notify();
  }

  /** Keeps the last permissions if the request fails. */
  async #pollAccess(): Promise<void> {
    const { authEpoch } = this;
    const result = await this.get<Grants>('tokens?page_size=1').then(
      accessOf,
      (problem: ApiError) => problem,
    );
    if (authEpoch !== this.authEpoch) return;
    const last = this.access.value;
    if (result instanceof ApiError) this.access = { value: last, problem: result };
    else if (JSON.stringify(result) === JSON.stringify(last))
      this.access = { value: last, problem: undefined };
    else {
      this.access = { value: result, problem: undefined };
      // An instance that the token can no longer read must not be shown as removed.
      if (last !== undefined || this.liveness.kind === 'unauthorized') this.#reloadCatalogue();
    }
    this.#notify();
  }

  #notify(): void {
    this.version++;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const render = (): void => {
      this.#isScheduled = false;
      for (const listener of this.#listeners) listener();
    };
    // Once per frame, but in a task of its own: with layout and paint, it could delay input by 50 ms.
    requestAnimationFrame(() => setTimeout(render));
  }
}
