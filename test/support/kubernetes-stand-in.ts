// A small stand-in for the Kubernetes API: paginated lists, watches, apply and delete.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import { json } from 'node:stream/consumers';
import { listenLocally } from './free-ports.ts';
import { endpointsText, type SliceJson } from './kubernetes-objects.ts';

interface ApiObject {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
}

interface Watch {
  readonly url: URL;
  readonly response: ServerResponse;
}

interface Event {
  readonly type: string;
  readonly object: ApiObject;
}

export function respond(response: ServerResponse, code: number, body: object): true {
  response.writeHead(code).end(JSON.stringify(body));
  return true;
}

function selects({ pathname, searchParams }: URL, { kind, metadata }: ApiObject): boolean {
  const terms = searchParams.get('labelSelector')?.split(',') ?? [];
  return (
    pathname.endsWith(`/${kind.toLowerCase()}s`) &&
    terms.every((term) => {
      const [key = '', value] = term.split(/!?=/);
      return (metadata.labels[key] === value) !== term.includes('!=');
    })
  );
}

export class ApiStandIn implements Disposable {
  url = '';
  /** As in `PATCH /apis/…`. */
  readonly requests: string[] = [];
  readonly watches = new Set<Watch>();
  /** Returns true if it has taken over the request. */
  intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  /** An admission webhook. */
  mutate = (object: ApiObject): ApiObject => object;
  readonly #objects = new Map<string, ApiObject>();
  /** The resourceVersion of each event is its position, from 2. */
  readonly #events: Event[] = [];
  readonly #server: Server;

  static async start(tls?: ServerOptions): Promise<ApiStandIn> {
    const api = new ApiStandIn(tls);
    api.url = `http${tls ? 's' : ''}://127.0.0.1:${await listenLocally(api.#server)}`;
    return api;
  }

  private constructor(tls: ServerOptions | undefined) {
    this.#server = tls ? createTlsServer(tls) : createServer();
    this.#server.on('request', (request, response) => void this.#serve(request, response));
  }

  get writes(): number {
    return this.requests.filter((line) => !line.startsWith('GET')).length;
  }

  /** The slices that a mirror has written. */
  slices(): readonly SliceJson[] {
    const own = [...this.#objects.values()].filter(
      ({ metadata }) => metadata.labels['rollcall/mirror'],
    );
    return own as unknown as SliceJson[];
  }

  endpoints(): string {
    return endpointsText(this.slices());
  }

  put(object: ApiObject, type = 'MODIFIED'): ApiObject {
    const { kind, metadata } = object;
    const resourceVersion = String(this.#events.length + 2);
    const stored = { ...object, metadata: { uid: metadata.name, ...metadata, resourceVersion } };
    if (type === 'DELETED') this.#objects.delete(`${kind}/${metadata.name}`);
    else this.#objects.set(`${kind}/${metadata.name}`, stored);
    this.#events.push({ type, object: stored });
    for (const watch of this.watches) send(watch, { type, object: stored });
    return stored;
  }

  /** Ends every watch, after this last event. */
  endWatches(event?: object): void {
    for (const { response } of this.watches) response.end(event && `${JSON.stringify(event)}\n`);
    this.watches.clear();
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    this.requests.push(`${request.method} ${decodeURIComponent(request.url ?? '')}`);
    if (this.intercept(request, response)) return undefined;
    const url = new URL(request.url ?? '', this.url);
    const parameter = (name: string): number => Number(url.searchParams.get(name));
    if (request.method === 'PATCH') {
      return respond(response, 200, this.put(this.mutate((await json(request)) as ApiObject)));
    }
    if (request.method === 'DELETE') {
      const object = this.#objects.get(`EndpointSlice/${url.pathname.split('/').at(-1)}`);
      return respond(response, object ? 200 : 404, object ? this.put(object, 'DELETED') : {});
    }
    if (url.searchParams.has('watch')) {
      const watch = { url, response };
      response.once('close', () => this.watches.delete(watch)).flushHeaders();
      for (const event of this.#events.slice(parameter('resourceVersion') - 1)) send(watch, event);
      return this.watches.add(watch);
    }
    const all = [...this.#objects.values()].filter((object) => selects(url, object));
    const end = parameter('continue') + parameter('limit');
    const metadata = {
      resourceVersion: String(this.#events.length + 1),
      continue: end < all.length ? String(end) : '',
    };
    return respond(response, 200, { metadata, items: all.slice(parameter('continue'), end) });
  }
}

/** In two parts, because the chunks of a real stream do not end with its lines. */
function send({ url, response }: Watch, event: Event): void {
  if (!selects(url, event.object)) return;
  const line = `${JSON.stringify(event)}\n`;
  response.write(line.slice(0, 20));
  response.write(line.slice(20));
}
