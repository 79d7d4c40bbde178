// State shared by the console's views: the catalogue (the local copy of the registry), the current
// node, and API calls. Listeners are notified at most once per animation frame.
import { Catalogue, KEEP_EXPIRED_MS, type ServiceName } from '../model/catalogue.ts';
import type { History, NodeStatus } from '../model/messages.ts';
import { type Grants, type AccessRules, rulesOf } from '../model/permissions.ts';
import { type Call, request, ApiError } from './request.ts';
import { type Liveness, LiveStream } from './live-stream.ts';
import { type NodeEndpoint, NodeEndpoints } from './node-endpoints.ts';

const STATUS_POLL_MS = 5000;
/** The number of pages of 1,000 changes that are searched for expiries. */
const HISTORY_PAGES = 5;
const TOKEN_KEY = 'rollcall-token';

export class Session {
  catalogue = new Catalogue();
  readonly nodes = new NodeEndpoints(new URL('.', document.baseURI).href);
  liveness: Liveness = { kind: 'connecting' };
  /** Status of the current node. Undefined until the first response. */
  status: NodeStatus | undefined;
  /** The user's permissions. Undefined if access control is disabled, and until they are loaded. */
  accessRules: AccessRules;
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
      if (liveness.kind === 'live' || liveness.kind === 'stale') this.#refresh();
      if (liveness.kind === 'stale')
        for (const node of this.nodes.all) void this.#moveIfCurrent(node);
    },
  });

  start(): void {
    this.#stream.start();
    this.#refresh();
    setInterval(() => {
      if (document.visibilityState === 'visible') void this.#pollStatus();
    }, STATUS_POLL_MS);
  }

  get hasToken(): boolean {
    return this.#token !== '';
  }

  /** Stores the token until the tab is closed, and discards data loaded with the previous one. */
  signIn(token: string): void {
    this.#token = token;
    this.authEpoch++;
    this.catalogue = new Catalogue();
    this.status = undefined;
    this.liveness = { kind: 'connecting' };
    this.#stream.reset();
    this.#notify();
    sessionStorage.setItem(TOKEN_KEY, token);
    this.#refresh();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Sends a read, by default to the current node. `path` is relative to /v1/. */
  get<T>(path: string, node = this.nodes.current): Promise<T> {
    return request<T>(`${node.url}v1/${path}`, { token: this.#token });
  }

  /** Sends a request that has a body but changes nothing. */
  dryRun<T>(method: 'POST' | 'PUT', path: string, body: object): Promise<T> {
    return request<T>(`${this.nodes.current.url}v1/${path}`, { method, body, token: this.#token });
  }

  /** Reloads the data that is not streamed. */
  poll(): void {
    void this.#pollStatus();
  }

  /**
   * Sends a write. If a node fails, retries on the next with the same idempotency key, so the write
   * is applied only once.
   */
  async write<T>(path: string, options: Omit<Call, 'token' | 'key'>): Promise<T> {
    const key = `console-${Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('')}`;
    let failure = new ApiError(0, 'no node can be reached');
    for (const node of this.nodes.all) {
      try {
        return await request<T>(`${node.url}v1/${path}`, { ...options, token: this.#token, key });
      } catch (error) {
        if (!(error instanceof ApiError) || !error.isTransient) throw error;
        failure = error;
      }
    }
    throw new ApiError(
      failure.status,
      `the change may or may not have been applied: ${failure.message}`,
    );
  }

  /** Reloads status and permissions after the node or the token has changed. */
  #refresh(): void {
    void this.#pollStatus();
    const { authEpoch } = this;
    void this.#readRules().then((accessRules) => {
      if (authEpoch !== this.authEpoch) return;
      this.accessRules = accessRules;
      this.#notify();
    });
  }

  /** The first node to report that it is current replaces one that is not. */
  async #moveIfCurrent(node: NodeEndpoint): Promise<void> {
    const stale = this.nodes.current.url;
    if (node.url === stale) return;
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

  async #readRules(): Promise<AccessRules> {
    try {
      return rulesOf(await this.get<Grants>('tokens'));
    } catch {
      return [];
    }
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
