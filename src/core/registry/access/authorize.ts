// Shared rules for authorizing a command against the grants as of its log entry. Instances that the
// principal cannot see are treated as nonexistent. An action that is permitted nowhere in a
// namespace is denied regardless of what the namespace contains.
import { NODE_RULE_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { type Permission, resourceOf } from '../model/access-rule.ts';
import type { ApplyResult } from '../model/command.ts';
import { allows, allowsSomeIn, apiViewOf, type Grant } from '../model/grant.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { canSee, canSeeAllIn, canSeeInstance } from '../model/view.ts';
import type { Definition } from '../model/definition.ts';

export const deniedResult = (
  { revision }: RegistryState,
  permission: Permission,
  resource: string,
): ApplyResult => ({
  kind: 'denied',
  revision,
  permission,
  resource,
});

/** The grant with this id. Below NODE_RULE_LEVEL, its name prefixes also cover stored nodes. */
export function effectiveGrant(
  { grants, level }: RegistryState,
  grantId: Revision | undefined,
): Grant | undefined {
  const grant = grantId === undefined ? undefined : grants.byNumber.get(grantId);
  if (grant === undefined || level >= NODE_RULE_LEVEL) return grant;
  const implied = grant.rules
    .filter(({ service }) => service !== '*' && coversName(service, NODE_SERVICE))
    .map((rule) => ({ ...rule, service: NODE_SERVICE }));
  if (implied.length === 0) return grant;
  const rules = [...grant.rules, ...implied];
  return { ...grant, rules, view: apiViewOf(rules) };
}

export function firstDefined<T, R>(
  items: readonly T[],
  check: (item: T) => R | undefined,
): R | undefined {
  for (const item of items) {
    const found = check(item);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Whether `checkAccess` would permit a put of the definition. */
export function mayDefine(
  state: RegistryState,
  definition: Definition,
  grantId: Revision | undefined,
): boolean {
  if (state.grants.access === undefined) return true;
  const grant = effectiveGrant(state, grantId);
  return grant !== undefined && denyDefinition(state, grant, definition, definition) === undefined;
}

/**
 * Every reader of a defined service sees the instances that the definition copies. The definition's
 * author must therefore be allowed to read every service that it could copy from.
 */
export function denyDefinition(
  state: RegistryState,
  grant: Grant,
  { namespace, name }: Pick<Definition, 'namespace' | 'name'>,
  definition: Definition | undefined,
): ApplyResult | undefined {
  if (!allows(grant, 'operate', namespace, name)) {
    return deniedResult(state, 'operate', `${namespace}/${name}`);
  }
  const { selector, failover = [] } = definition ?? {};
  if (selector?.services.length === 0 && !canSeeAllIn(grant.view, namespace)) {
    return deniedResult(state, 'read', `${namespace}/*`);
  }
  const sources = [...(selector?.services ?? []), ...failover];
  const hidden = sources.find((source) => !canSee(grant.view, namespace, source));
  return hidden === undefined ? undefined : deniedResult(state, 'read', `${namespace}/${hidden}`);
}

export const isHidden = ({ view }: Grant, record: InstanceRecord | undefined): boolean =>
  record !== undefined && !canSeeInstance(view, record);

/**
 * Denies if the grant has the permission for no service in the namespace, or if the instance is
 * visible and the grant lacks the permission for its service.
 */
export function denyChange(
  state: RegistryState,
  grant: Grant,
  permission: Permission,
  namespace: string,
  record: InstanceRecord | undefined,
): ApplyResult | undefined {
  if (!allowsSomeIn(grant, permission, namespace))
    return deniedResult(state, permission, `${namespace}/*`);
  if (record === undefined || isHidden(grant, record)) return undefined;
  if (allows(grant, permission, namespace, resourceOf(record))) return undefined;
  return deniedResult(state, permission, `${namespace}/${record.serviceName}`);
}
