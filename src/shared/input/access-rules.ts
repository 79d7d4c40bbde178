// Parses access rules, such as `register,deregister:payments/* read:*`.
import { InputError } from '../model/values/input-error.ts';
import { DEFAULT_NAMESPACE } from '../model/values/label.ts';
import { canonicalIp } from '../model/routing/endpoint.ts';
import { NODE_ID_PREFIX } from '../model/consul/stored-node.ts';
import { nearestWord } from '../text/nearest-word.ts';
import { invalidCharacter } from '../model/values/invalid-character.ts';

/** The permissions that `all` expands to. Each implies `dns`. */
const API_PERMISSIONS = ['read', 'register', 'deregister', 'operate'] as const;
const PERMISSIONS = [...API_PERMISSIONS, 'dns', 'backup', 'delegate'] as const;
type Permission = (typeof PERMISSIONS)[number];

export interface RawRule {
  readonly permissions: readonly Permission[];
  /** An exact name, a prefix followed by `*`, or `*` alone. */
  readonly namespace: string;
  /** Like `namespace`, or the instance_id of one stored node. */
  readonly service: string;
}

const ALL = 'all';
const ALL_ALIASES: ReadonlySet<string> = new Set([ALL, '*', 'everything', 'any']);
const LABEL_BYTES = 63;
const ID_BYTES = 128;
/** A node's id, whose colons stay, or else a separator that stands for a slash. */
const SEPARATOR = new RegExp(
  `${NODE_ID_PREFIX}[^\\s,;]*|(:[^\\s,;:/\\\\]+)[:\\\\](?=[^\\s,;])`,
  'gi',
);

/**
 * Each string may contain several rules. Throws InputError, naming `field` and quoting the
 * invalid part.
 */
export function parseRules(field: string, texts: readonly string[]): readonly RawRule[] {
  const rules = texts.flatMap((text) => parseText(field, text));
  const partial = rules.find((rule) => rule.permissions.includes('backup') && !isGlobal(rule));
  if (partial !== undefined) {
    const scope = `${partial.namespace}/${partial.service}`;
    const problem = `backup cannot be limited to ${scope}, because a backup contains all services: use backup:*`;
    throw new InputError(field, problem);
  }
  const isOperator = rules.some((rule) => rule.permissions.includes('operate') && isGlobal(rule));
  if (isOperator && rules.some((rule) => rule.permissions.includes('delegate'))) {
    const problem =
      'delegate has no effect with operate:*, which can create any grant: remove it, or name a namespace, as in all,delegate:shop/*';
    throw new InputError(field, problem);
  }
  if (rules.length > 0) return mergeRules(rules);
  throw new InputError(field, 'is empty: specify a rule, such as read:* to read everything');
}

/** Formats a rule in the syntax that parseRules accepts. */
export function ruleText(rule: RawRule): string {
  const scope = isGlobal(rule) ? '*' : `${rule.namespace}/${rule.service}`;
  return `${formatPermissions(rule.permissions)}:${scope}`;
}

const isGlobal = ({ namespace, service }: RawRule): boolean => namespace === '*' && service === '*';

