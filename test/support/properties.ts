// Helpers for property-based tests.
import * as fc from 'fast-check';

type Arbitraries<Values> = { [Key in keyof Values]: fc.Arbitrary<Values[Key]> };

/** Asserts that the predicate holds for generated values, and shrinks a counterexample. */
export function forAll<Values extends [unknown, ...unknown[]]>(
  arbitraries: Arbitraries<Values>,
  parameters: fc.Parameters<NoInfer<Values>>,
  predicate: (...values: NoInfer<Values>) => boolean | void,
): void {
  fc.assert(fc.property<Values>(...arbitraries, predicate), parameters);
}

export function forAllAsync<Values extends [unknown, ...unknown[]]>(
  arbitraries: Arbitraries<Values>,
  parameters: fc.Parameters<NoInfer<Values>>,
  predicate: (...values: NoInfer<Values>) => Promise<boolean | void>,
): Promise<void> {
  return fc.assert(fc.asyncProperty<Values>(...arbitraries, predicate), parameters);
}

/** Generates one variant of a discriminated union. */
export const tagged = <Kind extends string, Fields>(kind: Kind, fields: Arbitraries<Fields>) =>
  fc.record({ kind: fc.constant(kind), ...fields }) as fc.Arbitrary<{ kind: Kind } & Fields>;
