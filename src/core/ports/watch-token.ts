// Resume tokens, which hold a watcher's position and are valid on every node of the cluster. Opaque
// to clients: base64url of a version, the cluster uuid (which identifies the epoch), the selector
// digest, a flag, the revision and a checksum. Version 2 adds a digest of the visible scope before
// the checksum, for watchers with restricted access.
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import { CLUSTER_AT, CLUSTER_BYTES } from '../../shared/model/protocol/token-cluster.ts';
import { canonicalSelector, type Selector } from '../registry/index.ts';

/** A decoded token. `more` is set if it was issued partway through a full state transfer. */
export interface ResumePoint {
  readonly clusterUuid: string;
  readonly selectorDigest: Uint8Array;
  readonly revision: Revision;
  readonly more: boolean;
  /** Digest of the watcher's visible scope; absent if unrestricted. */
  readonly viewDigest?: Uint8Array | undefined;
}

export const DIGEST_BYTES = 8;
const PLAIN_VERSION = 1;
const VIEW_VERSION = 2;
/** Higher versions are reserved for page tokens. */
const LAST_VERSION = 100;
const FLAG_MORE = 1;
const DIGEST_AT = CLUSTER_AT + CLUSTER_BYTES;
const FLAGS_AT = DIGEST_AT + DIGEST_BYTES;
const REVISION_AT = FLAGS_AT + 1;
const VIEW_AT = REVISION_AT + 8;
const CHECKSUM_BYTES = 4;
/** Length limit for tokens of any version, checked before decoding. */
const MAX_CHARACTERS = 256;

/** A 64-bit digest of the canonical selector, independent of field order and visible scope. */
export function selectorDigest(selector: Selector): Uint8Array {
  return digestOf(canonicalSelector({ ...selector, view: undefined }));
}

/** A 64-bit digest of any text that a token is bound to. */
export function digestOf(text: string): Uint8Array {
  return createHash('sha256').update(text).digest().subarray(0, DIGEST_BYTES);
}

export function encodeResumeToken(point: ResumePoint): string {
  const { viewDigest } = point;
  const checksumAt = VIEW_AT + (viewDigest === undefined ? 0 : DIGEST_BYTES);
  // Pooled, because an ArrayBuffer for each message is slow to allocate and to collect.
  const bytes = Buffer.allocUnsafe(checksumAt + CHECKSUM_BYTES).fill(0);
  bytes[0] = viewDigest === undefined ? PLAIN_VERSION : VIEW_VERSION;
  bytes.write(point.clusterUuid, CLUSTER_AT, CLUSTER_BYTES, 'hex');
  bytes.set(point.selectorDigest, DIGEST_AT);
  bytes[FLAGS_AT] = point.more ? FLAG_MORE : 0;
  bytes.writeBigUInt64BE(BigInt(point.revision), REVISION_AT);
  if (viewDigest !== undefined) bytes.set(viewDigest, VIEW_AT);
  bytes.writeUInt32BE(crc32(bytes.subarray(0, checksumAt)), checksumAt);
  return bytes.toString('base64url');
}

/** Throws invalidArgument if the token is malformed or belongs to another selector. */
export function decodeResumeToken(text: string, expectedDigest: Uint8Array): ResumePoint {
  if (text.length > MAX_CHARACTERS) throw malformed();
  const bytes = Buffer.from(text, 'base64url');
  const end = bytes.length - CHECKSUM_BYTES;
  if (end < 1 || bytes.toString('base64url') !== text) throw malformed();
  if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32BE(end)) throw malformed();
  const version = bytes.readUInt8(0);
  if (version < PLAIN_VERSION || version > LAST_VERSION) throw malformed();
  if (version > VIEW_VERSION) throw versionError('resume_token', version, VIEW_VERSION);
  if (end !== VIEW_AT + (version === VIEW_VERSION ? DIGEST_BYTES : 0)) throw malformed();
  const flags = bytes[FLAGS_AT] ?? 0;
  const at = bytes.readBigUInt64BE(REVISION_AT);
  if (flags > FLAG_MORE || at > Number.MAX_SAFE_INTEGER) throw malformed();
  const digest = bytes.subarray(DIGEST_AT, DIGEST_AT + DIGEST_BYTES);
  if (!digest.equals(expectedDigest)) {
    throw invalidArgument('resume_token', 'was made for another selector');
  }
  return {
    clusterUuid: bytes.toString('hex', CLUSTER_AT, CLUSTER_AT + CLUSTER_BYTES),
    selectorDigest: digest,
    revision: revision(Number(at)),
    more: flags === FLAG_MORE,
    ...(version === VIEW_VERSION ? { viewDigest: bytes.subarray(VIEW_AT, end) } : {}),
  };
}

/**
 * The error for an unsupported token version. All versions put the version first and the checksum
 * last, so such a token can be distinguished from a malformed one.
 */
export function versionError(field: string, found: number, known: number): Error {
  return invalidArgument(
    field,
    `is of version ${found}, this node reads version ${known}: start without a token, or use a node of the version that issued it`,
  );
}

function malformed(): Error {
  return invalidArgument('resume_token', 'is malformed');
}
