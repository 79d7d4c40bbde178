// Helpers for property-based tests.
import * as fc from 'fast-check';

type Arbitraries<Values> = { [Key in keyof Values]: fc.Arbitrary<Values[Key]> };

/** Rejects with a shrunk counterexample unless the predicate holds for all generated values. */
export function forAll<Values extends [unknown, ...unknown[]]>(
  arbitraries: Arbitraries<Values>,
  parameters: fc.Parameters<NoInfer<Values>>,
  predicate: (...values: NoInfer<Values>) => Promise<boolean | void> | boolean | void,
): Promise<void> {
  // The last argument is fast-check's execution context, which must not fill an optional parameter.
  const property = fc.property<Values>(...arbitraries, (...values) =>
    predicate(...(values.slice(0, -1) as Values)),
  );
  return fc.assert(property, parameters);
}

/** Runs a property, and returns its outcome instead of rejecting if it fails. */
export async function outcomeOf<Values>(
  property: fc.Property<Values>,
  parameters: fc.Parameters<Values>,
): Promise<fc.RunDetails<Values>> {
  const { promise, resolve } = Promise.withResolvers<fc.RunDetails<Values>>();
  const plugins = [() => ({ onAllRunsComplete: resolve })];
  await fc.assert(property, { ...parameters, noDefaultPlugins: true, plugins });
  return promise;
}

/** Generates one variant of a discriminated union. */
export const tagged = <Kind extends string, Fields>(kind: Kind, fields: Arbitraries<Fields>) =>
  fc.record({ kind: fc.constant(kind), ...fields }) as fc.Arbitrary<{ kind: Kind } & Fields>;
