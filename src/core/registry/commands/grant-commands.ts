// The commands that create, change and revoke grants. Each command that changes a grant gets its
// own revision, with no instance changes.
import {
  BACKUP_RULE_LEVEL,
  DNS_RULE_LEVEL,
  GRANTS_LEVEL,
  GRANT_CHANGES_LEVEL,
  NODE_RULE_LEVEL,
  REPORTED_CHECKS_LEVEL,
} from '../../../shared/model/command-levels.ts';
import { NODE_ID_PREFIX } from '../../../shared/model/stored-node.ts';
import { type Codec, convert, enumeration, list, text, uint } from '../../../shared/lib/codec.ts';
import { asList } from '../../../shared/lib/positional.ts';
import { ALL_SERVICES, isDnsRule, type Rule } from '../access/access-rule.ts';
import { deniedResult } from '../access/authorize.ts';
import { appendGrantChange } from '../access/grant-changes.ts';
import { allowsAllOf, apiViewOf, type Grant, isExpired } from '../access/grant.ts';
import { dropGrant, enableAccessControl, putGrant } from '../access/grants.ts';
import type { GrantChange } from '../codec/grant-change-codec.ts';
import { credentialCodec, rulesCodec } from '../codec/grant-codec.ts';
import type {
  ApplyResult,
  ChangeGrant,
  CommandHeader,
  MakeGrant,
  RevokeGrant,
} from '../command.ts';
import type { ApplyOutcome } from '../contract.ts';
import type { RegistryState } from '../registry-state.ts';
import type { CommandSpec } from './command-spec.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
const MAX_GRANTS = 10_000;

const isOperator = (grant: Grant): boolean => allowsAllOf(grant, 'operate', ALL_SERVICES);

const operatorsOnly = {
  authorize: (state: RegistryState, grant: Grant) =>
    isOperator(grant) ? undefined : deniedResult(state, 'operate', '*'),
  canSeeResult: isOperator,
};

export const makeGrant: CommandSpec<MakeGrant> = {
  ...operatorsOnly,
  codec: [
    9,
    {
      name: text,
      credential: credentialCodec,
      rules: rulesCodec,
      expiresAtMs: uint,
      requestId: text,
      purpose: enumeration({ create: 0, bootstrap: 1, rebootstrap: 2 }),
    },
  ],
  level: ({ rules }) => levelOfRules(rules),
  sizeBytes: ({ rules }) => 256 * (2 + rules.length),
  needsDiskSpace: true,
  needsNoGrant: ({ purpose }) => purpose !== 'create',
  apply(state, header, body, at) {
    const { actor: createdBy, unixTimeMs: createdAtMs } = header;
    const { name, credential, rules, expiresAtMs, requestId } = body;
    const before = findGrant(state, name);
    const why = whyNotGranted(state, body, createdAtMs);
    if (why !== undefined) return unchanged({ kind: 'notGranted', revision: state.revision, why });
    const fields = { createdAtMs, expiresAtMs, createdBy, requestId };
    putGrant(state, { name, number: at, credential, rules, view: apiViewOf(rules), ...fields });
    if (body.purpose === 'bootstrap') enableAccessControl(state, createdAtMs);
    return commitGrant(state, header, { name, before }, { kind: 'granted', revision: at });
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

export const changeGrant: CommandSpec<ChangeGrant> = {
  ...operatorsOnly,
  codec: [10, { name: text, rules: newRules, expiresAtMs: newExpiry }],
  level: ({ rules = [] }) => levelOfRules(rules),
  sizeBytes: ({ rules = [] }) => 256 * (2 + rules.length),
  needsDiskSpace: true,
  apply(state, header, body, at) {
    const before = findGrant(state, body.name);
    if (before === undefined) return unchanged({ kind: 'notFound', revision: state.revision });
    const { name, rules = before.rules, expiresAtMs = before.expiresAtMs } = body;
    putGrant(state, { ...before, rules, view: apiViewOf(rules), expiresAtMs });
    return commitGrant(state, header, { name, before }, { kind: 'granted', revision: at });
  },
};

export const revokeGrant: CommandSpec<RevokeGrant> = {
  ...operatorsOnly,
  codec: [11, { name: text }],
  level: () => GRANTS_LEVEL,
  sizeBytes: () => 256,
  needsDiskSpace: false,
  apply(state, header, { name }, at) {
    const before = findGrant(state, name);
    const existed = before !== undefined && dropGrant(state, name);
    if (!existed) return unchanged({ kind: 'revoked', revision: state.revision, existed });
    return commitGrant(state, header, { name, before }, { kind: 'revoked', revision: at, existed });
  },
};

const findGrant = ({ grants }: RegistryState, name: string): Grant | undefined =>
  grants.byName.get(name)?.grant;

const unchanged = (result: ApplyResult): ApplyOutcome => ({ result, group: undefined });

function levelOfRules(rules: readonly Rule[]): number {
  if (rules.some(({ service }) => service.startsWith(NODE_ID_PREFIX))) return NODE_RULE_LEVEL;
  if (rules.some(({ permissions }) => permissions.includes('backup'))) return BACKUP_RULE_LEVEL;
  return rules.some(isDnsRule) ? DNS_RULE_LEVEL : GRANTS_LEVEL;
}

function whyNotGranted(
  state: RegistryState,
  body: MakeGrant,
  unixTimeMs: number,
): Extract<ApplyResult, { kind: 'notGranted' }>['why'] | undefined {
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
  { name, before }: Pick<GrantChange, 'name' | 'before'>,
  result: ApplyResult,
): ApplyOutcome {
  const { revision } = result;
  if (state.level >= GRANT_CHANGES_LEVEL) {
    const change = { revision, name, atMs, actor, from, before, after: findGrant(state, name) };
    appendGrantChange(state.grants.auditLog, state.tracker, change);
  }
  state.revision = revision;
  return { result, group: { revision, changes: [] } };
}
