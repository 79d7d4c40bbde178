// Authenticates a call before its handler decodes anything. Handlers still authorize, and check the
// credentials again at the revision that they read or change.
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { serviceNames } from '../../shared/schema/service-names.ts';
import { AccessError } from '../auth/access-error.ts';
import { principalOf, resolvePrincipal } from '../auth/principal.ts';
import type { Caller } from '../auth/caller.ts';
import { callerOf, type HandlerContext, failCall } from './call.ts';

/** The largest request that is decoded for an unauthenticated client. */
export const MAX_ANONYMOUS_BYTES = 65_536;

/** The methods that need no credentials: probing a node, joining, and creating the first token. */
const allowsAnonymous = (path: string): boolean =>
  path.startsWith(`/${serviceNames.health}/`) ||
  path === `/${serviceNames.cluster}/Status` ||
  path === `/${serviceNames.cluster}/AddMember` ||
  path === `/${serviceNames.access}/Bootstrap`;

/** A backup job also lists its own grant, to warn before the grant expires. */
const allowsBackupOnly = (path: string): boolean =>
  path === `/${serviceNames.cluster}/SaveSnapshot` || path === `/${serviceNames.access}/ListGrants`;

export function withAuth(context: HandlerContext, path: string, method: Method): Method {
  if (method.requests === 'many') {
    return {
      requests: 'many',
      begin(call) {
        if (isAuthenticated(context, call)) return method.begin(call);
        call.pause();
        void beginIfAllowed(context, call, () => {
          method.begin(call);
          call.resume();
        });
      },
    };
  }
  const anonymousBytes = allowsAnonymous(path) ? MAX_ANONYMOUS_BYTES : -1;
  const isBackup = allowsBackupOnly(path);
  return {
    requests: 'one',
    begin(call, request) {
      if (request.length <= anonymousBytes || isAuthenticated(context, call, isBackup))
        method.begin(call, request);
      else void beginIfAllowed(context, call, () => method.begin(call, request), isBackup);
    },
  };
}

function clientOf({ clock }: HandlerContext, call: Call, isBackup: boolean): Caller {
  const caller = callerOf(call, clock);
  return isBackup ? { ...caller, acceptsBackupOnly: true } : caller;
}

/** Checks the header and the client certificate against local state. */
export function isAuthenticated(context: HandlerContext, call: Call, isBackup = false): boolean {
  if (!context.node.registry.grants.enabled) return true;
  try {
    principalOf(context, clientOf(context, call, isBackup));
    return true;
  } catch (error) {
    if (error instanceof AccessError) return false;
    throw error;
  }
}

/** Authenticates through the leader, because a new grant may not have reached this node yet. */
async function beginIfAllowed(
  context: HandlerContext,
  call: Call,
  begin: () => void,
  isBackup = false,
): Promise<void> {
  try {
    await resolvePrincipal(context, clientOf(context, call, isBackup));
    if (!call.hasEnded) begin();
  } catch (error) {
    failCall(context, call, error);
  }
}
