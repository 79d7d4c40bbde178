// Handlers that create, change and revoke grants. Tokens are generated here and appear only
// in the response; the Raft log stores their digests.
import { timingSafeEqual } from 'node:crypto';
import { ruleText } from '../../shared/input/access-rules.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import {
  type ChangeGrant,
  fingerprintOf,
  type GrantChange,
  type GrantFields,
  isDnsRule,
  isExpired,
  isOperator,
  overlapEndMs,
  type MakeGrant,
  type Credential,
  type Rule,
  usesPreviousToken,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { AccessError } from '../auth/access-error.ts';
import { isAdminHost } from '../auth/cluster-access.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { impactOf, mayManage } from './grant-impact.ts';
import { rejectionOf } from './grant-errors.ts';
import { digestOfToken, TOKEN_BYTES, deriveToken, formatToken } from '../auth/credentials.ts';
import { authorizeRead, type Principal, submitAsClient } from '../auth/principal.ts';
import type { ChangeGrantInput, CreateGrantInput, InputOf } from '../validation/request-types.ts';
import {
  checkDnsRules,
  checkIdempotency,
  parseGrant,
  parseGrantChange,
  parseGrantName,
} from '../validation/grant.ts';
import { staleRead } from '../validation/request.ts';
import { checkText } from '../../shared/model/values/text.ts';

/** `token` is '' if no new token was created. */
export type GrantResponse = MessageOf<'GrantResponse'>;

/** The public fields of a grant, which exclude the digest of its token. */
export const grantMessage = (grant: GrantFields): MessageOf<'Grant'> => ({
  name: grant.name,
  allow: grant.rules.map(ruleText),
  proof: grant.credential.kind,
  networks: grant.credential.kind === 'network' ? grant.credential.ranges : [],
  createdAtMs: grant.createdAtMs,
  expiresAtMs: grant.expiresAtMs,
  createdBy: grant.createdBy,
  issuer: grant.issuer ?? '',
  rotatedAtMs: grant.rotation?.atMs ?? 0,
  overlapEndsAtMs: overlapEndMs(grant),
  previousToken: false,
});

/** Name of the admin grant that bootstrapping creates, or recreates if its token is lost. */
const BOOTSTRAP_NAME = 'bootstrap';
const ADMIN_RULE: Rule = {
  permissions: ['read', 'register', 'deregister', 'operate'],
  namespace: '*',
  service: '*',
};
/** How long a grant change waits for all members to apply it. */
const APPLY_WAIT_MS = 1000;

export async function bootstrap(
  context: CallContext,
  input: InputOf<'BootstrapRequest'>,
  caller: Caller,
): Promise<GrantResponse> {
  const { proof: bootstrapSecret } = input;
  checkIdempotency(input, context.limits);
  if (bootstrapSecret === '') requireAdminHost(context, caller);
  else await checkBootstrapSecret(context, bootstrapSecret);
  const purpose =
    bootstrapSecret !== '' && (await isAccessEnabled(context, caller))
      ? 'rebootstrap'
      : 'bootstrap';
  const fields = { name: BOOTSTRAP_NAME, rules: [ADMIN_RULE], expiresAtMs: 0, purpose } as const;
  const request = { ...input, expiresInMs: 0, credential: undefined };
  const response = await create(context, fields, request, caller);
  const nowMs = context.clock.unixNow();
  const otherAdmins = context.node.registry.grants
    .all()
    .filter((one) => one.name !== BOOTSTRAP_NAME && isOperator(one) && !isExpired(one, nowMs))
    .map(({ name }) => name);
  return { ...response, otherAdmins };
}

export async function createGrant(
  context: CallContext,
  input: CreateGrantInput,
  caller: Caller,
): Promise<GrantResponse> {
  const { credential, ...fields } = parseGrant(input, context.limits, context.clock.unixNow());
  requireAdminHost(context, caller);
  if (credential?.kind === 'token')
    await checkAdoption(context, fields.name, credential.digest, caller);
  return create(context, { ...fields, purpose: 'create' }, { ...input, credential }, caller);
}

