// The type of an incident: something that goes wrong while callers use a service.
import type { Random } from '../../../../../../src/shared/lib/random.ts';
import type { Fixture } from './fixture.ts';
import type { Expectation } from './results.ts';

export interface Timing {
  readonly random: Random;
  /** Lets the present state last for `minMs`, and up to 3 s more by the seed. */
  readonly last: (minMs: number) => Promise<void>;
}

export interface Incident {
  readonly hasReplica?: true;
  /** It shares its fixture with no other incident, and may leave it in any state. */
  readonly runsAlone?: true;
  /** Default: `success`. */
  readonly withProtection?: Expectation;
  /** Default: `anything`. */
  readonly withoutProtection?: Expectation;
  /** Throws NoEffect if the incident did not take place. */
  readonly run: (fixture: Fixture, timing: Timing) => Promise<void>;
}

/** For a guarantee that also holds for unprotected services. */
export const alsoUnprotected = (incident: Incident): Incident => ({
  ...incident,
  withoutProtection: 'success',
});
