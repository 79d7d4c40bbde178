// The contexts that the API's handlers run in, with default limits.
import { pino } from 'pino';
import { sharedNamesGuard } from '../../../src/api/auth/shared-names.ts';
import type { CallContext } from '../../../src/api/handlers/caller.ts';
import { UnreadResponses } from '../../../src/api/handlers/unread-responses.ts';
import { ConnectionLimit } from '../../../src/net/listener/connection-limit.ts';
import type { RegistryNode } from '../../../src/ports/registry-node.ts';
import { systemClock } from '../../../src/server/system-clock.ts';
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
