// Encodes grants as positional arrays for the log and the state store. Each grant is stored under
// `a/grant/<name>`; `a/access/closed` holds the time at which access control was enabled.
import {
  convert,
  independent,
  list,
  optional,
  refine,
  revisionField,
  struct,
  text,
  uint,
  union,
  versioned,
} from '../../../shared/msgpack/codec.ts';
import { PERMISSIONS, type Rule } from '../model/access-rule.ts';
import {
  apiViewOf,
  type Author,
  type Credential,
  type Grant,
  type PreviousToken,
  type Rotation,
} from '../model/grant.ts';

export const ACCESS_CONTROL_ENABLED_KEY = 'a/access/closed';
export const grantKey = (name: string): string => `a/grant/${name}`;

const access = versioned('access record', { sinceMs: uint });

export const storeAccess = (sinceMs: number): Uint8Array => access.store({ sinceMs });

/** Returns the Unix time at which access control was enabled. */
export const loadAccess = (value: Uint8Array): number => access.load(value).sinceMs;

export const credentialCodec = union<Credential>('credential', {
  token: [1, { digest: text }],
  certificate: [2, {}],
  network: [3, { ranges: list(text) }],
});

/** Permissions are encoded as a bitmask of their indexes in PERMISSIONS. */
const permissions = convert(
  refine(uint, (bits) => bits > 0 && bits < 1 << PERMISSIONS.length, 'empty or unknown'),
  (all: Rule['permissions']) =>
    all.reduce((bits, one) => bits | (1 << PERMISSIONS.indexOf(one)), 0),
  (bits) => PERMISSIONS.filter((_, bit) => (bits & (1 << bit)) !== 0),
);

export const rulesCodec = list(
  struct<Rule>('rule', { permissions, namespace: text, service: text }),
);

/** A grant without the fields derived from its rules. */
export type GrantFields = Omit<Grant, 'view'>;

const previousToken = struct<PreviousToken>('previous token', { digest: text, expiresAtMs: uint });

const storedGrant = versioned<Omit<GrantFields, 'name'>>('grant', {
  number: revisionField,
  credential: credentialCodec,
  rules: rulesCodec,
  createdAtMs: uint,
  expiresAtMs: uint,
  createdBy: text,
  requestId: text,
  issuer: optional(text),
  rotation: independent(
    struct<Rotation>('rotation', { atMs: uint, previous: list(previousToken) }),
  ),
  authors: independent(list(struct<Author>('author', { name: text, atMs: uint }))),
});

export const storeGrant = (grant: GrantFields): Uint8Array => storedGrant.store(grant);

export function loadGrantFields(name: string, value: Uint8Array): GrantFields {
  return { name, ...storedGrant.load(value) };
}

export function loadGrant(name: string, value: Uint8Array): Grant {
  const grant = loadGrantFields(name, value);
  return { ...grant, view: apiViewOf(grant.rules) };
}
