// A view is a principal's visible scope: the services that it may read. It is part of the selector,
// so lists, watches and cached responses are all filtered in one place. Anything outside the scope
// appears not to exist.
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import {
  covers,
  coversScope,
  type NamePattern,
  resourceOf,
  type RuleScope,
  disjointPatterns,
  withoutCovered,
} from './access-rule.ts';
import type { InstanceRecord } from '../instance/types.ts';

/**
 * A list of visible scopes, without redundant ones. A principal that can see everything has no
 * view.
 */
export interface View {
  readonly scopes: readonly RuleScope[];
  /** Identifies the view in cache keys and comparisons. */
  readonly key: string;
}

/** Returns undefined if everything is visible. */
export function viewOf(scopes: Iterable<RuleScope>): View | undefined {
  const disjoint = withoutCovered(scopes, coversScope);
  const [first] = disjoint;
  if (first?.namespace === '*' && first.service === '*') return undefined;
  const names = disjoint.map(({ namespace, service }) => `${namespace}/${service}`);
  return { scopes: disjoint, key: names.toSorted().join(' ') };
}

export const canSee = (view: View | undefined, namespace: string, service: string): boolean =>
  view === undefined || view.scopes.some((scope) => covers(scope, namespace, service));

/** Unlike `canSee` for its service, this is true for a stored node that a rule names by its id. */
export const canSeeInstance = (
  view: View | undefined,
  record: Pick<InstanceRecord, 'namespace' | 'serviceName' | 'instanceId'>,
): boolean => canSee(view, record.namespace, resourceOf(record));

export const canSeeAllIn = (view: View | undefined, namespace: string): boolean =>
  view === undefined ||
  view.scopes.some((scope) => scope.service === '*' && coversName(scope.namespace, namespace));

export const canSeeAnyIn = (view: View | undefined, namespace: string): boolean =>
  view === undefined || view.scopes.some((scope) => coversName(scope.namespace, namespace));

/** Returns sorted, non-overlapping patterns for the namespaces with anything visible. */
export const visibleNamespaces = ({ scopes }: View): readonly NamePattern[] =>
  disjointPatterns(scopes.map(({ namespace }) => namespace));

/** Returns sorted, non-overlapping patterns for the visible services of a namespace. */
export const visibleServices = ({ scopes }: View, namespace: string): readonly NamePattern[] =>
  disjointPatterns(
    scopes.filter((scope) => coversName(scope.namespace, namespace)).map(({ service }) => service),
  );