/** A grant of the same name is left to the state machine, which recognizes a retry. */
async function checkAdoption(
  context: CallContext,
  name: string,
  digest: string,
  caller: Caller,
): Promise<void> {
  const read = { ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions } as const;
  const { grant } = (await authorizeRead(context, read, caller)).principal;
  // Only a principal that may create grants may learn whether a secret is in use.
  if (grant !== undefined && !isOperator(grant)) {
    throw new AccessError(
      'permission_denied',
      `${grant.name} may not create grants with an adopted secret: that requires operate:*`,
    );
  }
  const { node } = context;
  const ownerName = node.registry.grants.byDigest(digest)?.name ?? name;
  if (ownerName === name) return;
  throw new RegistryError(
    'alreadyExists',
    `adopted_secret: is already the token of the grant ${ownerName}: change or revoke that grant`,
    { field: 'adopted_secret' },
  );
}

export async function changeGrant(
  context: CallContext,
  input: ChangeGrantInput,
  caller: Caller,
): Promise<GrantResponse> {
  const change = parseGrantChange(input, context.limits, context.clock.unixNow());
  requireAdminHost(context, caller);
  if (change.rules?.some(isDnsRule)) {
    // Only a principal that may change grants may learn from the error whether this is a network
    // grant.
    const mayChange = await mayManage(context, change.name, caller);
    const known = context.node.registry.grants.byName(change.name);
    if (mayChange && known !== undefined) checkDnsRules(change.rules, known.credential);
  }
  const { requestId } = input;
  const command = { kind: 'changeGrant', ...change } as const;
  const fingerprint = fingerprintOf({ ...command, expiresAtMs: rawExpiry(input) });
  const impact = change.rules && (await impactOf(context, change.name, change.rules, caller));
  const granted = await submitGrant(context, command, { requestId, fingerprint }, caller);
  return { ...responseOf(granted, ''), impact };
}

export async function revokeGrant(
  context: CallContext,
  input: InputOf<'RevokeGrantRequest'>,
  caller: Caller,
): Promise<MessageOf<'RevokeGrantResponse'>> {
  const { requestId } = input;
  checkText('request_id', requestId, context.limits.requestIdBytes);
  const name = parseGrantName(input.name);
  requireAdminHost(context, caller);
  const command = { kind: 'revokeGrant', name } as const;
  const impact = await impactOf(context, name, [], caller);
  const { result, principal } = await submitAsClient(
    context,
    { command, requestId, fingerprint: fingerprintOf(command) },
    caller,
    (options, client) => context.node.writes.execute(audited(command, client), options),
  );
  if (result.kind !== 'revoked') throw rejectionOf(result, principal);
  await waitForMembers(context, result.revision);
  if (!result.existed) return { ...result, impact: undefined, issued: [] };
  return { ...result, impact, issued: changeAt(context, result.revision)?.issued ?? [] };
}

export function changeAt({ node }: CallContext, revision: Revision): GrantChange | undefined {
  const query = { name: '', sinceMs: 0, beforeRevision: revision + 1, limit: 1 };
  return node.registry.grants.changes(query).find((change) => change.revision === revision);
}

/** Marks the command of a previous token for the audit log. */
const audited = <Body>(command: Body, { grant }: Principal): Body =>
  grant && usesPreviousToken(grant) ? { ...command, byPreviousToken: true } : command;

/** Request fields for a new grant. An undefined `credential` means a new token. */
interface GrantRequest extends Omit<CreateGrantInput, 'name' | 'allow' | 'networks' | 'proof'> {
  readonly credential: Credential | undefined;
}

async function create(
  context: CallContext,
  fields: Omit<MakeGrant, 'kind' | 'credential' | 'requestId'>,
  request: GrantRequest,
  caller: Caller,
): Promise<GrantResponse> {
  const { name } = fields;
  const { requestId, secret } = request;
  const token = request.credential === undefined ? newToken(context, name, request) : '';
  const credential = request.credential ?? tokenCredential(digestOfToken(token));
  // `MakeGrant.requestId` stays empty: if it matched, a retry would replace the grant's token.
  // Retries are deduplicated by the request id of the call instead.
  const command = { kind: 'makeGrant', credential, ...fields, requestId: '' } as const;
  // Values that are generated or computed per attempt are excluded from the fingerprint.
  const fixed = { purpose: 'create', expiresAtMs: rawExpiry(request) } as const;
  const isRandom = request.credential === undefined && secret === '';
  const stable = { ...command, ...fixed, credential: isRandom ? tokenCredential('') : credential };
  const call = { requestId, fingerprint: fingerprintOf(stable) };
  const granted = await submitGrant(context, command, call, caller);
  if (credential.kind !== 'token' || !hasOtherToken(granted, credential.digest))
    return responseOf(granted, token);
  throw new RegistryError(
    'alreadyExists',
    `name: an earlier attempt of this call created the grant, and only its response contained the token: if the token is lost, revoke ${name} and create it again`,
    { field: 'name' },
  );
}

