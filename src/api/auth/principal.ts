// Authentication and read authorization, shared by all APIs. A Principal is valid only in the event
// loop iteration that produced it, since grants may change afterwards. Writes are authorized by the
// state machine (`authorize` in registry/commands).
import { TOKEN_REMEDY } from '../../shared/model/protocol/error-catalogue.ts';
import type { ReadOptions, WriteOptions } from '../../core/ports/registry-node.ts';
import { anonymousOwner, type Owner, teamOf } from '../../shared/scheduling/fair-limit.ts';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import {
  type ApplyResult,
  type CommandBody,
  type Grant,
  isDnsOnly,
  isExpired,
  mayRead,
  type PresentedCredentials,
  type Authentication,
  resolveGrant,
  usesPreviousToken,
  type View,
} from '../../core/registry/index.ts';
import { AccessError } from './access-error.ts';
import type { CallContext, Caller } from './caller.ts';

/** An authenticated client. */
export interface Principal {
  /** Recorded with the client's changes; '' for an anonymous client while access control is off. */
  readonly name: string;
  /** Undefined while access control is off. */
  readonly grant: Grant | undefined;
}

/** Authenticates against local state. Throws AccessError if that fails. */
export const principalOf = (context: CallContext, caller: Caller): Principal =>
  toPrincipal(
    context,
    caller,
    resolveGrant(context.node.registry.grants, credentialsOf(caller), context.clock.unixNow()),
  );

function credentialsOf(caller: Caller): PresentedCredentials {
  const { token } = caller.credentials;
  const { actor, from } = caller.origin();
  return { digest: token.kind === 'token' ? token.digest : '', actor, from };
}

function toPrincipal(
  { clock, connections }: CallContext,
  caller: Caller,
  { enabled, grant }: Authentication,
): Principal {
  // With access control off, credentials only name the client and never cause a rejection.
  if (!enabled) return { name: grant?.name ?? caller.origin().actor, grant: undefined };
  const { token } = caller.credentials;
  if (token.kind === 'malformed') {
    throw new AccessError('unauthenticated', `authorization: ${token.problem}`);
  }
  if (grant === undefined) throw unauthenticatedError(caller);
  if (isDnsOnly(grant)) {
    const missing = token.kind === 'token' ? '' : 'no token was sent, and ';
    const problem = `${missing}the grant ${grant.name} permits only DNS queries: send a token with other permissions`;
    throw new AccessError('unauthenticated', problem);
  }
  if (isExpired(grant, clock.unixNow())) {
    const expiry = new Date(grant.expiresAtMs).toISOString();
    const problem = usesPreviousToken(grant)
      ? `this token of ${grant.name} was rotated, and expired at ${expiry}: use the new token`
      : `the grant ${grant.name} expired at ${expiry}`;
    throw new AccessError('unauthenticated', problem);
  }
  // Denied here rather than by each handler, so that a new call is closed to such a grant too.
  if (!mayRead(grant) && caller.acceptsBackupOnly !== true) {
    const problem = `the grant ${grant.name} permits only backups: send a token with other permissions`;
    throw new AccessError('permission_denied', problem);
  }
  if (caller.socket !== undefined) connections.identify(caller.socket, grant);
  return { name: grant.name, grant };
}

/** The owner that shared limits count a call for: its valid grant, or else its address. */
export function ownerOf({ node, clock }: CallContext, caller: Caller): Owner {
  const nowMs = clock.unixNow();
  const { enabled, grant } = resolveGrant(node.registry.grants, credentialsOf(caller), nowMs);
  const isValid = enabled && grant !== undefined && !isDnsOnly(grant) && !isExpired(grant, nowMs);
  return isValid
    ? { name: grant.name, issuer: grant.issuer, isAnonymous: false }
    : anonymousOwner(caller.origin().from);
}

function unauthenticatedError(caller: Caller): AccessError {
  if (caller.credentials.token.kind === 'token') {
    return new AccessError(
      'unauthenticated',
      'this token is unknown: it was mistyped, was revoked, or belongs to another cluster',
    );
  }
  const { actor } = caller.origin();
  const reason = actor === '' ? 'no token was sent' : `${actor} has no grant`;
  return new AccessError('unauthenticated', `${reason}: ${TOKEN_REMEDY}`);
}

const NO_MIN_REVISION = revision(0);

