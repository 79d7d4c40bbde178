// The type of an incident: something that goes wrong while the instances of a service keep serving.
import type { Random } from '../../../../../../src/shared/lib/random.ts';
import type { Fixture } from './fixture.ts';

export interface Timing {
  readonly seed: number;
  readonly random: Random;
  /** Lets the present state last for `minMs`, and up to 3 s more by the seed. */
  readonly last: (minMs: number) => Promise<void>;
  /** The SDK's probation, which can hide an empty service. Only every fifth seed outlasts it. */
  readonly probationMs: number;
}

export interface Incident {
  readonly hasReplica?: true;
  /** Throws NoEffect if the incident did not take place. */
  readonly run: (fixture: Fixture, timing: Timing) => Promise<void>;
}

/** After this time, every kind of caller has looked the service up again. */
export const REFRESH_MS = 6000;

/**
 * For a guarantee that also holds for unprotected services. The last resort could hide a violation,
 * so even seeds turn protection off. Release 0.4.0 lacks the command.
 */
export const alsoUnprotected = ({ run, ...rest }: Incident): Incident => ({
  ...rest,
  async run(fixture, timing) {
    const { cluster } = fixture;
    const isOff =
      timing.seed % 2 === 0 && (await cluster.attempt('protect payment --off')).succeeded;
    await run(fixture, timing);
    if (isOff) await cluster.command('protect payment');
  },
});