function parseText(field: string, text: string): readonly RawRule[] {
  const parts = normalize(text).split(/[\s,;]+/);
  const rules: RawRule[] = [];
  let permissions: Permission[] = [];
  let hasScope = false;
  for (const part of parts.filter((one) => one !== '')) {
    const colon = /^[^/]*:/.test(part) ? part.indexOf(':') : -1;
    const isScope = colon < 0 && hasScope && /[/*]/.test(part);
    if (colon < 0 && !hasScope && /[/*]/.test(part)) {
      throw new InputError(
        field,
        `"${part}" has no colon before it: use ${formatPermissions(permissions)}:${part}`,
      );
    }
    if (!isScope) {
      const names = (colon < 0 ? part : part.slice(0, colon)).split(/[+|&]/);
      const named = names.flatMap((name) => parsePermission(field, name));
      permissions = [...new Set(hasScope ? named : [...permissions, ...named])];
      hasScope = colon >= 0;
    }
    // An unset shell variable in register:$SCOPE must not grant access to everything.
    if (part.endsWith(':') && !part.includes('/'))
      throw new InputError(field, noScopeError(part, permissions));
    if (hasScope) rules.push({ permissions, ...parseScope(field, part.slice(colon + 1)) });
  }
  if (hasScope || permissions.length === 0) return rules;
  throw new InputError(field, noScopeError(text.trim(), permissions));
}

/** Normalizes alternative separators, spaces around them and leftover shell quotes. */
const normalize = (text: string): string =>
  text
    .replaceAll(/["'`“”‘’]/g, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/ ?([:=/\\]) ?/g, '$1')
    .replaceAll(/(^|[\s,;])([a-z*+|&]+)=/gi, '$1$2:')
    .replaceAll(SEPARATOR, (match, namespace?: string) => (namespace ? `${namespace}/` : match));

/** Formats the permissions part of a rule, before the colon. */
const formatPermissions = (permissions: readonly Permission[]): string =>
  API_PERMISSIONS.every((permission) => permissions.includes(permission))
    ? [ALL, ...permissions.filter((one) => one === 'delegate')].join(',')
    : permissions.join(',') || 'read';

const noScopeError = (text: string, permissions: readonly Permission[]): string =>
  `"${text}" has no scope: use ${formatPermissions(permissions)}:* for all services, or ${formatPermissions(permissions)}:NAMESPACE/SERVICE`;

function parsePermission(field: string, text: string): readonly Permission[] {
  const name = text.toLowerCase();
  if (ALL_ALIASES.has(name)) return API_PERMISSIONS;
  const permission = PERMISSIONS.find((one) => one === name);
  if (permission !== undefined) return [permission];
  if (name === '') {
    throw new InputError(field, 'has no permission before the colon: use read:*');
  }
  const match = nearestWord(name, PERMISSIONS);
  const all = `${PERMISSIONS.slice(0, -1).join(', ')} or ${PERMISSIONS.at(-1)}`;
  const hint = match ?? `${all}, then a colon and a scope, as in read:*`;
  throw new InputError(field, `"${text}" is not a permission: use ${hint}`);
}

function parseScope(field: string, text: string): Pick<RawRule, 'namespace' | 'service'> {
  const scope = text.toLowerCase();
  if (/^\*+$/.test(scope)) return { namespace: '*', service: '*' };
  const [namespace = '', service, ...others] = scope.split('/');
  if (service === undefined) {
    const problem = `"${text}" could be a namespace or a service: use ${text}/* for the namespace, or ${DEFAULT_NAMESPACE}/${text} for the service`;
    throw new InputError(field, problem);
  }
  if (others.length > 0) {
    throw new InputError(field, `"${text}" has two slashes: use NAMESPACE/SERVICE`);
  }
  if (namespace === '' || service === '') {
    const fixed = `${namespace === '' ? DEFAULT_NAMESPACE : namespace}/${service === '' ? '*' : service}`;
    const missing = namespace === '' ? 'namespace' : 'service';
    throw new InputError(field, `"${text}" has no ${missing}: did you mean ${fixed}?`);
  }
  const parseService = service.startsWith(NODE_ID_PREFIX) ? parseNodeId : parsePattern;
  return { namespace: parsePattern(field, namespace), service: parseService(field, service) };
}

function parseNodeId(field: string, text: string): string {
  const agent = text.slice(NODE_ID_PREFIX.length);
  const address = canonicalIp(agent);
  if (address !== undefined) return NODE_ID_PREFIX + address;
  if (/^[a-z0-9._-]+$/.test(agent) && text.length <= ID_BYTES) return text;
  const problem = `"${text}" does not name one node: use the node's instance id, such as ${NODE_ID_PREFIX}10.0.0.7`;
  throw new InputError(field, problem);
}

function parsePattern(field: string, text: string): string {
  let end = text.length;
  while (text[end - 1] === '*') end--;
  const name = text.slice(0, end);
  if (name.includes('*')) {
    const problem = `"${text}" has an asterisk in the middle: a wildcard must end the name, as in ${name.split('*')[0]}*`;
    throw new InputError(field, problem);
  }
  const invalid = invalidCharacter(name, /[a-z0-9-]/);
  if (invalid !== undefined) {
    throw new InputError(
      field,
      `"${text}" has ${invalid}; names may contain only letters, digits and -`,
    );
  }
  if (name.length > LABEL_BYTES) {
    throw new InputError(field, `"${text}" has ${name.length} characters, limit ${LABEL_BYTES}`);
  }
  return text.slice(0, end + 1);
}

/** Merges rules with the same scope, in order of first appearance. */
function mergeRules(rules: readonly RawRule[]): readonly RawRule[] {
  const scopes = new Map<string, RawRule>();
  for (const rule of rules) {
    const scope = `${rule.namespace}/${rule.service}`;
    const named = [...(scopes.get(scope)?.permissions ?? []), ...rule.permissions];
    scopes.set(scope, { ...rule, permissions: withoutImplied(named) });
  }
  return [...scopes.values()];
}

/** Sorts permissions, and drops `dns` and `backup` if another one implies them. */
function withoutImplied(named: readonly Permission[]): readonly Permission[] {
  const permissions: Permission[] = API_PERMISSIONS.filter((one) => named.includes(one));
  if (named.includes('dns') && permissions.length === 0) permissions.push('dns');
  if (named.includes('backup') && !named.includes('operate')) permissions.push('backup');
  if (named.includes('delegate')) permissions.push('delegate');
  return permissions;
}
