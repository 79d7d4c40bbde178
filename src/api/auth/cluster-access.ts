// Authorization of cluster-wide operations. With access control off, membership changes are
// accepted from the node's own host, or from any host with --allow-remote-admin. With access
// control on, they require the `operate` permission on all services. A node that an operator has
// already added as a member may always join, and with --autopilot so may a node that presents its
// own node certificate.
import { revision } from '../../shared/lib/ids.ts';
import type { Member, MemberChange } from '../../core/ports/peer-protocol.ts';
import type { Consistency } from '../../core/ports/registry-node.ts';
import { allowsAllOf, isOperator } from '../../core/registry/index.ts';
import { AccessError, missingPermission } from './access-error.ts';
import type { CallContext, Caller } from './caller.ts';
import { type Principal, principalOf, authorizeRead } from './principal.ts';
import { reauthorizeStream } from './stream-reauthorization.ts';
import { isThisHost } from './local-client.ts';

const ALL_SERVICES = { namespace: '*', service: '*' } as const;
/**
 * The state machine does not authorize cluster-wide operations, so they need a linearizable read: a
 * lagging node may not know that a permission was revoked or that access control is enabled.
 */
const LINEARIZABLE = {
  consistency: 'linearizable',
  minRevision: revision(0),
  maxStalenessMs: 0,
} as const;

/** Authorizes a membership change. Rejects with AccessError. */
export async function authorizeMemberChange(
  context: CallContext,
  caller: Caller,
  change: MemberChange,
): Promise<void> {
  const { node } = context;
  const isSelfJoin = change.kind === 'add' && change.member.incarnation !== '';
  if (isSelfJoin && isPreAdded(change.member, node.status().members)) return;
  const isCertified = isSelfJoin && caller.origin().actor === `node ${change.member.nodeId}`;
  if (isCertified && context.admitsCertifiedNodes === true) return;
  await node.read({ ...LINEARIZABLE, ...caller.shortWaitOptions });
  const { enabled } = node.registry.grants;
  if (enabled && !isSelfJoin) return checkOperator(principalOf(context, caller));
  if (!enabled && isAdminHost(context, caller)) return;
  if (isSelfJoin) {
    const { nodeId } = change.member;
    // The same text whether or not the name is in use, because the client is not authenticated.
    const hint = `run rollcall member add NAME PEER_ADDRESS CLIENT_ADDRESS first, after rollcall member remove ${nodeId} if it replaces a member of that name`;
    throw new AccessError(
      'permission_denied',
      `no new member with this name and these addresses has been added: ${enabled ? hint : `on the host of a member ${hint}, or start the members with --allow-remote-admin`}`,
    );
  }
  throw new AccessError(
    'permission_denied',
    "membership changes are accepted only from the node's own host: run the command on the host of a member, or start the members with --allow-remote-admin",
  );
}

/**
 * Authorizes a cluster-wide operation (members, grants). Allows every client while access control
 * is off.
 */
export async function authorizeOperator(context: CallContext, caller: Caller): Promise<void> {
  checkOperator(await currentPrincipal(context, caller));
}

/**
 * Authorizes a backup, and calls `onLost` if the client loses the permission later. Resolves with a
 * function that unsubscribes.
 */
export async function authorizeBackup(
  context: CallContext,
  client: Caller,
  consistency: Consistency,
  onLost: (error: unknown) => void,
): Promise<() => void> {
  const caller: Caller = { ...client, acceptsBackupOnly: true };
  const principal = await currentPrincipal(context, caller, consistency);
  if (!mayBackUp(principal)) throw noBackupError(principal);
  return reauthorizeStream(context, caller, {
    onChanged(changed) {
      if (!mayBackUp(changed)) onLost(noBackupError(changed));
    },
    onLost,
  });
}

async function currentPrincipal(
  context: CallContext,
  caller: Caller,
  consistency: Consistency = 'linearizable',
): Promise<Principal> {
  const options = { ...LINEARIZABLE, ...caller.shortWaitOptions, consistency };
  return (await authorizeRead(context, options, caller)).principal;
}

const mayBackUp = (principal: Principal): boolean =>
  mayOperate(principal) ||
  (principal.grant !== undefined && allowsAllOf(principal.grant, 'backup', ALL_SERVICES));

const noBackupError = ({ name }: Principal): AccessError =>
  new AccessError(
    'permission_denied',
    `${name} has no permission to save a backup: that requires backup:* or operate:*`,
  );

export function checkOperator(principal: Principal): void {
  if (mayOperate(principal)) return;
  throw missingPermission(principal.name, 'operate', '*');
}

const mayOperate = ({ grant }: Principal): boolean => grant === undefined || isOperator(grant);

/** True if the client's host may administer the cluster while access control is off. */
export const isAdminHost = ({ allowRemoteAdmin }: CallContext, caller: Caller): boolean =>
  allowRemoteAdmin || isThisHost(caller.peer());

/**
 * True if an operator has added the node with these addresses, and the member has either no
 * incarnation yet or that of the joining node (a retried join).
 */
function isPreAdded(joining: Member, members: readonly Member[]): boolean {
  const known = members.find((member) => member.nodeId === joining.nodeId);
  if (known === undefined) return false;
  const { incarnation, peerAddress, clientAddress } = known;
  return (
    (incarnation === '' || incarnation === joining.incarnation) &&
    peerAddress === joining.peerAddress &&
    clientAddress === joining.clientAddress
  );
}
