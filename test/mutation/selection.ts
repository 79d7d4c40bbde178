// Selects the mutants of a run, and the detectors of each.
import { execFileSync } from 'node:child_process';
import { repositoryRoot } from '../support/repository-root.ts';
import { groups, mutants } from './catalogue.ts';
import type { Detector, Mutant } from './mutant.ts';
import type { MutationOptions } from './options.ts';

/** Prefixes of the paths that implement a detector. */
function sourcesOf(detector: Detector): readonly string[] {
  switch (detector.kind) {
    case 'tests':
      return detector.files.map((file) => `test/${file}`);
    case 'schedules':
      return ['test/unit/core/raft/schedules/', 'test/support/raft/'];
    case 'simulation':
    case 'scenario':
      return ['test/sim/', 'test/support/checkers/', 'test/support/raft/'];
    case 'chaos':
      return ['test/support/harness/', 'test/support/checkers/'];
  }
}

/** A change to test/mutation may be a new or altered mutant, so it selects them all. */
function isAffected({ patches }: Mutant, detector: Detector, changed: readonly string[]): boolean {
  const patched = patches.map(({ file }) => `src/${file}`);
  const inputs = ['test/mutation/', ...patched, ...sourcesOf(detector)];
  return changed.some((file) => inputs.some((input) => file.startsWith(input)));
}

/** The paths that differ between the commit and the working tree. */
export function changedSince(commit: string): readonly string[] {
  const args = ['diff', '--name-only', '--no-renames', commit, '--'];
  return execFileSync('git', args, { cwd: repositoryRoot(), encoding: 'utf8' }).split('\n');
}

/** With `changed`, only the detectors that a change to those paths can affect. */
export function selectMutants(
  { only, group, detector: kinds }: Pick<MutationOptions, 'only' | 'group' | 'detector'>,
  changed?: readonly string[],
): readonly Mutant[] {
  const has = ({ name, area }: Mutant): boolean =>
    only === undefined || only.some((text) => name.includes(text) || area.includes(text));
  return (group === undefined ? mutants : (groups[group] ?? [])).filter(has).flatMap((mutant) => {
    const detectors = mutant.detectors
      .filter(({ kind }) => kinds === undefined || kinds.includes(kind))
      .filter((detector) => changed === undefined || isAffected(mutant, detector, changed));
    return detectors.length > 0 ? [{ ...mutant, detectors }] : [];
  });
}
