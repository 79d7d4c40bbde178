// Holds back the removal of most of a mirror's records. A token that has lost its permissions reads
// an empty list without an error, which looks the same as the removal of every instance.

const MIN_RECORDS = 10;
/** The time that instances get to register again in a source that has lost them. */
export const REMOVAL_HOLD_MS = 60_000;

export class RemovalGuard {
  /** Why removals are held back, or '' if they are not. */
  problem = '';
  readonly #side: string;

  /** `side` names the system whose instances the records copy. */
  constructor(side: string) {
    this.#side = side;
  }

  get isEngaged(): boolean {
    return this.problem !== '';
  }

  /**
   * `missing` of the mirror's `records` are due for removal. An engaged guard stays engaged below
   * `minRecords`, because records can also leave for other reasons.
   */
  update(missing: number, records: number, minRecords = MIN_RECORDS): void {
    const holds = 2 * missing > records && (records >= minRecords || this.isEngaged);
    const kept = `keeping ${missing} of ${records} records that ${this.#side} no longer lists`;
    const remedy =
      "check the token's permissions, or restart the mirror with --force to remove them";
    this.problem = holds ? `${kept}: ${remedy}` : '';
  }
}
