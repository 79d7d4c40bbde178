// Evaluates the user's permissions, so that the console offers only permitted actions.
import { seesAllIn } from '../../../shared/model/lifecycle/host-maintenance.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';

/** An entry of /v1/tokens. */
interface Grant {
  readonly name: string;
  /** Rules such as `register,deregister:payments/*`. */
  readonly allow: readonly string[];
}

/** A grant with the fields that the token list shows. Times are Unix milliseconds. */
export interface ListedGrant extends Grant {
  /** The authentication method: `token`, `certificate` or `network`. */
  readonly proof: string;
  readonly networks: readonly string[];
  readonly created_at_ms: string;
  readonly created_by: string;
  /** '0' if the grant never expires. */
  readonly expires_at_ms: string;
}

export interface Grants {
  /** True if access control is enabled. */
  readonly closed: boolean;
  /** The grant that authorized this request. */
  readonly own: Grant | null;
}

export type Permission = 'read' | 'register' | 'deregister' | 'operate';

/** The user's access rules. Undefined if access control is disabled. */
export type AccessRules = readonly string[] | undefined;

export interface Access {
  /** The name of the user's grant, or '' if access control is disabled. */
  readonly name: string;
  readonly rules: AccessRules;
}

export const accessOf = ({ closed, own }: Grants): Access =>
  closed ? { name: own?.name ?? '', rules: own?.allow ?? [] } : { name: '', rules: undefined };

export const can = (
  rules: AccessRules,
  permission: Permission,
  namespace: string,
  service: string,
): boolean =>
  rules === undefined ||
  rules
    .map(parseRule)
    .some(
      (rule) =>
        rule.permissions.some((one) => one === permission || one === 'all') &&
        coversName(rule.namespace, namespace) &&
        coversName(rule.service, service),
    );

/** Whether the rules show the service, or any service of the namespace if `service` is ''. */
export const canRead = (rules: AccessRules, namespace: string, service: string): boolean =>
  rules === undefined ||
  rules
    .map(parseRule)
    .some(
      (rule) =>
        seesAllIn({ ...rule, service: '*' }, namespace) &&
        (service === '' || coversName(rule.service, service)),
    );

export const seesEverything = (rules: AccessRules, namespace = '*'): boolean =>
  rules === undefined || rules.some((rule) => seesAllIn(parseRule(rule), namespace));

export const canOperateAny = (rules: AccessRules): boolean =>
  rules === undefined ||
  rules.some((rule) =>
    parseRule(rule).permissions.some((one) => one === 'operate' || one === 'all'),
  );

/** Parses a rule in the canonical form that nodes return. */
function parseRule(rule: string): Parameters<typeof seesAllIn>[0] {
  const [granted = '', scope = ''] = rule.split(':');
  const [namespace = '', service = '*'] = scope.split('/');
  return { permissions: granted.split(','), namespace, service };
}
