// A sample: one way to use a command, route or library, with the steps around it.
import type { Fixture } from './fixture.ts';
import type { instanceCounts } from './population.ts';

export interface Usage {
  readonly cpuMs: number;
  readonly peakMegabytes: number;
}

export interface Outcome {
  /** The size of the response, or of the output. */
  readonly resultBytes: number;
  /** What the command or the library's program used. A plain request has none. */
  readonly client?: Pick<Usage, 'cpuMs'> & Partial<Usage>;
}

export interface Action {
  /** The command line or request. It is the same in every population. */
  readonly label: string;
  /** Rejects unless the operation has the expected exit code or status. */
  run(fixture: Fixture): Promise<Outcome>;
}

/** Work that is not measured. */
export type Step = Action | ((fixture: Fixture) => unknown);

export interface Sample extends Action {
  /** The nodes take no part, so what they do meanwhile does not count. */
  readonly isLocal?: true;
  readonly before?: readonly Step[];
  /** Restores the population, so that samples are independent and can be repeated. */
  readonly after?: readonly Step[];
  /**
   * Set if the result is not the response, but as large as the service `web` or as the registry.
   * Examples are new weights and a backup.
   */
  readonly covers?: keyof ReturnType<typeof instanceCounts>;
}

export async function runSteps(fixture: Fixture, steps: readonly Step[] = []): Promise<void> {
  for (const step of steps) await (typeof step === 'function' ? step(fixture) : step.run(fixture));
}
