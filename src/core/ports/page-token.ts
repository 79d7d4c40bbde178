// Pagination tokens, which hold the position in a list and the revision at which all its pages are
// read. Opaque to clients: base64url of a version, the cluster uuid, a digest of the query, the
// revision, the position and a checksum.
import { crc32 } from 'node:zlib';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { CLUSTER_BYTES } from '../../shared/model/protocol/token-cluster.ts';
import { DIGEST_BYTES, versionError } from './watch-token.ts';

/**
 * Identifies a paginated list. `selectorDigest` is `selectorDigest(selector)` for instances and
 * `digestOf(namespace)` for services (watch-token.ts).
 */
export interface PaginationScope {
  readonly clusterUuid: string;
  readonly selectorDigest: Uint8Array;
}
/**
 * The end of the previous page. `position` is the namespace, service name and, for instances,
 * instance id of its last item.
 */
export interface PagePoint {
  readonly revision: Revision;
  readonly position: readonly string[];
}

// The versions of resume tokens (watch-token.ts) go up to 100 at most, so the two kinds of token
// cannot be confused.
const VERSION = 101;
const CLUSTER_AT = 1;
const DIGEST_AT = CLUSTER_AT + CLUSTER_BYTES;
const REVISION_AT = DIGEST_AT + DIGEST_BYTES;
const POSITION_AT = REVISION_AT + 8;
const CHECKSUM_BYTES = 4;
/** Enough for the longest namespace, service name and instance id, with a margin. */
const MAX_TOKEN_CHARACTERS = 1024;

export function encodePageToken(scope: PaginationScope, point: PagePoint): string {
  const position = Buffer.from(JSON.stringify(point.position));
  const bytes = Buffer.alloc(POSITION_AT + position.length + CHECKSUM_BYTES);
  bytes[0] = VERSION;
  bytes.write(scope.clusterUuid, CLUSTER_AT, CLUSTER_BYTES, 'hex');
  bytes.set(scope.selectorDigest, DIGEST_AT);
  bytes.writeBigUInt64BE(BigInt(point.revision), REVISION_AT);
  bytes.set(position, POSITION_AT);
  const end = bytes.length - CHECKSUM_BYTES;
  bytes.writeUInt32BE(crc32(bytes.subarray(0, end)), end);
  return bytes.toString('base64url');
}

/**
 * Throws invalidArgument (`page_token`) if the token is malformed or belongs to another list, and
 * failedPrecondition if it is from another cluster. `parts` is the expected length of the position:
 * 3 for instances, 2 for services and 1 for the journal. Use `WatchHub.pin` to check that the
 * revision is still available.
 */
export function decodePageToken(text: string, scope: PaginationScope, parts: 1 | 2 | 3): PagePoint {
  if (text.length > MAX_TOKEN_CHARACTERS) throw malformed();
  const bytes = Buffer.from(text, 'base64url');
  const end = bytes.length - CHECKSUM_BYTES;
  if (end < POSITION_AT || bytes.toString('base64url') !== text) throw malformed();
  if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32BE(end)) throw malformed();
  const at = bytes.readBigUInt64BE(REVISION_AT);
  const version = bytes.readUInt8(0);
  if (version < VERSION) throw malformed();
  if (version > VERSION) throw versionError('page_token', version, VERSION);
  if (at > Number.MAX_SAFE_INTEGER) throw malformed();
  const digest = bytes.subarray(DIGEST_AT, DIGEST_AT + DIGEST_BYTES);
  if (!digest.equals(scope.selectorDigest)) {
    throw invalidArgument('page_token', 'was made for another list');
  }
  if (bytes.toString('hex', CLUSTER_AT, CLUSTER_AT + CLUSTER_BYTES) !== scope.clusterUuid) {
    throw new RegistryError('failedPrecondition', 'page_token: from another cluster; start over', {
      reason: 'page_token',
      field: 'page_token',
    });
  }
  const position = positionOf(bytes.toString('utf8', POSITION_AT, end));
  if (position.length !== parts) throw malformed();
  return { revision: revision(Number(at)), position };
}

function positionOf(text: string): readonly string[] {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    throw malformed();
  }
  if (!Array.isArray(parsed)) throw malformed();
  return parsed.map((part: unknown) => {
    if (typeof part !== 'string') throw malformed();
    return part;
  });
}

function malformed(): Error {
  return invalidArgument('page_token', 'is malformed');
}