export const newToken = (
  { secrets }: CallContext,
  name: string,
  { requestId, secret }: Pick<GrantRequest, 'requestId' | 'secret'>,
): string =>
  secret === '' ? formatToken(secrets.random(TOKEN_BYTES)) : deriveToken(secret, name, requestId);

interface Granted {
  readonly revision: Revision;
  /** The grant as it is now, which may be after later changes. */
  readonly grant: GrantFields;
}

export const hasOtherToken = ({ grant: { credential } }: Granted, digest: string): boolean =>
  credential.kind === 'token' && credential.digest !== digest;

export const responseOf = ({ revision, grant }: Granted, token: string): GrantResponse => ({
  revision,
  grant: grantMessage(grant),
  token,
  impact: undefined,
  otherAdmins: [],
  revoked: [],
  derived: [],
});

/** The expiry as requested. Unlike the computed expiry time, it is the same for every attempt. */
export const rawExpiry = ({
  expiresInMs,
  expiresAtMs = 0,
}: Pick<CreateGrantInput, 'expiresInMs' | 'expiresAtMs'>): number => expiresAtMs || expiresInMs;

const tokenCredential = (digest: string): Credential => ({ kind: 'token', digest });

export async function submitGrant(
  context: CallContext,
  command: MakeGrant | ChangeGrant,
  request: { readonly requestId: string; readonly fingerprint: string },
  caller: Caller,
): Promise<Granted> {
  const { node } = context;
  const { result, principal } = await submitAsClient(
    context,
    { command, ...request },
    caller,
    (options, client) => node.writes.execute(audited(command, client), options),
  );
  if (result.kind !== 'granted') throw rejectionOf(result, principal);
  const { revision } = result;
  await node.read({ ...staleRead(revision), ...caller.shortWaitOptions });
  await waitForMembers(context, revision);
  const grant = node.registry.grants.byName(command.name);
  if (grant === undefined)
    throw new RegistryError('notFound', `${command.name}: this grant has since been revoked`);
  return { revision, grant };
}

/**
 * Waits until every member has applied the revision, so that stale reads see it too. Times out if a
 * member is unavailable.
 */
async function waitForMembers({ node, clock }: CallContext, revision: Revision): Promise<void> {
  const barrier = { namespace: '', instanceId: '', revision };
  await node.drains.wait(barrier, { untilMs: clock.now() + APPLY_WAIT_MS });
}

/**
 * Uses a linearizable read, because the result decides between a first bootstrap and replacing a
 * lost token.
 */
async function isAccessEnabled({ node }: CallContext, caller: Caller): Promise<boolean> {
  await node.read({ ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions });
  return node.registry.grants.enabled;
}

/** While access control is off, being on the node's host is sufficient authorization. */
export function requireAdminHost(context: CallContext, caller: Caller): void {
  if (context.node.registry.grants.enabled || isAdminHost(context, caller)) return;
  throw new AccessError(
    'permission_denied',
    "the first grant must be created from the node's own host: run rollcall token bootstrap on the host of a member",
  );
}

/** Rejects unless `secret` equals the bootstrap secret in this node's data directory. */
async function checkBootstrapSecret({ secrets }: CallContext, secret: string): Promise<void> {
  const [given, expected] = [secret, await secrets.bootstrapSecret()].map((one) =>
    Buffer.from(digestOfToken(one)),
  );
  if (given !== undefined && expected !== undefined && timingSafeEqual(given, expected)) return;
  throw new AccessError(
    'permission_denied',
    'proof: does not match the data directory of this node: run rollcall token bootstrap --data-dir on its host, with the address of the same node',
  );
}
