// Liveness and readiness probes for supervisors and load balancers.
import { readBoolean, reader } from '../../input/fields.ts';
import { RegistryError } from '../../lib/registry-error.ts';
import { isServing } from '../handlers/health.ts';
import { type HandlerContext, type Route, route } from './call.ts';
import { objectSchema } from './schema.ts';

/** A boolean that is true if it has no value, as in `?voter`. */
const readFlag = reader(
  { type: 'boolean' },
  (path, value) => value === '' || readBoolean(path, value),
);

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
    query: objectSchema({ voter: [readFlag, 'Also return 503 unless the node is a voter.'] }),
    responseType: {},
    async handle({ query }) {
      const status = context.node.status();
      if (status.stopping) throw new RegistryError('shuttingDown', 'this node is shutting down');
      if (!isServing(status)) throw new RegistryError('behind', 'this node has not caught up yet');
      if (query.voter === true && !status.voter) {
        throw new RegistryError('behind', 'this node is not a voter: see rollcall members');
      }
      return { body: '{"status":"ok"}' };
    },
  }),
];
