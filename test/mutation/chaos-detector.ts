// Detects a mutant with short chaos runs. Only the servers are mutated; the harness is unmodified.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { tempDir } from '../support/disposable.ts';
import type { Verdict } from '../support/harness/verdict/judge.ts';
import type { Violation } from '../support/checkers/history.ts';
import type { Detector, Limits, Outcome } from './mutant.ts';
import { parseJson, start } from './process.ts';

type ChaosDetector = Extract<Detector, { readonly kind: 'chaos' }>;
/** The relevant part of the output of `npm run chaos -- --json`. */
interface Report {
  readonly runs: readonly { readonly verdict: Pick<Verdict, 'outcome' | 'violations' | 'voids'> }[];
}

const program = fileURLToPath(new URL('../e2e/faults/chaos/run.js', import.meta.url));
const LIMIT_MS = 900_000;

/**
 * Repeats runs until one detects the mutant. Inconclusive runs have the same limit as clean ones.
 */
export async function runChaosDetector(
  detector: ChaosDetector,
  directory: string,
  { seed: first, tries, progress }: Limits,
): Promise<Outcome> {
  let inconclusive: Outcome | undefined;
  let clean = 0;
  for (let seed = first; seed < first + 2 * tries && clean < tries; seed++) {
    const outcome = await runOnce(detector, directory, seed);
    if (outcome.kind === 'caught') return { ...outcome, after: `${seed - first + 1} runs` };
    progress(`seed ${seed}: ${outcome.kind === 'survived' ? 'clean' : outcome.reason}`);
    if (outcome.kind === 'survived') clean++;
    else inconclusive = outcome;
  }
  return clean === 0 && inconclusive !== undefined
    ? inconclusive
    : { kind: 'survived', after: `${clean} runs` };
}

async function runOnce({ faults, seconds }: ChaosDetector, directory: string, seed: number) {
  using temp = tempDir(`mutant-${seed}`);
  const main = join(directory, 'build', 'cli', 'main.js');
  const args = ['--main', main, '--faults', faults.join(), '--minutes', String(seconds / 60)];
  args.push('--seed', String(seed), '--keep', temp.path, '--json');
  const options = { cwd: directory, limitMs: LIMIT_MS };
  const { stdout, stderr } = await start(process.execPath, [program, ...args], options);
  const [run] = (parseJson(stdout) as Report | undefined)?.runs ?? [];
  if (run === undefined) {
    return { kind: 'spoilt', reason: short(stderr.trim().split('\n').at(-1) ?? '') } as const;
  }
  return outcomeOf(run.verdict, join(temp.path, `seed-${seed}`), seed);
}

function outcomeOf(
  { outcome, violations, voids }: Report['runs'][number]['verdict'],
  directory: string,
  seed: number,
): Outcome {
  const detections = violations.filter((violation) => isDetection(violation, directory));
  const [first] = detections.toSorted((one, other) => rank(one) - rank(other));
  if (first !== undefined) {
    return { kind: 'caught', by: describe(first, directory), after: '1 run', seed };
  }
  if (outcome === 'clean') return { kind: 'survived', after: '1 run' };
  const reasons = violations.map(({ guarantee, evidence }) => `${guarantee}: ${evidence}`);
  return { kind: 'spoilt', reason: short(reasons[0] ?? voids[0] ?? '') };
}

const endedByItself = /(\w+) ended (?:by itself, )?with exit code (\d+)/;
const failedAssertion = /(?<="a broken invariant: )[^"]+|the disk lost acknowledged writes/;

/**
 * Whether a violation counts as detection. Timeouts and unexpected crashes do not, because a busy
 * host or a bad patch can cause them. A node stopping on its own assertion does.
 */
function isDetection({ guarantee, evidence }: Violation, directory: string): boolean {
  if (/^G1[56]$/.test(guarantee)) return false;
  const ended = endedByItself.exec(evidence);
  if (ended === null) return !/to respond after its start/.test(evidence);
  const [, node = '', code] = ended;
  return code === '11' || code === '12' || invariantOf(node, directory) !== undefined;
}

function invariantOf(node: string, directory: string): string | undefined {
  return failedAssertion.exec(readFileSync(join(directory, `${node}.log`), 'utf8'))?.[0];
}

/** Prefers a checker's finding to an assertion failure. */
const rank = ({ evidence }: Violation): number => (endedByItself.test(evidence) ? 1 : 0);

function describe({ guarantee, evidence, checker }: Violation, directory: string): string {
  const ended = endedByItself.exec(evidence);
  if (ended === null) return `${checker ?? 'harness'}, ${guarantee}: ${short(evidence)}`;
  const [, node = '', code] = ended;
  const invariant = invariantOf(node, directory);
  return `assertion, exit ${code}: ${invariant ?? 'a node that stopped itself'}`;
}

const MAX_EVIDENCE = 140;

function short(text: string): string {
  const [line = ''] = text.split('\n');
  return line.length > MAX_EVIDENCE ? `${line.slice(0, MAX_EVIDENCE)} ...` : line;
}
