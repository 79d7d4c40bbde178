// Liveness and readiness probes for supervisors and load balancers.
import { RegistryError } from '../../lib/registry-error.ts';
import { isServing } from '../handlers/health.ts';
import { type HandlerContext, type Route, route } from './call.ts';
import { objectSchema } from './schema.ts';

export const healthRoutes = (context: HandlerContext): readonly Route[] => [
  route({
    method: 'GET',
    path: '/healthz',
    summary: 'Liveness probe: succeeds while the process is running.',
    query: objectSchema({}),
    responseType: {},
    handle: async () => ({ body: '{"status":"ok"}' }),
  }),
  route({
    method: 'GET',
    path: '/readyz',
    summary: 'Readiness probe: returns 503 until the node has caught up, and during shutdown.',
    query: objectSchema({}),
    responseType: {},
    async handle() {
      const status = context.node.status();
      if (isServing(status)) return { body: '{"status":"ok"}' };
      throw status.stopping
        ? new RegistryError('shuttingDown', 'this node is shutting down')
        : new RegistryError('behind', 'this node has not caught up yet');
    },
  }),
];
