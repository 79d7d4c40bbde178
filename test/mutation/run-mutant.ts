// Runs one suite against one mutant until it is detected or the attempts are used up. Failures that
// also occur without the mutant do not count.
import {
  type Detector,
  type Limits,
  type Outcome,
  schedules,
  simulation,
  tests,
} from './mutant.ts';
import { runDetector } from './detectors.ts';
import { applyMutant, type Workspace } from './workspace.ts';

/** The outcome of one suite. `mutated` says whether a mutant was applied. */
export interface Row {
  readonly name: string;
  readonly detector: Detector['kind'];
  readonly mutated: boolean;
  readonly outcome: Outcome;
  readonly seconds: number;
}

export async function timed(
  about: Omit<Row, 'outcome' | 'seconds'>,
  work: () => Promise<Outcome>,
): Promise<Row> {
  const startedMs = performance.now();
  const outcome = await work();
  return { ...about, outcome, seconds: (performance.now() - startedMs) / 1000 };
}

/** Skips any seed that also fails without the mutant. */
export async function runMutant(
  detector: Detector,
  directory: string,
  limits: Limits,
  controls: Controls,
): Promise<Outcome> {
  const end = limits.seed + limits.tries;
  for (let { seed } = limits; seed < end;) {
    const outcome = await runDetector(detector, directory, { ...limits, seed, tries: end - seed });
    if (outcome.kind === 'survived' || outcome.seed === undefined) return outcome;
    const control = await controls.of(detector, { seed: outcome.seed, tries: 1 });
    if (control.kind === 'survived') return outcome;
    seed = outcome.seed + 1;
  }
  return { kind: 'survived', after: `${limits.tries} tries` };
}

/**
 * The first seeds always get a control run, because a flaky checker may fail on different seeds
 * with a mutant.
 */
const CONTROL_SEEDS = 40;

type Attempts = Omit<Limits, 'progress'>;

/** The controls that do not depend on a detecting seed. Each test file has its own timeout. */
export function* fixedControls(
  detectors: readonly Detector[],
  attempts: Attempts,
): Generator<readonly [Detector, Attempts]> {
  if (detectors.includes(schedules)) yield [schedules, attempts];
  const files = detectors.flatMap((one) => (one.kind === 'tests' ? one.files : []));
  for (const file of new Set(files)) yield [tests(file), attempts];
  for (const one of detectors) if (one.kind === 'scenario') yield [one, attempts];
  if (!detectors.includes(simulation)) return;
  for (let offset = 0; offset < CONTROL_SEEDS; offset++)
    yield [simulation, { seed: attempts.seed + offset, tries: 1 }];
}

/** Control runs: the same suites on unmodified sources, each run once. */
export class Controls {
  readonly #workspace: Workspace;
  readonly #progress: Limits['progress'];
  readonly #rows = new Map<string, Promise<Row>>();
  #directory: Promise<string> | undefined;

  constructor(workspace: Workspace, progress: Limits['progress']) {
    this.#workspace = workspace;
    this.#progress = progress;
  }

  async of(detector: Detector, { seed, tries }: Attempts): Promise<Outcome> {
    const name = `control: ${labelOf(detector)}, seed ${seed}`;
    const known = this.#rows.get(name);
    const row =
      known ??
      timed({ name, detector: detector.kind, mutated: false }, async () =>
        runDetector(detector, await this.#unmodified(), { seed, tries, progress: this.#progress }),
      );
    this.#rows.set(name, row);
    return (await row).outcome;
  }

  rows(): Promise<readonly Row[]> {
    return Promise.all(this.#rows.values());
  }

  #unmodified(): Promise<string> {
    this.#directory ??= applyMutant(this.#workspace, { name: 'control', patches: [] }).then(
      (tree) => {
        if (tree.kind === 'problem') throw new Error(tree.reason);
        return tree.directory;
      },
    );
    return this.#directory;
  }
}

function labelOf(detector: Detector): string {
  switch (detector.kind) {
    case 'schedules':
      return detector.kind;
    case 'simulation':
      return `${detector.accessControl ? 'access-controlled ' : ''}simulation${detector.serviceDefinitions ? ' with definitions' : ''}`;
    case 'tests':
      return detector.files.join(', ');
    case 'scenario':
      return detector.name;
    case 'chaos':
      return detector.faults.join(', ');
  }
}
