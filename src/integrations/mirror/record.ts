// The ids and ownership of mirrored records.
import { createHash } from 'node:crypto';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { MIRROR_KEY } from '../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';

const MAX_ID_LENGTH = 128;
const INVALID_IN_ID = /[^A-Za-z0-9._:-]/g;
const HASH_DIGITS = 20;
/** How much of the source's id a hashed id keeps for readability. */
const READABLE_LENGTH = 40;

/** `NAME:ID`, with a hash if that is too long or invalid. Must not change between versions. */
export function localId(name: string, sourceId: string): string {
  const id = `${name}:${sourceId}`;
  if (id.length <= MAX_ID_LENGTH && id.search(INVALID_IN_ID) < 0) return id;
  const readable = sourceId.slice(0, READABLE_LENGTH).replaceAll(INVALID_IN_ID, '_');
  const hash = createHash('sha256').update(sourceId).digest('hex').slice(0, HASH_DIGITS);
  return `${name}:${readable}.${hash}`;
}

/** Whether the mirror could have chosen this id. A service definition's copy has an `@`. */
export const isLocalId = (name: string, id: string): boolean =>
  id.startsWith(`${name}:`) && !isCopyId(id);

/** `source` is the `origin.source` of a mirror whose records keep the ids that its source chose. */
export function isOwnedBy(name: string, instance: Instance__Output, source?: string): boolean {
  const { instance_id: id, metadata, origin } = instance;
  if (metadata[MIRROR_KEY] !== name) return false;
  return source === undefined ? isLocalId(name, id) : origin?.source === source && !isCopyId(id);
}
