// The listener of --listen-probes: /healthz and /readyz in plaintext, for a prober such as the
// kubelet that has no client certificate.
import type { Server, Socket } from 'node:net';
import { ConnectionLimit } from '../listener/connection-limit.ts';
import { httpProtocol } from '../listener/http-protocol.ts';
import { createListener, type Listener, type ListenerOptions } from '../listener/listener.ts';
import type { HandlerContext } from './call.ts';
import { healthRoutes } from './health-service.ts';
import { originRules } from './origins.ts';
import { readBody } from './read-body.ts';
import { createRouting } from './routing.ts';
import { HttpError, malformedRequestResponse, toHttpFailure } from './status.ts';

/**
 * Separate from --limit-connections, so that a node at that limit still passes its liveness probe,
 * and unauthenticated connections to this port cannot lock out clients.
 */
const MAX_CONNECTIONS = 32;

/** At the limit, closes the oldest connection, so that idle ones cannot lock out the prober. */
function evictOldest(server: Server, open: Set<Socket>): Server {
  return server.on('connection', (socket) => {
    open.add(socket.once('close', () => open.delete(socket)));
    const [oldest] = open;
    if (open.size > MAX_CONNECTIONS && oldest !== undefined) open.delete(oldest.destroy());
  });
}

export async function createProbeServer(
  options: HandlerContext & ListenerOptions,
): Promise<Listener> {
  const onRequest = await createRouting({
    context: options,
    origins: originRules(options.node, []),
    prefixes: [],
    ignoreContentType: true,
    parseBody: (bytes, request) => readBody(bytes, request, 0),
    errorResponse: toHttpFailure,
    tokenOf: () => '',
    timeoutMs: 10_000,
    routes: [],
    // Each request needs a new connection, so at most one arrives per event loop iteration.
    rootRoutes: healthRoutes(options, 'urgent'),
    fallback() {
      throw new HttpError(
        404,
        'not_found',
        'not_found: this port serves only /healthz and /readyz',
      );
    },
  });
  const open = new Set<Socket>();
  return createListener(
    {
      ...options,
      tls: undefined,
      connections: new ConnectionLimit(Number.POSITIVE_INFINITY),
      listen: (address, create) => options.listen(address, () => evictOldest(create(), open)),
    },
    httpProtocol({
      onRequest(request, response) {
        // Idle keep-alive connections would use up the limit.
        response.setHeader('connection', 'close');
        onRequest(request, response);
      },
      malformedResponse: malformedRequestResponse,
      endStreams: () => undefined,
    }),
  );
}
