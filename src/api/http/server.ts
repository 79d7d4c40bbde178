// The node's HTTP API: its routes, router options and listener.
import { httpProtocol } from '../listener/http-protocol.ts';
import { createListener, type Listener, type ListenerOptions } from '../listener/listener.ts';
import { OpenStreams } from '../handlers/open-streams.ts';
import { type HandlerContext, headerOf } from './call.ts';
import { consoleRoutes } from './console-page.ts';
import { healthRoutes } from './health-service.ts';
import { heartbeatRoutes } from './heartbeat-service.ts';
import { hourStatsRoute } from './hour-stats.ts';
import { listRoutes } from './list-service.ts';
import { openApiRoute } from './openapi.ts';
import { originRules } from './origins.ts';
import { metricsRoute, prometheusRoutes } from './prometheus-service.ts';
import { readBody } from './read-body.ts';
import { createRouting, type RoutingOptions } from './routing.ts';
import { toHttpFailure, malformedRequestResponse } from './status.ts';
import { tableRoutes } from './table-routes.ts';
import { watchRoutes } from './watch-service.ts';

export interface HttpListenerOptions extends HandlerContext, ListenerOptions {
  /** Allowed CORS origins, in addition to those of the members. */
  readonly origins: readonly string[];
  /** The Host allow-list. Default: every host is served. */
  readonly hosts?: readonly string[] | undefined;
}

/** The route table. `routes` are below /v1, and `rootRoutes` are not. */
export function httpRoutes(
  options: HandlerContext,
  streams: OpenStreams,
): Pick<RoutingOptions, 'routes' | 'rootRoutes'> {
  const routes = [
    ...tableRoutes(options),
    ...heartbeatRoutes(options),
    ...listRoutes(options),
    ...watchRoutes(options, streams),
    hourStatsRoute(options),
    ...prometheusRoutes(options),
  ];
  const rootRoutes = [
    ...consoleRoutes(options),
    openApiRoute(routes, options.version),
    metricsRoute(options),
    ...healthRoutes(options, 'probe'),
  ];
  return { routes, rootRoutes };
}

export async function createHttpServer(options: HttpListenerOptions): Promise<Listener> {
  const streams = new OpenStreams();
  const onRequest = await createRouting({
    api: 'http',
    context: options,
    origins: originRules(options.node, options.origins),
    hosts: options.hosts,
    prefixes: [
      { path: '/v1', bareLists: false },
      { path: '', bareLists: true },
      { path: '/registry', bareLists: true },
    ],
    ignoreContentType: true,
    parseBody: (bytes, request) => readBody(bytes, request, options.limits.batchInstances),
    errorResponse(error) {
      const failure = toHttpFailure(error);
      return { ...failure, body: `${failure.body}\n` };
    },
    tokenOf: (request) => headerOf(request, 'authorization'),
    timeoutMs: 10_000,
    ...httpRoutes(options, streams),
  });
  return createListener(
    options,
    httpProtocol({
      onRequest,
      malformedResponse: malformedRequestResponse,
      endStreams: () => streams.endAll(),
    }),
  );
}
