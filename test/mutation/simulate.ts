// Runs seeds or one scenario against the sources next to this file, and prints the findings as JSON
// lines. `npm run suite -- mutants` starts it in a mutated copy of the build.
import { parseArgs } from 'node:util';
import { defined } from '../../src/shared/lib/assert.ts';
import type { Violation } from '../support/checkers/history.ts';
import { drawCampaignPlan } from '../sim/plan/campaign-plan.ts';
import { drawGuardedPlan, withDefinitions } from '../sim/plan/plan.ts';
import { runPlan } from '../sim/run-plan.ts';
import { scenarios } from '../sim/scenarios/scenarios.ts';

const CHAOS_MS = 7000;
const PROGRESS_MS = 30_000;
const MAX_EVIDENCE = 140;

const emit = (line: object): void => {
  process.stdout.write(`${JSON.stringify(line)}\n`);
};

/**
 * An unexpected error suggests a bad patch and does not count as detection, nor does a scenario
 * that missed its intended situation. A node that stops on an invariant violation or wrongly
 * reports its log as corrupt does count, since it would do so in production.
 */
const isInconclusive = ({ guarantee, evidence }: Violation): boolean =>
  guarantee === 'scenario' ||
  (guarantee === 'node' &&
    !/exit code (11|12):|a broken invariant|InvariantError|DamagedLogError/.test(evidence));

function describe({ guarantee, evidence, checker }: Violation): string {
  const source = guarantee === 'node' ? 'assertion' : (checker ?? 'while running');
  const short =
    evidence.length > MAX_EVIDENCE ? `${evidence.slice(0, MAX_EVIDENCE)} ...` : evidence;
  return `${source}, ${guarantee}: ${short}`;
}

/** `seed` identifies the run that found the violations. */
function conclude(violations: readonly Violation[], after: string, seed?: number): void {
  const caught = violations.filter((violation) => !isInconclusive(violation));
  const found = caught.find((violation) => !isLiveness(violation)) ?? caught[0] ?? violations[0];
  if (found === undefined) emit({ kind: 'survived', after });
  else if (isInconclusive(found))
    emit({ kind: 'broken', reason: `${after}: ${found.evidence}`, seed });
  else emit({ kind: 'caught', by: describe(found), after, seed });
}

/**
 * Liveness violations have many causes, including heavy faults, so they count only if seen twice
 * within a number of seeds. Safety violations count at once.
 */
const isLiveness = ({ guarantee }: Violation): boolean => /^G(6|15|16)$/.test(guarantee);
const TWICE_WITHIN = 60;

async function runSeeds(
  firstSeed: number,
  limit: number,
  draw: typeof drawCampaignPlan,
): Promise<void> {
  let reportedMs = performance.now();
  let livenessAt = Number.NEGATIVE_INFINITY;
  for (let seeds = 1; seeds <= limit; seeds++) {
    const seed = firstSeed + seeds - 1;
    const { violations } = await runPlan(draw(seed, CHAOS_MS));
    const again = seeds - livenessAt <= TWICE_WITHIN;
    if (
      violations.some((violation) => !isLiveness(violation)) ||
      (violations.length > 0 && again)
    ) {
      return conclude(violations, `${seeds} seeds`, seed);
    }
    if (violations.length > 0) livenessAt = seeds;
    if (performance.now() < reportedMs + PROGRESS_MS) continue;
    reportedMs = performance.now();
    emit({ kind: 'progress', seeds });
  }
  conclude([], `${limit} seeds`);
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    scenario: { type: 'string' },
    'access-control': { type: 'boolean' },
    'service-definitions': { type: 'boolean' },
  },
});
if (values.scenario === undefined) {
  const base = values['access-control'] === true ? drawGuardedPlan : drawCampaignPlan;
  const draw: typeof base = (seed, chaosMs) =>
    values['service-definitions'] === true
      ? withDefinitions(base(seed, chaosMs))
      : base(seed, chaosMs);
  await runSeeds(Number(values.seed ?? 1), Number(values.seeds ?? 2000), draw);
} else {
  const scenario = scenarios.find(({ name }) => name === values.scenario);
  const violations = await defined(scenario, 'the scenario exists').run();
  conclude(violations, '1 run');
}
