// The commands that create, change and revoke grants. Each command that changes a grant gets its
// own revision, with no instance changes.
import {
  BACKUP_RULE_LEVEL,
  DELEGATION_LEVEL,
  DNS_RULE_LEVEL,
  GRANTS_LEVEL,
  GRANT_AUTHORS_LEVEL,
  GRANT_CHANGES_LEVEL,
  NODE_RULE_LEVEL,
  REPORTED_CHECKS_LEVEL,
  ROTATION_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { NODE_ID_PREFIX } from '../../../shared/model/consul/stored-node.ts';
import {
  type Codec,
  convert,
  enumeration,
  flag,
  independent,
  list,
  optional,
  struct,
  text,
  uint,
} from '../../../shared/msgpack/codec.ts';
import { asList } from '../../../shared/msgpack/positional.ts';
import { isDelegateRule, isDnsRule, type Rule } from '../model/access-rule.ts';
import { effectiveGrant } from '../access/authorize.ts';
import {
  coversIssued,
  denyRules,
  followExpiry,
  revokeIssued,
  whyNotIssued,
} from '../access/delegation.ts';
import type {
  Audited,
  ChangeGrant,
  GrantRejection,
  MakeGrant,
  RevokeGrant,
  TokenChange,
} from '../model/grant-command.ts';
import { derivedGrants, withAuthor } from '../access/leak.ts';
import { MAX_PREVIOUS_TOKENS, rotated } from '../model/rotation.ts';
import { appendGrantChange } from '../state/grant-changes.ts';
import { apiViewOf, type Grant, isExpired, isOperator } from '../model/grant.ts';
import { dropGrant, enableAccessControl, MAX_GRANTS, putGrant } from '../state/grants.ts';
import type { GrantChange } from '../codec/grant-change-codec.ts';
import { credentialCodec, rulesCodec } from '../codec/grant-codec.ts';
import type { ApplyResult, CommandHeader } from '../model/command.ts';
import type { ApplyOutcome } from '../catalog/contract.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { CommandSpec } from './command-spec.ts';

export const makeGrant: CommandSpec<MakeGrant> = {
  authorize: (state, grant, { rules }) => denyRules(state, grant, undefined, rules),
  canSeeResult: isOperator,
  codec: [
    9,
    {
      name: text,
      credential: credentialCodec,
      rules: rulesCodec,
      expiresAtMs: uint,
      requestId: text,
      purpose: enumeration({ create: 0, bootstrap: 1, rebootstrap: 2 }),
      byPreviousToken: optional(flag),
    },
  ],
  level: (body) => Math.max(levelOfRules(body.rules), levelOfAudit(body)),
  sizeBytes: ({ rules }) => 256 * (2 + rules.length),
  needsDiskSpace: true,
  needsNoGrant: ({ purpose }) => purpose !== 'create',
  apply(state, header, body, at) {
    const { actor: createdBy, unixTimeMs: createdAtMs } = header;
    const { name, credential, rules, requestId } = body;
    const before = findGrant(state, name);
    const issuer = body.purpose === 'create' ? issuerOf(state, header) : undefined;
    const expiresAtMs = body.expiresAtMs || (issuer?.expiresAtMs ?? 0);
    const fields = {
      createdAtMs,
      expiresAtMs,
      createdBy,
      requestId,
      ...(issuer && { issuer: issuer.name }),
    };
    const grant = { name, number: at, credential, rules, view: apiViewOf(rules), ...fields };
    // The owner of an expired grant can still extend it.
    const isForeign = issuer !== undefined && before !== undefined && before.issuer !== issuer.name;
    const why = isForeign
      ? 'taken'
      : (whyNotGranted(state, body, createdAtMs) ?? whyNotIssued(state, grant));
    if (why !== undefined) return unchanged({ kind: 'notGranted', revision: state.revision, why });
    const issued = before === undefined ? [] : revokeIssued(state, name);
    putGrant(state, grant);
    if (body.purpose === 'bootstrap') enableAccessControl(state, createdAtMs);
    return commitGrant(
      state,
      header,
      { ...body, before, issued },
      { kind: 'granted', revision: at },
    );
  },
};

// For both rules and expiry, an empty list means unchanged.
const newRules = convert(
  rulesCodec,
  (rules: ChangeGrant['rules']) => rules ?? [],
  (rules) => (rules.length === 0 ? undefined : rules),
);
const newExpiry: Codec<number | undefined> = {
  encode: (expiresAtMs) => (expiresAtMs === undefined ? [] : [expiresAtMs]),
  decode: (wire, what) => list(uint).decode(asList(wire, what).slice(0, 1), what)[0],
};
const tokenChange = struct<TokenChange>('token change', {
  digest: text,
  overlapMs: uint,
  leakedSinceMs: optional(uint),
});

export const changeGrant: CommandSpec<ChangeGrant> = {
  authorize: (state, grant, { name, rules = [] }) =>
    denyRules(state, grant, findGrant(state, name), rules),
  canSeeResult: isOperator,
  codec: [
    10,
    {
      name: text,
      rules: newRules,
      expiresAtMs: newExpiry,
      token: optional(tokenChange),
      byPreviousToken: independent(flag),
    },
  ],
  level: (body) => Math.max(levelOfRules(body.rules ?? []), levelOfToken(body), levelOfAudit(body)),
  sizeBytes: ({ rules = [] }) => 256 * (2 + rules.length),
  needsDiskSpace: true,
  apply(state, header, body, at) {
    const before = findGrant(state, body.name);
    if (before === undefined) return unchanged({ kind: 'notFound', revision: state.revision });
    const { rules = before.rules, expiresAtMs = before.expiresAtMs } = body;
    const current = body.token ? rotated(before, body.token, header.unixTimeMs, at) : before;
    const grant = { ...current, rules, view: apiViewOf(rules), expiresAtMs };
    const why = whyNotChanged(state, body, grant);
    if (why !== undefined) return unchanged({ kind: 'notGranted', revision: state.revision, why });
    const author = { name: header.actor, atMs: header.unixTimeMs };
    putGrant(state, state.level < GRANT_AUTHORS_LEVEL ? grant : withAuthor(before, grant, author));
    const revoked = revokeDerived(state, before, body.token?.leakedSinceMs);
    const issued = followExpiry(state, before, expiresAtMs);
    return commitGrant(
      state,
      header,
      { ...body, before, issued, revoked },
      { kind: 'granted', revision: at },
    );
  },
};

export const revokeGrant: CommandSpec<RevokeGrant> = {
  authorize: (state, grant, { name }) => denyRules(state, grant, findGrant(state, name), []),
  canSeeResult: isOperator,
  codec: [11, { name: text, byPreviousToken: optional(flag) }],
  level: levelOfAudit,
  sizeBytes: () => 256,
  needsDiskSpace: false,
  apply(state, header, body, at) {
    const { name } = body;
    const before = findGrant(state, name);
    const existed = before !== undefined && dropGrant(state, name);
    if (!existed) return unchanged({ kind: 'revoked', revision: state.revision, existed });
    const change = { ...body, before, issued: revokeIssued(state, name) };
    return commitGrant(state, header, change, { kind: 'revoked', revision: at, existed });
  },
};

const findGrant = ({ grants }: RegistryState, name: string): Grant | undefined =>
  grants.byName.get(name)?.grant;

const unchanged = (result: ApplyResult): ApplyOutcome => ({ result, group: undefined });

function levelOfAudit({ byPreviousToken }: Audited): number {
  return byPreviousToken === undefined ? GRANTS_LEVEL : GRANT_AUTHORS_LEVEL;
}

function levelOfToken({ token }: ChangeGrant): number {
  if (token === undefined) return GRANTS_LEVEL;
  return token.leakedSinceMs === undefined ? ROTATION_LEVEL : GRANT_AUTHORS_LEVEL;
}

function revokeDerived(state: RegistryState, leaked: Grant, sinceMs?: number): readonly string[] {
  if (sinceMs === undefined) return [];
  const names = derivedGrants([...state.grants.byNumber.values()], leaked, sinceMs);
  for (const name of names) dropGrant(state, name);
  return names;
}

function levelOfRules(rules: readonly Rule[]): number {
  if (rules.some(isDelegateRule)) return DELEGATION_LEVEL;
  if (rules.some(({ service }) => service.startsWith(NODE_ID_PREFIX))) return NODE_RULE_LEVEL;
  if (rules.some(({ permissions }) => permissions.includes('backup'))) return BACKUP_RULE_LEVEL;
  return rules.some(isDnsRule) ? DNS_RULE_LEVEL : GRANTS_LEVEL;
}

/** The client's grant, if it acts through `delegate`. */
function issuerOf(state: RegistryState, header: CommandHeader): Grant | undefined {
  const grant = effectiveGrant(state, header.grant);
  return grant?.rules.some(isDelegateRule) && !isOperator(grant) ? grant : undefined;
}

function whyNotChanged(
  state: RegistryState,
  { rules, token }: ChangeGrant,
  after: Grant,
): GrantRejection | undefined {
  if (token !== undefined) {
    if (after.credential.kind !== 'token') return 'noToken';
    if (state.grants.byDigest.has(token.digest)) return 'tokenReused';
    if ((after.rotation?.previous.length ?? 0) > MAX_PREVIOUS_TOKENS) return 'tooManyTokens';
  }
  if (rules !== undefined && !coversIssued(state, after)) return 'neededByIssued';
  return whyNotIssued(state, after);
}

function whyNotGranted(
  state: RegistryState,
  body: MakeGrant,
  unixTimeMs: number,
): GrantRejection | undefined {
  const { grants } = state;
  const existing = findGrant(state, body.name);
  const isRetry = body.requestId !== '' && existing?.requestId === body.requestId;
  if (isRetry) return undefined;
  if (body.purpose === 'bootstrap' && grants.access !== undefined) return 'alreadyBootstrapped';
  if (body.purpose !== 'create') return undefined;
  if (existing !== undefined && !isExpired(existing, unixTimeMs)) return 'taken';
  if (isTokenInUse(state, body)) return 'taken';
  return existing === undefined && grants.byName.size >= MAX_GRANTS ? 'full' : undefined;
}

/** An adopted secret is chosen by the client, so another grant may already have it. */
function isTokenInUse({ level, grants }: RegistryState, { name, credential }: MakeGrant): boolean {
  if (level < REPORTED_CHECKS_LEVEL || credential.kind !== 'token') return false;
  const owner = grants.byDigest.get(credential.digest);
  return owner !== undefined && owner.name !== name;
}

/** Records the change in the audit log, and advances the revision to that of the result. */
function commitGrant(
  state: RegistryState,
  { unixTimeMs: atMs, actor, from }: CommandHeader,
  fields: Pick<GrantChange, 'name' | 'before' | 'issued' | 'revoked' | 'byPreviousToken'>,
  result: ApplyResult,
): ApplyOutcome {
  const { name, before, issued = [], revoked = [], byPreviousToken } = fields;
  const { revision } = result;
  if (state.level >= GRANT_CHANGES_LEVEL) {
    const change = { revision, name, atMs, actor, from, before, after: findGrant(state, name) };
    const entry = {
      ...change,
      ...(issued.length > 0 && { issued }),
      ...(revoked.length > 0 && { revoked }),
      byPreviousToken,
    };
    appendGrantChange(state.grants.auditLog, state.tracker, entry, state.level);
  }
  state.revision = revision;
  return { result, group: { revision, changes: [] } };
}
