// Types for mutation testing. A mutant is a set of small patches to a copy of src, with the suites
// (detectors) that must detect it.
import type { FaultKind } from '../support/harness/faults/consequences.ts';

/** Replaces `find` in `file`, relative to src. It must occur exactly once. */
export interface Patch {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export const detectorKinds = ['schedules', 'tests', 'simulation', 'scenario', 'chaos'] as const;

export type Detector =
  /** Random schedules against the Raft core. */
  | { readonly kind: 'schedules' }
  /** These test files, relative to test. */
  | { readonly kind: 'tests'; readonly files: readonly string[] }
  /**
   * Whole-system simulation over many seeds. With `accessControl`, every seed has access control
   * instead of the usual fraction. Likewise with `serviceDefinitions` for service definitions.
   */
  | {
      readonly kind: 'simulation';
      readonly accessControl?: true;
      readonly serviceDefinitions?: true;
    }
  /** A scenario from test/sim/scenarios, for mutants that need a rare sequence of events. */
  | { readonly kind: 'scenario'; readonly name: string }
  /** Chaos runs on real server processes, with these faults for this duration. */
  | { readonly kind: 'chaos'; readonly faults: readonly FaultKind[]; readonly seconds: number };

export interface Mutant {
  readonly name: string;
  /** The part of the system that the mutant breaks. */
  readonly area: string;
  readonly patches: readonly Patch[];
  /** Every one of these must detect the mutant. */
  readonly detectors: readonly Detector[];
}

export const schedules: Detector = { kind: 'schedules' };
export const simulation: Detector = { kind: 'simulation' };
export const guarded: Detector = { kind: 'simulation', accessControl: true };
export const scenario = (name: string): Detector => ({ kind: 'scenario', name });
export const tests = (...files: string[]): Detector => ({ kind: 'tests', files });
export const chaos = (faults: readonly FaultKind[], seconds = 25): Detector => ({
  kind: 'chaos',
  faults,
  seconds,
});

export const patch = (file: string, find: string, replace: string): Patch => ({
  file,
  find,
  replace,
});

/** Builder for the tables in bugs/. Most mutants have one patch; further ones are optional. */
export const inArea =
  (area: string) =>
  (
    name: string,
    detectors: Detector | readonly Detector[],
    file: string,
    find: string,
    replace: string,
    ...more: readonly Patch[]
  ): Mutant => ({
    name,
    area,
    patches: [{ file, find, replace }, ...more],
    detectors: [detectors].flat(),
  });

export type Outcome =
  /** `seed` is the detecting seed, for suites that iterate over seeds. */
  | {
      readonly kind: 'caught';
      readonly by: string;
      readonly after: string;
      readonly seed?: number;
    }
  | { readonly kind: 'survived'; readonly after: string }
  /** The mutant could not be applied, or the suite itself failed. */
  | { readonly kind: 'spoilt'; readonly reason: string; readonly seed?: number };

export interface Limits {
  readonly seed: number;
  /**
   * Number of schedules, seeds or runs, from the first seed, before a mutant counts as surviving.
   */
  readonly tries: number;
  /** Receives occasional progress reports. */
  readonly progress: (text: string) => void;
}
