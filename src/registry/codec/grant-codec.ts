// Encodes grants as positional arrays for the log and the state store. Each grant is stored under
// `a/grant/<name>`; `a/access/closed` holds the time at which access control was enabled.
import { revision } from '../../lib/ids.ts';
import {
  uintAt,
  type Fields,
  asFields,
  asList,
  MalformedArrayError,
  pack,
  textAt,
  unpack,
} from '../../lib/positional.ts';
import { PERMISSIONS, type Permission, type Rule } from '../access/access-rule.ts';
import { apiViewOf, type Grant, type Credential } from '../access/grant.ts';

const FORMAT_VERSION = 1;
const CREDENTIAL = { token: 1, certificate: 2, network: 3 } as const satisfies Record<
  Credential['kind'],
  number
>;

export const ACCESS_CONTROL_ENABLED_KEY = 'a/access/closed';
export const grantKey = (name: string): string => `a/grant/${name}`;

export const storeAccess = (sinceMs: number): Uint8Array => pack([FORMAT_VERSION, sinceMs]);

/** Returns the Unix time at which access control was enabled. */
export const loadAccess = (value: Uint8Array): number =>
  uintAt(unpackVersioned(value, 2), 1, 'time of access control');

/** A grant without the fields derived from its rules. */
export type GrantFields = Omit<Grant, 'view'>;

export function storeGrant(grant: GrantFields): Uint8Array {
  const { number, credential, rules, createdAtMs, expiresAtMs, createdBy, requestId } = grant;
  return pack([
    FORMAT_VERSION,
    number,
    encodeCredential(credential),
    rules.map(ruleToArray),
    createdAtMs,
    expiresAtMs,
    createdBy,
    requestId,
  ]);
}

export function loadGrant(name: string, value: Uint8Array): Grant {
  const grant = loadGrantFields(name, value);
  return { ...grant, view: apiViewOf(grant.rules) };
}

export function loadGrantFields(name: string, value: Uint8Array): GrantFields {
  const fields = unpackVersioned(value, 8);
  return {
    name,
    number: revision(uintAt(fields, 1, 'grant number')),
    credential: decodeCredential(fields[2]),
    rules: rulesAt(fields, 3),
    createdAtMs: uintAt(fields, 4, 'grant creation time'),
    expiresAtMs: uintAt(fields, 5, 'grant expiry'),
    createdBy: textAt(fields, 6, 'grant creator'),
    requestId: textAt(fields, 7, 'request id'),
  };
}

function unpackVersioned(value: Uint8Array, length: number): Fields {
  const fields = asFields(unpack(value), length, 'grant');
  const version = uintAt(fields, 0, 'grant format');
  if (version === FORMAT_VERSION) return fields;
  throw new MalformedArrayError(`grant: format ${version}, this version reads ${FORMAT_VERSION}`);
}

export function encodeCredential(credential: Credential): readonly unknown[] {
  switch (credential.kind) {
    case 'token':
      return [CREDENTIAL.token, credential.digest];
    case 'certificate':
      return [CREDENTIAL.certificate];
    case 'network':
      return [CREDENTIAL.network, credential.ranges];
  }
}

export function decodeCredential(value: unknown): Credential {
  const fields = asList(value, 'credential');
  switch (fields[0]) {
    case CREDENTIAL.token:
      return { kind: 'token', digest: textAt(asFields(fields, 2, 'credential'), 1, 'digest') };
    case CREDENTIAL.certificate:
      asFields(fields, 1, 'credential');
      return { kind: 'certificate' };
    case CREDENTIAL.network: {
      const ranges = asList(asFields(fields, 2, 'credential')[1], 'ranges');
      return { kind: 'network', ranges: ranges.map((_, at) => textAt(ranges, at, 'range')) };
    }
    default:
      throw new MalformedArrayError('credential: unknown kind');
  }
}

/** Permissions are encoded as a bitmask of their indexes in PERMISSIONS. */
export const ruleToArray = ({ permissions, namespace, service }: Rule): readonly unknown[] => [
  permissions.reduce((bits, permission) => bits | (1 << PERMISSIONS.indexOf(permission)), 0),
  namespace,
  service,
];

export function rulesAt(fields: Fields, position: number): readonly Rule[] {
  return asList(fields[position], 'rules').map((value) => {
    const rule = asFields(value, 3, 'rule');
    return {
      permissions: decodePermissions(uintAt(rule, 0, 'permissions')),
      namespace: textAt(rule, 1, 'namespace'),
      service: textAt(rule, 2, 'service'),
    };
  });
}

function decodePermissions(bits: number): readonly Permission[] {
  if (bits > 0 && bits < 1 << PERMISSIONS.length) {
    return PERMISSIONS.filter((_, bit) => (bits & (1 << bit)) !== 0);
  }
  throw new MalformedArrayError('permissions: empty or unknown');
}
