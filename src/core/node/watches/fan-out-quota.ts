// The work that watchers get in each time slice, unless input is late. A node that is starved of
// CPU applies many revisions per iteration. With only a time limit, its watchers would fall ever
// further behind while it reports a current state (docs/design/overload.md).
import { nextRevision, type Revision } from '../../../shared/lib/ids.ts';
import type { RevisionChanges } from '../../registry/index.ts';
import type { WatchRing } from './watch-ring.ts';

/** One unit is a change read or a KiB sent, so this allows 256 small messages. */
const UNITS_PER_SLICE = 512;
const BYTES_PER_UNIT = 1024;
/** Changes scanned per step when searching for matching ones. */
const CHANGES_PER_STEP = 2048;

export class FanOutQuota {
  readonly #ring: WatchRing;
  #units = 0;

  constructor(ring: WatchRing) {
    this.#ring = ring;
  }

  get isSpent(): boolean {
    return this.#units >= UNITS_PER_SLICE;
  }

  /** Call at the start of each slice. */
  renew(): void {
    this.#units = 0;
  }

  countMessage({ length }: Uint8Array): void {
    this.#units += Math.ceil(length / BYTES_PER_UNIT);
  }

  /** Yields and counts the change groups from `from` on, until they contain `maxChanges` changes. */
  *readGroups(from: Revision, maxChanges = CHANGES_PER_STEP): Generator<RevisionChanges> {
    const ring = this.#ring;
    for (let at = from, read = 0; at <= ring.last && read < maxChanges; at = nextRevision(at)) {
      const group = ring.at(at);
      if (group === undefined) continue;
      read += group.changes.length;
      this.#units += group.changes.length;
      yield group;
    }
  }
}
