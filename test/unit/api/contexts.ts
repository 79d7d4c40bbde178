// The contexts that the API's handlers run in, with default limits.
import { pino } from 'pino';
import { sharedNamesGuard } from '../../../src/integrations/consul/api/shared-names.ts';
import type { CallContext } from '../../../src/api/auth/caller.ts';
import { UnreadResponses } from '../../../src/api/listener/unread-responses.ts';
import { ConnectionLimit } from '../../../src/api/listener/connection-limit.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { systemClock } from '../../../src/programs/server/system-clock.ts';
import { defaultLimits } from '../../support/default-limits.ts';
import { secrets } from '../../support/secrets.ts';

type Host = Pick<CallContext, 'node'> & Partial<Pick<CallContext, 'clock'>>;

/** For a client that may administer the cluster. */
export function adminContext({ node, clock = systemClock }: Host): CallContext {
  const connections = new ConnectionLimit(defaultLimits.connections);
  const unread = new UnreadResponses(clock);
  return {
    node,
    clock,
    connections,
    unread,
    limits: defaultLimits,
    allowRemoteAdmin: true,
    secrets,
    registrationGuard: sharedNamesGuard,
  };
}

/** For a listener. Its log lines are passed to `write`. */
export function listenerContext(node: RegistryNode, write: (line: string) => unknown) {
  const log = pino({}, { write });
  return { ...adminContext({ node }), allowRemoteAdmin: false, log, version: '9.9.9' };
}
