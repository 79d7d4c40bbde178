// Chooses the first revision of a new cluster epoch. It must exceed every revision of earlier
// epochs, including the unknown number issued after the backup was saved (docs/design/storage.md).
import { type Revision, revision } from '../../../shared/lib/ids.ts';

/**
 * Revisions reserved per millisecond of Unix time. No cluster issues a million per second, so all
 * revisions issued so far are below the current time multiplied by this, whichever backup each
 * epoch started from.
 */
const REVISIONS_PER_MS = 2 ** 10;
/**
 * If the clock-based revision does not exceed the highest known one, the clock is wrong, and the
 * epoch starts this far above the known revision. A cluster needs years to issue that many.
 */
const REVISION_JUMP = 2 ** 40;
/** The number of revisions that must remain for the new epoch, out of the 2^53 safe integers. */
const REVISION_HEADROOM = 2 ** 50;
const MAX_FIRST_REVISION = Number.MAX_SAFE_INTEGER - REVISION_HEADROOM;

export interface KnownRevisions {
  /** The revision of the state that the epoch starts from. */
  readonly from: number;
  /** Another revision known to have been issued, such as one seen by a client; 0 if none. */
  readonly above: number;
}

/**
 * Returns the revision of the epoch's initial state; its first change gets the next one. Throws if
 * there is no headroom, because the clock is centuries ahead or the revisions are exhausted.
 */
export function epochRevision({ from, above }: KnownRevisions, unixNowMs: number): Revision {
  const known = Math.max(from, above);
  const byClock = Math.floor(unixNowMs) * REVISIONS_PER_MS;
  // REVISION_JUMP is not added to a clock-based revision: revisions would then run ahead of the
  // clock, and a later epoch's clock-based revision could be lower.
  const first = byClock > known ? byClock : known + REVISION_JUMP;
  if (first <= MAX_FIRST_REVISION) return revision(first);
  const cause =
    first === byClock
      ? `the system clock reads ${new Date(unixNowMs).toISOString()}: correct it first`
      : `revision ${known} is too high to start another epoch`;
  throw new Error(`The revisions of the new cluster would begin at ${first}: ${cause}`);
}
