// A loopback HTTP server that plays Consul's catalog, with blocking queries and injected failures.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { listenLocally } from '../../../../support/free-ports.ts';

export interface Registration {
  readonly Node: string;
  readonly Address?: string;
  readonly NodeMeta?: Readonly<Record<string, string>>;
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly [key: string]: unknown;
  };
  readonly Check?: { readonly Status: string; readonly [key: string]: unknown };
}

const SERVER = { Node: 'server', Address: '127.0.0.8', Meta: null };

const nodeOf = ({ Node, Address = '127.0.0.9', NodeMeta }: Registration) => ({
  Node,
  Address,
  Meta: NodeMeta ?? null,
});

const checksOf = ({ Node, Service, Check }: Registration) =>
  Check === undefined
    ? []
    : [
        {
          Node,
          CheckID: `service:${Service.ID}`,
          ServiceID: Service.ID,
          ServiceName: Service.Service,
          ...Check,
        },
      ];

export class ConsulStandIn {
  url = '';
  entries: readonly Registration[] = [];
  /** As in `GET health/service/web?consistent`. */
  readonly requests: string[] = [];
  /** If set, every request must have this token. */
  token: string | undefined;
  /** Hides entries without waking a blocking query, as a change of an ACL policy does. */
  isVisible: (entry: Registration) => boolean = () => true;
  /** Plays default-deny ACLs: `none` empties every list, and only `write` allows a PUT. */
  access: 'none' | 'read' | 'write' = 'write';
  keys: readonly string[] = [];
  queries: readonly object[] = [];
  /** The nodes that have a passing serfHealth. */
  agents: readonly string[] = [];
  /** Marks the responses from which `isVisible` has removed something, as Consul does since 1.11. */
  reportsFiltering = false;
  /** False plays a proxy that drops the query string. */
  blocks = true;
  maxConcurrentReads = 0;
  #concurrentReads = 0;
  #isDown = false;
  #index = { services: 10, checks: 10 };
  readonly #blocked = new Set<() => void>();
  readonly #server;

  private constructor(tls: ServerOptions | undefined) {
    const handle = (request: IncomingMessage, response: ServerResponse): void =>
      void this.#handle(request, response).catch(() => response.destroy());
    this.#server = tls ? createTlsServer(tls, handle) : createServer(handle);
  }

  static async start(tls?: ServerOptions): Promise<ConsulStandIn> {
    const consul = new ConsulStandIn(tls);
    consul.url = `${tls ? 'https' : 'http'}://127.0.0.1:${await listenLocally(consul.#server)}`;
    return consul;
  }

  put(...added: readonly Registration[]): void {
    const isSame = (a: Registration, b: Registration) =>
      a.Node === b.Node && a.Service.ID === b.Service.ID;
    this.#change([
      ...this.entries.filter((old) => !added.some((one) => isSame(old, one))),
      ...added,
    ]);
  }

  /** Without an id, removes the node. */
  remove(node: string, id?: string): void {
    this.#change(
      this.entries.filter(
        ({ Node, Service }) => Node !== node || (id ?? Service.ID) !== Service.ID,
      ),
    );
  }

  /** Replaces the state with one at a lower index. */
  restore(entries: readonly Registration[]): void {
    this.entries = entries;
    this.#index = { services: 2, checks: 2 };
    this.#wake();
  }

  setDown(isDown: boolean): void {
    this.#isDown = isDown;
    this.#wake();
  }

  /** As in `web-1@node-a passing`. */
  get summary(): string {
    const lines = this.entries.map(
      ({ Node, Service, Check }) => `${Service.ID}@${Node} ${Check?.Status}`,
    );
    return lines.toSorted().join(', ');
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  #change(entries: readonly Registration[]): void {
    const services = (all: readonly Registration[]) =>
      all
        .map(({ Node, Service }) => JSON.stringify([Node, Service]))
        .toSorted()
        .join();
    if (services(entries) !== services(this.entries)) this.#index.services++;
    this.#index.checks++;
    this.entries = entries;
    this.#wake();
  }

  #wake(): void {
    for (const resume of this.#blocked) resume();
    this.#blocked.clear();
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, search, searchParams } = new URL(request.url ?? '', this.url);
    const path = decodeURIComponent(pathname.slice('/v1/'.length));
    this.requests.push(`${request.method} ${path}${search}`);
    const token = request.headers['x-consul-token'];
    if (this.token !== undefined && token !== this.token) {
      return void response.writeHead(403).end(`ACL not found: ${String(token)}`);
    }
    const table = path.startsWith('health/') ? 'checks' : 'services';
    const isCurrent = (): boolean => Number(searchParams.get('index')) === this.#index[table];
    while (this.blocks && !this.#isDown && isCurrent()) {
      await new Promise<void>((resolve) => this.#blocked.add(resolve));
    }
    if (this.#isDown) return void response.writeHead(500).end('No cluster leader');
    if (request.method === 'PUT') {
      if (this.access !== 'write') return void response.writeHead(403).end('Permission denied');
      const body = JSON.parse(await text(request)) as Registration & { ServiceID?: string };
      if (path === 'catalog/register') this.put(body);
      else this.remove(body.Node, body.ServiceID);
      return void response.end('true');
    }
    if (path.startsWith('health/service/')) {
      this.maxConcurrentReads = Math.max(this.maxConcurrentReads, ++this.#concurrentReads);
      await new Promise((resolve) => setImmediate(resolve));
      this.#concurrentReads--;
    }
    const body = JSON.stringify(this.#read(path, this.entries.filter(this.isVisible)));
    if (this.reportsFiltering && body !== JSON.stringify(this.#read(path, this.entries)))
      response.setHeader('x-consul-results-filtered-by-acls', 'true');
    response.writeHead(200, { 'x-consul-index': this.#index[table] }).end(body);
  }

  #read(path: string, entries: readonly Registration[]): unknown {
    if (this.access === 'none') return path === 'catalog/services' ? {} : [];
    if (path === 'query') return this.queries;
    if (path === 'catalog/services') {
      return Object.fromEntries(entries.map(({ Service }) => [Service.Service, []]));
    }
    if (path === 'catalog/nodes') return [SERVER, ...entries.map(nodeOf)];
    if (path === 'catalog/service/consul') return [SERVER];
    if (path === 'kv/') return this.keys;
    const serf = this.agents.map((Node) => ({ Node, CheckID: 'serfHealth', Status: 'passing' }));
    if (path === 'health/state/any') return [...serf, ...entries.flatMap(checksOf)];
    if (path === 'catalog/datacenters') return ['dc1', 'dc2'];
    return entries
      .filter(({ Service }) => path === `health/service/${Service.Service.toLowerCase()}`)
      .map((one) => ({ Node: nodeOf(one), Service: one.Service, Checks: checksOf(one) }));
  }
}

/** An instance on `node-a` of the service that its id begins with. */
export const agentEntry = (id: string, status = 'passing', service: object = {}): Registration => ({
  Node: 'node-a',
  Service: { ID: id, Service: id.replace(/-\d+$/, ''), Address: '127.0.0.1', Port: 80, ...service },
  Check: { Status: status, Type: 'ttl', Name: 'alive', Output: 'secret' },
});
