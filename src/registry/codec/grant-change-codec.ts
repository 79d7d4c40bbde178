// Storage format of the grant audit log: one positional array per change, under
// `a/change/<revision>`. The old and new versions of the grant are encoded as in grant-codec.ts,
// without secrets.
import { type Revision, revision } from '../../lib/ids.ts';
import {
  bytesAt,
  uintAt,
  type Fields,
  asFields,
  MalformedArrayError,
  pack,
  textAt,
  unpack,
} from '../../lib/positional.ts';
import { type GrantFields, loadGrantFields, storeGrant } from './grant-codec.ts';

const FORMAT_VERSION = 1;
/** Zero-padded to the width of the highest revision, so that keys sort by revision. */
const REVISION_DIGITS = 16;

const KEY_PREFIX = 'a/change/';
export const grantChangeKey = (at: Revision): string =>
  `${KEY_PREFIX}${String(at).padStart(REVISION_DIGITS, '0')}`;
export const isGrantChange = (key: string): boolean => key.startsWith(KEY_PREFIX);

/** The change that one command made to one grant. */
export interface GrantChange {
  readonly revision: Revision;
  /** The grant's name. */
  readonly name: string;
  /** Unix time on the leader's clock, for display. */
  readonly atMs: number;
  /** The principal that requested the change, and its source address. */
  readonly actor: string;
  readonly from: string;
  /** Undefined if the grant did not exist. Token digests are blanked. */
  readonly before: GrantFields | undefined;
  /** Undefined if the grant was revoked. */
  readonly after: GrantFields | undefined;
}

export const storeGrantChange = (change: GrantChange): Uint8Array =>
  pack([
    FORMAT_VERSION,
    change.name,
    change.atMs,
    change.actor,
    change.from,
    change.before && storeGrant(withoutSecrets(change.before)),
    change.after && storeGrant(withoutSecrets(change.after)),
  ]);

/**
 * Blanks the token digest and request id, so that the audit log keeps neither after a revocation.
 */
function withoutSecrets(grant: GrantFields): GrantFields {
  const { credential } = grant;
  const redacted = credential.kind === 'token' ? { ...credential, digest: '' } : credential;
  return { ...grant, credential: redacted, requestId: '' };
}

/** The fields that queries filter on. */
export type GrantChangeFilterFields = Pick<GrantChange, 'revision' | 'name' | 'atMs'>;

/** Throws MalformedArrayError on invalid input. */
export const loadGrantChangeHead = (key: string, value: Uint8Array): GrantChangeFilterFields =>
  parseHead(key, unpackFields(value));

/** Throws MalformedArrayError. */
export function loadGrantChange(key: string, value: Uint8Array): GrantChange {
  const fields = unpackFields(value);
  const head = parseHead(key, fields);
  const { name } = head;
  return {
    ...head,
    actor: textAt(fields, 3, 'actor'),
    from: textAt(fields, 4, 'origin'),
    before: grantAt(fields, 5, name),
    after: grantAt(fields, 6, name),
  };
}

function unpackFields(value: Uint8Array): Fields {
  const fields = asFields(unpack(value), 7, 'grant change');
  if (fields[0] === FORMAT_VERSION) return fields;
  throw new MalformedArrayError('grant change: unknown format');
}

const parseHead = (key: string, fields: Fields): GrantChangeFilterFields => ({
  revision: revision(Number(key.slice(KEY_PREFIX.length))),
  name: textAt(fields, 1, 'grant name'),
  atMs: uintAt(fields, 2, 'unix time'),
});

const grantAt = (fields: Fields, position: number, name: string): GrantFields | undefined =>
  fields[position] === null ? undefined : loadGrantFields(name, bytesAt(fields, position, 'grant'));
