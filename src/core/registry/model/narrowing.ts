// What a principal loses when the rules of its grant are replaced.
import {
  ALL_SERVICES,
  coversPattern,
  coversScope,
  isReadRule,
  type NamePattern,
  type Permission,
  type Rule,
  type RuleScope,
} from './access-rule.ts';
import type { View } from './view.ts';

function gives(rule: Rule, permission: Permission): boolean {
  const isImplied = (permission === 'read' || permission === 'dns') && isReadRule(rule);
  return isImplied || rule.permissions.includes(permission);
}

/** The permissions of `before` that `after` does not give for the whole scope of their rule. */
export const removedRules = (before: readonly Rule[], after: readonly Rule[]): readonly Rule[] =>
  before.flatMap((rule) => {
    const permissions = rule.permissions.filter(
      (permission) => !after.some((kept) => gives(kept, permission) && coversScope(kept, rule)),
    );
    return permissions.length === 0 ? [] : { ...rule, permissions };
  });

/** The scopes in which the rules give the permission. */
export const scopesWith = (rules: readonly Rule[], permission: Permission): readonly RuleScope[] =>
  rules
    .filter((rule) => gives(rule, permission))
    .map(({ namespace, service }) => ({ namespace, service }));

/** Whether a part of `wanted` is visible in `view`, and in none of the `kept` scopes. */
export const losesAccess = (
  wanted: RuleScope,
  view: View | undefined,
  kept: readonly RuleScope[],
): boolean =>
  (view?.scopes ?? [ALL_SERVICES]).some((visible) => {
    const namespace = intersect(wanted.namespace, visible.namespace);
    const service = intersect(wanted.service, visible.service);
    if (namespace === undefined || service === undefined) return false;
    return !kept.some((scope) => coversScope(scope, { namespace, service }));
  });

/** Two patterns are either disjoint, or one covers the other. */
const intersect = (one: NamePattern, other: NamePattern): NamePattern | undefined =>
  coversPattern(one, other) ? other : coversPattern(other, one) ? one : undefined;
