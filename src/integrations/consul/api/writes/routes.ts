// The write routes of the Consul-compatible API.
import type { ConsulContext, ConsulRoute } from '../route.ts';
import { agentWriteRoutes } from './agent-routes.ts';
import { catalogWriteRoutes } from './catalog-routes.ts';
import { CheckLocator } from './check-locator.ts';
import { foreignIdWarner } from './foreign-ids.ts';

export function writeRoutes(listener: ConsulContext): readonly ConsulRoute[] {
  const context = {
    ...listener,
    checks: new CheckLocator(listener),
    onUnknownId: foreignIdWarner(listener),
  };
  return [...agentWriteRoutes(context), ...catalogWriteRoutes(context)];
}
