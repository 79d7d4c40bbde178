// Any request through any type of client, and the servers that receive them.
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { freePorts, listenLocally } from '../../../support/free-ports.ts';
import { post } from './application.ts';
import type { Deployment } from './deployment.ts';

export interface Exchange {
  readonly method?: string;
  readonly path?: string;
  /** Default: http://pay. One with a port is called without the load balancer. */
  readonly origin?: string;
  readonly sizeBytes?: number;
  /** `limited` allows 3 s, and `retried` makes three attempts, by the client's own settings. */
  readonly mode?: 'plain' | 'limited' | 'retried' | 'streamed' | 'multipart' | 'secure';
}

export const POST: Exchange = { method: 'POST', sizeBytes: 5 };

const ROUTE_SETTINGS = {
  limited: 'metadata.response-timeout=3000',
  retried: 'filters[2]=Retry=2',
  'plain|streamed|secure': 'order=0',
};

/** A gateway's routes, after its first. X-Target replaces the service. */
export const EXCHANGE_ROUTES = Object.entries(ROUTE_SETTINGS).flatMap(([mode, setting], at) =>
  [
    `id=exchange-${at}`,
    'uri=lb://pay',
    `predicates[0]=Query=mode,${mode}`,
    'filters[0]=RequestHeaderToRequestUri=X-Target',
    'filters[1]=AddRequestHeader=X-Own,1',
    setting,
  ].map((property) => `routes[${at + 1}].${property}`),
);

export const typesOf = ({ routes }: Deployment): readonly string[] =>
  [...routes.keys()].filter((type) => type !== 'WebClientFilter');

/** Resolves with "STATUS BODY", or with "error" and its kind. */
export async function exchange(
  { routes }: Pick<Deployment, 'routes'>,
  type: string,
  { method = 'GET', path = '/', origin = 'http://pay', sizeBytes = 0, mode = 'plain' }: Exchange,
): Promise<string> {
  const url = new URL(`${path}?mode=${mode}`, origin);
  const caller = new URL(routes.get(type) ?? '').origin;
  if (type !== 'Gateway') {
    const query = new URLSearchParams({ type, method, url: url.href, size: `${sizeBytes}`, mode });
    return post(`${caller}/exchange?${query.toString()}`);
  }
  const content = new Blob([Buffer.alloc(sizeBytes)]);
  const response = await fetch(caller + url.pathname + url.search, {
    method,
    headers: url.port === '' ? {} : { 'x-target': url.href },
    redirect: 'manual',
    duplex: 'half',
    ...(sizeBytes > 0 && { body: mode === 'streamed' ? content.stream() : content }),
  });
  const body = await response.text();
  return body.includes('"requestId"') ? `error ${response.status}` : `${response.status} ${body}`;
}

export interface Backend extends Disposable {
  readonly port: number;
  /** For each request, its method, size and the header that the application adds. */
  readonly received: string[];
  stopListening(): void;
}

export type Respond = (response: ServerResponse, backend: Backend) => unknown;

export const ok: Respond = (response) => response.end('ok');
export const status =
  (code: number): Respond =>
  (response) =>
    response.writeHead(code).end('no');

/** Its port is reserved, so it refuses connections once the server is closed. */
export async function serve(
  respond: Respond,
  create: (listener: RequestListener) => Server = createServer,
): Promise<Backend> {
  const [port = 0] = await freePorts(1);
  const received: string[] = [];
  const backend = {
    port,
    received,
    stopListening: () => server.close(),
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
  const server: Server = create((request, response) => {
    buffer(request).then(
      ({ length }) => {
        received.push(`${request.method} ${length} ${String(request.headers['x-own'])}`);
        return respond(response, backend);
      },
      () => response.destroy(),
    );
  });
  server.keepAliveTimeout = 0;
  await listenLocally(server, port);
  return backend;
}

/** Makes these the only instances of pay. */
export async function offer(deployment: Deployment, ...all: readonly Backend[]): Promise<void> {
  await deployment.reset();
  await Promise.all(all.map(({ port }) => deployment.put(port)));
  await deployment.lists(...all);
}
