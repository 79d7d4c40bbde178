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
  /** All grants for a client with `operate` on everything, otherwise only its own. */
  readonly grants: readonly Grant[];
  /** Name of the grant that authorized this request. */
  readonly caller: string;
  /**
   * The client's own grant, even if this page of `grants` does not include it. Older nodes do not
   * paginate and omit this field.
   */
  readonly own?: Grant | null;
}

export type Permission = 'register' | 'deregister' | 'operate';

/** The user's access rules. Undefined if access control is disabled. */
export type AccessRules = readonly string[] | undefined;

export const rulesOf = ({ closed, grants, caller, own }: Grants): AccessRules =>
  closed ? ((own ?? grants.find(({ name }) => name === caller))?.allow ?? []) : undefined;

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

export const seesEverything = (rules: AccessRules): boolean =>
  rules === undefined || rules.some((rule) => seesAllIn(parseRule(rule), '*'));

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
