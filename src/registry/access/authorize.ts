// Authorizes a command against the grants as of its log entry. Instances that the principal cannot
// see are treated as nonexistent. An action that is permitted nowhere in a namespace is denied
// regardless of what the namespace contains.
import type { Revision } from '../../lib/ids.ts';
import { ALL_SERVICES, type Permission } from './access-rule.ts';
import type {
  ApplyResult,
  CommandBody,
  Deregister,
  RegisterItem,
  SetAgentMaintenance,
  SetStatus,
} from '../command.ts';
import { AGENT_EXPIRY_LEVEL } from '../command-level.ts';
import { allows, allowsAllOf, allowsSomeIn, type Grant } from './grant.ts';
import type { RegistryState } from '../registry-state.ts';
import type { InstanceRecord } from '../types.ts';
import { canSee, canSeeAllIn } from './view.ts';
import { findDefined } from '../definitions/defined-services.ts';
import type { Definition } from '../definitions/definition.ts';
import { findRecord } from '../dry-run.ts';

/**
 * Returns the rejection, or undefined if the command is permitted. `grantId` is the number of the
 * client's grant, or undefined if it presented none.
 */
export function checkAccess(
  state: RegistryState,
  body: CommandBody,
  grantId: Revision | undefined,
): ApplyResult | undefined {
  if (state.grants.access === undefined || needsNoGrant(body)) return undefined;
  const grant = grantId === undefined ? undefined : state.grants.byNumber.get(grantId);
  if (grant === undefined) return { kind: 'unknownCaller', revision: state.revision };
  switch (body.kind) {
    case 'register':
      return denyRegister(state, grant, body.item);
    case 'registerBatch':
      return firstDefined(body.items, (item) => denyRegister(state, grant, item));
    case 'deregister':
      return denyDeregister(state, grant, body);
    case 'setStatus':
      return denyStatus(state, grant, body);
    case 'reportCheck':
      return denyReport(
        state,
        grant,
        findRecord(state, body.namespace, body.instanceId),
        body.namespace,
      );
    case 'setAgentMaintenance':
      return denyAgent(state, grant, body);
    case 'putDefinition':
      return denyDefinition(state, grant, body.definition, body.definition);
    case 'deleteDefinition': {
      const service = findDefined(state.definitions, body.namespace, body.name);
      return denyDefinition(state, grant, body, service?.stored.definition);
    }
    case 'makeGrant':
    case 'changeGrant':
    case 'revokeGrant':
      return allowsAllOf(grant, 'operate', ALL_SERVICES)
        ? undefined
        : deniedResult(state, 'operate', '*');
    case 'expire':
    case 'recordChecks':
    case 'markMissedTtl':
    case 'allocateVirtualAddresses':
      return undefined;
  }
}

/**
 * Commands that the cluster itself issues need no grant. Neither do commands that create or replace
 * the bootstrap grant, which the API layer authorizes by other means.
 */
function needsNoGrant(body: CommandBody): boolean {
  switch (body.kind) {
    case 'expire':
    case 'recordChecks':
    case 'markMissedTtl':
    case 'allocateVirtualAddresses':
      return true;
    case 'makeGrant':
      return body.purpose !== 'create';
    case 'register':
    case 'registerBatch':
    case 'deregister':
    case 'setStatus':
    case 'reportCheck':
    case 'setAgentMaintenance':
    case 'changeGrant':
    case 'revokeGrant':
    case 'putDefinition':
    case 'deleteDefinition':
      return false;
  }
}

const deniedResult = (
  { revision }: RegistryState,
  permission: Permission,
  resource: string,
): ApplyResult => ({
  kind: 'denied',
  revision,
  permission,
  resource,
});

function firstDefined<T, R>(items: readonly T[], check: (item: T) => R | undefined): R | undefined {
  for (const item of items) {
    const found = check(item);
    if (found !== undefined) return found;
  }
  return undefined;
}