export interface AuthorizedRead {
  /** How stale the local state may be, in milliseconds. */
  readonly ageMs: number;
  readonly principal: Principal;
}

/** Waits for the requested read consistency, then authenticates the client. */
export async function authorizeRead(
  context: CallContext,
  options: ReadOptions,
  caller: Caller,
): Promise<AuthorizedRead> {
  const { ageMs } = await context.node.read(options);
  try {
    return { ageMs, principal: principalOf(context, caller) };
  } catch (error) {
    if (!(error instanceof AccessError) || options.consistency === 'linearizable') throw error;
  }
  // A grant just created through another node may not have been replicated here yet.
  await context.node.read({ ...options, consistency: 'linearizable' });
  return { ageMs: 0, principal: principalOf(context, caller) };
}

/**
 * Authenticates a call that needs no particular read consistency, such as a write or a heartbeat.
 * Asks the leader if local authentication fails.
 */
export async function resolvePrincipal(context: CallContext, caller: Caller): Promise<Principal> {
  try {
    return principalOf(context, caller);
  } catch (error) {
    if (!(error instanceof AccessError)) throw error;
  }
  return authenticateOnLeader(context, caller);
}

/**
 * Re-authenticates after the leader denied a request or reported the instances in the request as
 * unknown. If this node has not applied `minRevision` yet, it may have resolved the wrong
 * principal, or may not know yet that access control is enabled.
 */
export function reauthenticate(
  context: CallContext,
  caller: Caller,
  minRevision: Revision,
): Promise<Principal> {
  const isBehind = context.node.registry.revision < minRevision;
  return isBehind ? authenticateOnLeader(context, caller) : resolvePrincipal(context, caller);
}

async function authenticateOnLeader(context: CallContext, caller: Caller): Promise<Principal> {
  const auth = await context.node.authenticate(credentialsOf(caller), caller.shortWaitOptions);
  if (auth !== undefined) return toPrincipal(context, caller, auth);
  // This node is the leader, or the leader's version does not support the request. Fall back to a
  // linearizable read.
  const options = {
    consistency: 'linearizable',
    minRevision: NO_MIN_REVISION,
    maxStalenessMs: 0,
  } as const;
  return (await authorizeRead(context, { ...options, ...caller.shortWaitOptions }, caller))
    .principal;
}

/**
 * Submits a command on behalf of the client; `submit` receives the client's identity. The state
 * machine authorizes the command when it applies the entry. If the result shows that this node's
 * grants were stale, `submit` is called once more.
 */
export async function submitAsClient(
  context: CallContext,
  { command, requestId, fingerprint }: WriteIdentity,
  caller: Caller,
  submit: (options: WriteOptions, principal: Principal) => Promise<ApplyResult>,
): Promise<{ readonly result: ApplyResult; readonly principal: Principal }> {
  const isBootstrap = command.kind === 'makeGrant' && command.purpose !== 'create';
  const submitAs = async (principal: Principal) => {
    const { name: actor, grant } = principal;
    const { signal, deadline } = caller.shortWaitOptions;
    // Fields are listed explicitly: spreading would give each object its own V8 hidden class.
    const options: WriteOptions = {
      requestId,
      fingerprint,
      actor,
      from: caller.origin().from,
      grant: grant?.number,
      team: teamOf(grant),
      signal,
      deadline,
    };
    return { result: await submit(options, principal), principal };
  };
  // A client that creates the first grant, or replaces a lost one, has no grant.
  if (isBootstrap) return submitAs({ name: caller.origin().actor, grant: undefined });
  const outcome = await submitAs(await resolvePrincipal(context, caller));
  const { result, principal } = outcome;
  if (result.kind !== 'unknownCaller') return outcome;
  const current = await reauthenticate(context, caller, result.revision);
  return hasNewGrant(current, principal) ? submitAs(current) : outcome;
}

interface WriteIdentity extends Pick<WriteOptions, 'requestId' | 'fingerprint'> {
  readonly command: CommandBody;
}

/** True if the principal has a grant that `previous` did not have. */
export const hasNewGrant = ({ grant }: Principal, previous: Principal): boolean =>
  grant !== undefined && grant.number !== previous.grant?.number;

/** The namespaces and services that the principal may read; undefined means all. */
export const viewOf = ({ grant }: Principal): View | undefined => grant?.view;
