// Access rules. A rule gives permissions on services, selected by namespace and service name, each
// either exact or a prefix.
import { coversName, prefixOf } from '../../../shared/model/access/name-pattern.ts';
import { NODE_ID_PREFIX, NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';

/** Stored rules encode a permission by its index in this list: append only. */
export const PERMISSIONS = [
  'read',
  'register',
  'deregister',
  'operate',
  'dns',
  'backup',
  'delegate',
] as const;
export type Permission = (typeof PERMISSIONS)[number];

/**
 * An exact name (`payments`), a prefix (`pay*`) or `*` for all. Names never contain an asterisk.
 */
export type NamePattern = string;

/** The scope of a rule: a namespace pattern and a service pattern. */
export interface RuleScope {
  readonly namespace: NamePattern;
  /** Or the instance_id of one stored node. */
  readonly service: NamePattern;
}

export interface Rule extends RuleScope {
  /**
   * The permissions: non-empty, in PERMISSIONS order. Every permission except `dns` and `backup`
   * implies `read`, and `read` implies `dns`.
   */
  readonly permissions: readonly Permission[];
}

/** Whether the rule names `dns`, the permission for DNS queries without `read`. */
export const isDnsRule = ({ permissions }: Rule): boolean => permissions.includes('dns');

export const isDelegateRule = ({ permissions }: Rule): boolean => permissions.includes('delegate');

/** Whether the rule permits reading the services in its scope. */
export const isReadRule = ({ permissions }: Rule): boolean =>
  permissions.some((permission) => permission !== 'dns' && permission !== 'backup');

const WILDCARD: NamePattern = '*';
export const ALL_SERVICES: RuleScope = { namespace: WILDCARD, service: WILDCARD };

/** Whether `pattern` matches every name that `other` matches. */
export const coversPattern = (pattern: NamePattern, other: NamePattern): boolean =>
  other.endsWith('*')
    ? pattern.endsWith('*') && other.startsWith(prefixOf(pattern))
    : coversName(pattern, other);

/** Whether the name is that of all stored nodes, or the id of one. */
const namesNodes = (name: string): boolean =>
  name === NODE_SERVICE || name.startsWith(NODE_ID_PREFIX);

/** A node decides the status of other services, so a prefix never covers it by accident. */
const coversNodes = (pattern: NamePattern, name: string): boolean =>
  pattern === name || pattern === WILDCARD || pattern === NODE_SERVICE;

/** `service` may be the result of `resourceOf`. */
export const covers = (scope: RuleScope, namespace: string, service: string): boolean =>
  coversName(scope.namespace, namespace) &&
  (service.startsWith(NODE_SERVICE) && namesNodes(service)
    ? coversNodes(scope.service, service)
    : coversName(scope.service, service));

/** The name by which rules cover an instance: its service, or the id of a stored node. */
export const resourceOf = (one: {
  readonly serviceName: string;
  readonly instanceId: string;
}): string =>
  one.serviceName === NODE_SERVICE && one.instanceId.startsWith(NODE_ID_PREFIX)
    ? one.instanceId
    : one.serviceName;

export const coversScope = (scope: RuleScope, other: RuleScope): boolean =>
  coversPattern(scope.namespace, other.namespace) &&
  (namesNodes(other.service) ? coversNodes : coversPattern)(scope.service, other.service);

/**
 * Removes duplicates and items that another item covers. The result is not canonical: equivalent
 * lists can still differ.
 */
export function withoutCovered<T>(
  items: Iterable<T>,
  coversOther: (item: T, other: T) => boolean,
): readonly T[] {
  const kept: T[] = [];
  for (const item of items) {
    if (kept.some((one) => coversOther(one, item))) continue;
    kept.splice(0, kept.length, ...kept.filter((one) => !coversOther(item, one)), item);
  }
  return kept;
}

/** Returns non-overlapping patterns, in the sort order of the names they match. */
export const disjointPatterns = (patterns: Iterable<NamePattern>): readonly NamePattern[] =>
  withoutCovered(patterns, coversPattern).toSorted((one, other) =>
    prefixOf(one) < prefixOf(other) ? -1 : 1,
  );
