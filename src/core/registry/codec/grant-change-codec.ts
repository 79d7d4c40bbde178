// Storage format of the grant audit log: one positional array per change, under
// `a/change/<revision>`. The old and new versions of the grant are encoded as in grant-codec.ts,
// without secrets.
import {
  binary,
  flag,
  independent,
  list,
  maybe,
  optional,
  refine,
  text,
  uint,
  versioned,
} from '../../../shared/msgpack/codec.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import { type GrantFields, loadGrantFields, storeGrant } from './grant-codec.ts';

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
  /** The grants that it issued, and that were revoked with it or got its new expiry. */
  readonly issued?: readonly string[] | undefined;
  /** The grants that were revoked because its token had leaked. */
  readonly revoked?: readonly string[] | undefined;
  readonly byPreviousToken?: boolean | undefined;
}

interface StoredFields extends Omit<GrantChange, 'revision' | 'before' | 'after'> {
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
}

const names = refine(list(text), ({ length }) => length > 0, 'empty');

const stored = versioned<StoredFields>('grant change', {
  name: text,
  atMs: uint,
  actor: text,
  from: text,
  before: maybe(binary),
  after: maybe(binary),
  issued: optional(names),
  revoked: independent(names),
  byPreviousToken: independent(flag),
});

export const storeGrantChange = (change: GrantChange): Uint8Array =>
  stored.store({
    ...change,
    before: change.before && storeGrant(withoutSecrets(change.before)),
    after: change.after && storeGrant(withoutSecrets(change.after)),
  });

const revisionOf = (key: string): Revision => revision(Number(key.slice(KEY_PREFIX.length)));

/**
 * Blanks the token digest and request id, so that the audit log keeps neither after a revocation.
 */
function withoutSecrets(grant: GrantFields): GrantFields {
  const { credential, rotation } = grant;
  const redacted = credential.kind === 'token' ? { ...credential, digest: '' } : credential;
  const previous = rotation?.previous.map((one) => ({ ...one, digest: '' })) ?? [];
  return {
    ...grant,
    credential: redacted,
    requestId: '',
    rotation: rotation && { ...rotation, previous },
  };
}

/** Throws MalformedArrayError. */
export function loadGrantChange(key: string, value: Uint8Array): GrantChange {
  const { before, after, ...change } = stored.load(value);
  return {
    revision: revisionOf(key),
    ...change,
    before: before && loadGrantFields(change.name, before),
    after: after && loadGrantFields(change.name, after),
  };
}
