// Warns of service definitions that have reached a limit, or are close to one.
import { type Registry, WARNING_FRACTION } from '../../registry/index.ts';

type Subject = Pick<Registry, 'definitions'>;

/** The maximum number of services or namespaces that one message lists. */
const MAX_NAMED = 5;

const named = (names: readonly string[]): string =>
  names.slice(0, MAX_NAMED).join(', ') +
  (names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '');

export const definitionProblems = (registry: Subject): readonly (string | undefined)[] => [
  copiesProblem(registry),
  usageProblem(registry, 'definitions', 'definitions'),
  usageProblem(registry, 'size', 'bytes'),
];

function copiesProblem({ definitions }: Subject): string | undefined {
  const { used, limit } = definitions;
  const names = definitions.incomplete();
  const isNear = limit > 0 && used >= WARNING_FRACTION * limit;
  const remedy = 'narrow the service definitions or raise max_definition_members';
  if (names.length === 0)
    return isNear ? `service definitions use ${used} of ${limit} copies: ${remedy}` : undefined;
  return `a limit has left instances of ${named(names)} without a copy or weight: ${isNear ? remedy : 'too many services copy the same instance, so narrow their definitions'}`;
}

function usageProblem(
  { definitions }: Subject,
  kind: 'definitions' | 'size',
  unit: string,
): string | undefined {
  const near = definitions
    .usage()
    .map((one) => ({ namespace: one.namespace, ...one[kind] }))
    .filter(({ used, limit }) => used >= WARNING_FRACTION * limit)
    .toSorted((one, other) => other.used - one.used)
    .map(({ namespace, used, limit }) => `${namespace} (${used} of ${limit} ${unit})`);
  if (near.length === 0) return undefined;
  return `service definitions are close to the limit of the namespace ${named(near)}: remove unused definitions`;
}
