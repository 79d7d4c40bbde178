// Liveness and readiness probes for supervisors and load balancers.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { isServing, notCurrent } from '../handlers/health.ts';
import type { Priority } from '../listener/request-queue.ts';
import { type HandlerContext, type Route, route } from './call.ts';
import { readFlag } from './parameters.ts';
import { objectSchema } from './schema.ts';

export const healthRoutes = (context: HandlerContext, priority: Priority): readonly Route[] => [
  route({
    method: 'GET',
    path: '/healthz',
    priority,
    summary: 'Liveness probe: succeeds while the process is running.',
    query: objectSchema({}),
    responseType: {},
    handle: async () => ({ body: '{"status":"ok"}' }),
  }),
  route({
    method: 'GET',
    path: '/readyz',
    priority,
    summary:
      'Readiness probe: returns 503 until the node has caught up, while only other members are current, after its removal or the expiry of its certificate, and during shutdown.',
    query: objectSchema({
      voter: [readFlag, 'Also return 503 unless the node is a voter.'],
      current: [readFlag, 'Also return 503 unless the node is current, even if no other is.'],
    }),
    responseType: {},
    async handle({ query }) {
      const status = context.node.status();
      if (status.stopping) throw new RegistryError('shuttingDown', 'this node is shutting down');
      if (status.retirement !== undefined)
        throw new RegistryError('shuttingDown', status.retirement);
      if (status.expiredCertificate !== undefined)
        throw new RegistryError('behind', status.expiredCertificate);
      if (!isServing(status)) throw new RegistryError('behind', 'this node has not caught up yet');
      if (status.outdated || (query.current === true && !status.current)) throw notCurrent();
      if (query.voter === true && !status.voter) {
        throw new RegistryError('behind', 'this node is not a voter: see rollcall members');
      }
      return { body: '{"status":"ok"}' };
    },
  }),
];
