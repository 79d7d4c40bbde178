// The node's Consul-compatible HTTP API: its routes, router options and listener.
import type { RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { LISTENER_HEADER, MIRROR_HEADER } from '../format/mirror-headers.ts';
import { singleStep } from '../../../shared/scheduling/time-slicing.ts';
import { httpProtocol } from '../../../api/listener/http-protocol.ts';
import { createListener, type Listener } from '../../../api/listener/listener.ts';
import { OpenStreams } from '../../../api/handlers/open-streams.ts';
import { originRules } from '../../../api/http/origins.ts';
import { createRouting } from '../../../api/http/routing.ts';
import type { HttpListenerOptions } from '../../../api/http/server.ts';
import { agentReadRoutes } from './agent-reads.ts';
import { BlockingQueries } from './blocking-queries.ts';
import { catalogReadRoutes } from './catalog-reads.ts';
import { tokenOf } from './client.ts';
import { malformedResponse, PLAIN_TEXT, toConsulFailure } from './errors.ts';
import { kvRoutes } from './kv.ts';
import { type ConsulContext, type ConsulRoute, decodeBody, toHttpRoutes } from './route.ts';
import { statusRoutes } from './status.ts';
import { unsupportedHandler } from './unsupported.ts';
import { isForOtherDatacenter, upstreamForwarder } from './upstream.ts';
import { writeRoutes } from './writes/routes.ts';

export interface ConsulListenerOptions extends ConsulContext, HttpListenerOptions {}

const MISDIRECTED_REQUEST = 421;

/** The listener has verified any certificate that a client presented. */
const hasCertificate = (socket: Socket): boolean =>
  socket instanceof TLSSocket && socket.getPeerX509Certificate() !== undefined;

export const consulRoutes = (
  context: ConsulContext,
  queries: BlockingQueries,
): readonly ConsulRoute[] => [
  // One row for each group of routes.
  ...statusRoutes(context),
  ...writeRoutes(context),
  ...agentReadRoutes(context, queries),
  ...catalogReadRoutes(context, queries),
  ...(context.settings.upstream === undefined ? kvRoutes(context, queries) : []),
];

export async function createConsulServer(options: ConsulListenerOptions): Promise<Listener> {
  const streams = new OpenStreams();
  const { upstream } = options.settings;
  const queries = new BlockingQueries(options);
  streams.add(() => queries.close());
  const route = await createRouting({
    api: 'consul',
    context: options,
    origins: originRules(options.node, options.origins),
    hosts: options.hosts,
    prefixes: [{ path: '/v1', bareLists: false }],
    // Clients label JSON as text/plain, or not at all.
    ignoreContentType: true,
    // A KV value may be binary.
    parseBody: (bytes, { url = '' }) =>
      singleStep(() => (/^\/+v1\/+kv\b/.test(url) ? undefined : decodeBody(bytes))),
    errorResponse: (error, request) => toConsulFailure(error, tokenOf(request) !== ''),
    tokenOf,
    timeoutMs: 10_000,
    routes: toHttpRoutes(options, consulRoutes(options, queries)),
    rootRoutes: [],
    prefersFallback: (request) =>
      upstream !== undefined && isForOtherDatacenter(request, options.settings.datacenter),
    protectsFallback: ({ socket }) => upstream !== undefined && !hasCertificate(socket),
    fallback: unsupportedHandler(
      upstream === undefined ? undefined : upstreamForwarder(options, upstream, streams),
    ),
  });
  const onRequest: RequestListener = (request, response) => {
    if (request.headers[MIRROR_HEADER] === undefined) return route(request, response);
    response.writeHead(MISDIRECTED_REQUEST, {
      [LISTENER_HEADER]: 'consul',
      'content-type': PLAIN_TEXT,
      connection: 'close',
    });
    response.end('A Rollcall node cannot be the source of rollcall mirror consul');
  };
  return createListener(
    options,
    httpProtocol({ onRequest, malformedResponse, endStreams: () => streams.endAll() }),
  );
}