function denyRegister(
  state: RegistryState,
  grant: Grant,
  { namespace, serviceName, instanceId }: RegisterItem,
): ApplyResult | undefined {
  const resource = `${namespace}/${serviceName}`;
  if (!allows(grant, 'register', namespace, serviceName))
    return deniedResult(state, 'register', resource);
  // Reusing an id removes the existing instance from its service, so the grant must cover that
  // service too.
  const existing = findRecord(state, namespace, instanceId);
  if (existing === undefined || allows(grant, 'register', namespace, existing.serviceName)) {
    return undefined;
  }
  const isVisible = canSee(grant.view, namespace, existing.serviceName);
  const subject = isVisible
    ? `${namespace}/${existing.serviceName}, which has this`
    : `${resource} under this`;
  return deniedResult(state, 'register', `${subject} instance_id`);
}

function denyDeregister(
  state: RegistryState,
  grant: Grant,
  { namespace, instanceId }: Deregister,
): ApplyResult | undefined {
  const record = findRecord(state, namespace, instanceId);
  return (
    denyChange(state, grant, 'deregister', namespace, record) ??
    (isHidden(grant, record)
      ? { kind: 'deregistered', revision: state.revision, existed: false }
      : undefined)
  );
}

function denyStatus(
  state: RegistryState,
  grant: Grant,
  { namespace, instanceId, lifecycle, maintenance }: SetStatus,
): ApplyResult | undefined {
  const record = findRecord(state, namespace, instanceId);
  const permissions: Permission[] = [];
  if (maintenance !== undefined) permissions.push('operate');
  // The lifecycle is set by the instance itself, so changing it requires `register`. So does an
  // empty update.
  if (lifecycle !== undefined || permissions.length === 0) permissions.push('register');
  const denial = firstDefined(permissions, (permission) =>
    denyChange(state, grant, permission, namespace, record),
  );
  if (denial !== undefined) return denial;
  // The service of an unregistered instance is unknown, so the grant needs `operate` on the whole
  // namespace.
  const isAbsent = record === undefined;
  const isOutOfScope = isAbsent && !allowsAllOf(grant, 'operate', { namespace, service: '*' });
  return isOutOfScope || isHidden(grant, record)
    ? { kind: 'notFound', revision: state.revision }
    : undefined;
}

/** An agent may own instances of any service, now or later. */
function denyAgent(
  state: RegistryState,
  grant: Grant,
  { namespace, reason }: SetAgentMaintenance,
): ApplyResult | undefined {
  const scope = { namespace, service: '*' };
  const mayEnd = state.level >= AGENT_EXPIRY_LEVEL && allowsAllOf(grant, 'operate', scope);
  if (allowsAllOf(grant, 'register', scope) || (mayEnd && reason === undefined)) return undefined;
  return deniedResult(state, 'register', `${namespace}/*`);
}

function denyReport(
  state: RegistryState,
  grant: Grant,
  record: InstanceRecord | undefined,
  namespace: string,
): ApplyResult | undefined {
  return (
    denyChange(state, grant, 'register', namespace, record) ??
    (isHidden(grant, record) ? { kind: 'notFound', revision: state.revision } : undefined)
  );
}

/** Whether `checkAccess` would permit a put of the definition. */
export function mayDefine(
  state: RegistryState,
  definition: Definition,
  grantId: Revision | undefined,
): boolean {
  if (state.grants.access === undefined) return true;
  const grant = grantId === undefined ? undefined : state.grants.byNumber.get(grantId);
  return grant !== undefined && denyDefinition(state, grant, definition, definition) === undefined;
}

/**
 * Every reader of a defined service sees the instances that the definition copies. The definition's
 * author must therefore be allowed to read every service that it could copy from.
 */
function denyDefinition(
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

const isHidden = ({ view }: Grant, record: InstanceRecord | undefined): boolean =>
  record !== undefined && !canSee(view, record.namespace, record.serviceName);

/**
 * Denies if the grant has the permission for no service in the namespace, or if the instance is
 * visible and the grant lacks the permission for its service.
 */
function denyChange(
  state: RegistryState,
  grant: Grant,
  permission: Permission,
  namespace: string,
  record: InstanceRecord | undefined,
): ApplyResult | undefined {
  if (!allowsSomeIn(grant, permission, namespace))
    return deniedResult(state, permission, `${namespace}/*`);
  if (record === undefined || isHidden(grant, record)) return undefined;
  const { serviceName } = record;
  if (allows(grant, permission, namespace, serviceName)) return undefined;
  return deniedResult(state, permission, `${namespace}/${serviceName}`);
}
