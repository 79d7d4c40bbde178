// Filters node status by permission. Basic health is public, because health checks and load
// balancers send no token and must keep working once access control is enabled. The member list
// requires authentication, and registry-wide figures require read access to all services.
import type { Member } from '../../core/ports/peer-protocol.ts';
import { clusterDigest } from '../../shared/model/access/cluster-digest.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { AccessError, missingPermission } from '../auth/access-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { type Principal, principalOf, resolvePrincipal, viewOf } from '../auth/principal.ts';

export interface StatusContext extends CallContext {
  /** The Rollcall version. */
  readonly version: string;
}

/** `withheld` names the hidden fields, so that clients do not mistake their defaults for data. */
export type VisibleStatus = MessageOf<'StatusResponse', number | null>;

/**
 * The registry-wide figures. `held` describes the removals that the expiry brake delays, and
 * `command_level_awaits` lists what keeps the cluster from raising its command level.
 */
const GLOBAL_FIELDS = [
  'state_hash',
  'instances',
  'watches',
  'problems',
  'command_level_awaits',
  'checked_instances',
  'held',
  'warnings',
] as const;

export const memberMessage = (member: Member): MessageOf<'Member'> => ({
  ...member,
  httpAddress: member.httpAddress ?? '',
  replica: member.replica === true,
});

export function statusFor(context: StatusContext, caller: Caller, withUuid = false): VisibleStatus {
  const principal = principalIfAny(context, caller);
  const readsAll = principal !== undefined && viewOf(principal) === undefined;
  const showsUuid =
    readsAll && (withUuid || caller.isHttp === true || principal.grant === undefined);
  const { learner, role, members, ...others } = context.node.status();
  const status: VisibleStatus = {
    ...others,
    clusterUuid: showsUuid ? others.clusterUuid : clusterDigest(others.clusterUuid),
    version: context.version,
    dnsZone: context.dnsZone ?? '',
    diskFreeBytes: others.diskFreeBytes ?? 0,
    role: learner ? 'learner' : role === 'preCandidate' ? 'candidate' : role,
    members: members.map(memberMessage),
    warnings: [],
    withheld: [],
  };
  if (readsAll) return status;
  const zeroed = { instances: null, watches: null, checkedInstances: null, held: undefined };
  const visible = { ...status, ...zeroed, stateHash: '', problems: [], commandLevelAwaits: [] };
  if (principal !== undefined) return { ...visible, withheld: GLOBAL_FIELDS };
  return { ...visible, members: [], withheld: [...GLOBAL_FIELDS, 'members'] };
}

function principalIfAny(context: CallContext, caller: Caller): Principal | undefined {
  try {
    return principalOf(context, caller);
  } catch (error) {
    if (error instanceof AccessError) return undefined;
    throw error;
  }
}

/** Authorizes access to registry-wide figures. Rejects with AccessError. */
export async function authorizeStats(context: CallContext, caller: Caller): Promise<void> {
  const principal = await resolvePrincipal(context, caller);
  if (viewOf(principal) === undefined) return;
  throw missingPermission(principal.name, 'read', '*');
}
