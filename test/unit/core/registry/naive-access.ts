// Reference model of access control, following docs/operations/access.md: a map of grants by name,
// and one check per kind of command.
import type {
  ApplyResult,
  Command,
  CommandBody,
  Rule,
} from '../../../../src/core/registry/index.ts';
import { rev } from './fixtures.ts';
import type { NaiveDefinitions } from './naive-definitions.ts';

interface NaiveGrant {
  readonly number: number;
  readonly rules: readonly Rule[];
  readonly requestId: string;
}

type Right = Rule['permissions'][number];
/** Returns the service of the instance that currently has this id. */
export type ServiceOf = (namespace: string, instanceId: string) => string | undefined;

const matches = (pattern: string, name: string): boolean =>
  pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : pattern === name;

export class NaiveAccess {
  isClosed = false;
  readonly #grants = new Map<string, NaiveGrant>();
  readonly #definitions: NaiveDefinitions;

  constructor(definitions: NaiveDefinitions) {
    this.#definitions = definitions;
  }

  /** Returns undefined if permitted. Only the kind of a denial is significant. */
  denial(command: Command, revision: number, serviceOf: ServiceOf): ApplyResult | undefined {
    const { body } = command;
    if (!this.isClosed) return undefined;
    const grant = this.#grantOf(command);
    const may = (permission: Right, namespace: string, service?: string): boolean =>
      grant?.rules.some(
        (rule) =>
          (permission === 'read' || rule.permissions.includes(permission)) &&
          matches(rule.namespace, namespace) &&
          (service === undefined || matches(rule.service, service)),
      ) === true;
    const now = rev(revision);
    const unknown = { kind: 'unknownCaller', revision: now } as const;
    const denied = { kind: 'denied', revision: now, permission: 'read', resource: '' } as const;
    switch (body.kind) {
      case 'expire':
      case 'recordChecks':
      case 'markMissedTtl':
      case 'allocateVirtualAddresses':
      case 'resolveDefinitions':
      case 'followNode':
      case 'startProtection':
        return undefined;
      case 'reportCheck':
      case 'setAgentMaintenance':
        throw new Error(`${body.kind} is modelled in reported-checks.thorough.test.ts`);
      case 'retireService':
        throw new Error(`${body.kind} is modelled in service-counts.test.ts`);
      case 'setProtection':
        if (grant === undefined) return unknown;
        return may('operate', '*', '*') ? undefined : denied;
      case 'endLastResort':
        throw new Error(`${body.kind} is modelled in protection/`);
      case 'putDefinition':
      case 'deleteDefinition':
        if (grant === undefined) return unknown;
        return this.#mayDefine(body, may) ? undefined : denied;
      case 'makeGrant':
      case 'changeGrant':
      case 'revokeGrant': {
        if (body.kind === 'makeGrant' && body.purpose !== 'create') return undefined;
        if (grant === undefined) return unknown;
        return grant.rules.some(isAdminRule) ? undefined : denied;
      }
      case 'register':
      case 'registerBatch': {
        if (grant === undefined) return unknown;
        const items = body.kind === 'register' ? [body.item] : body.items;
        const isAllowed = items.every(({ namespace, serviceName, instanceId }) =>
          [serviceName, serviceOf(namespace, instanceId) ?? serviceName].every((service) =>
            may('register', namespace, service),
          ),
        );
        return isAllowed ? undefined : denied;
      }
      case 'deregister':
      case 'setStatus': {
        if (grant === undefined) return unknown;
        const { namespace, instanceId } = body;
        const service = serviceOf(namespace, instanceId);
        const isVisible = service !== undefined && may('read', namespace, service);
        const needed = rightsFor(body);
        if (
          !needed.every((permission) => may(permission, namespace, isVisible ? service : undefined))
        ) {
          return denied;
        }
        if (isVisible) return undefined;
        if (body.kind === 'deregister') {
          return { kind: 'deregistered', revision: now, existed: false };
        }
        const mayAll = grant.rules.some(
          (rule) =>
            rule.permissions.includes('operate') &&
            matches(rule.namespace, namespace) &&
            rule.service === '*',
        );
        return service === undefined && mayAll ? undefined : { kind: 'notFound', revision: now };
      }
    }
  }

  /** Only the pattern `*` matches the service `*`, which stands for the whole namespace. */
  #mayDefine(
    body: Extract<CommandBody, { readonly kind: `${string}Definition` }>,
    may: (permission: Right, namespace: string, service: string) => boolean,
  ): boolean {
    const isPut = body.kind === 'putDefinition';
    const { namespace, name } = isPut ? body.definition : body;
    const { selector, failover = [] } =
      (isPut ? body.definition : this.#definitions.get(name)) ?? {};
    const selected = selector?.services.length === 0 ? ['*'] : (selector?.services ?? []);
    return (
      may('operate', namespace, name) &&
      [...selected, ...failover].every((service) => may('read', namespace, service))
    );
  }

  /**
   * Whether the principal may see a change that another made with the same command. `service` is
   * that of the instance named only by id.
   */
  canSeeResult(command: Command, service: string | undefined): boolean {
    const { body } = command;
    const rules = this.#grantOf(command)?.rules ?? [];
    const canSee = (namespace: string, name: string | undefined): boolean =>
      rules.some(
        (rule) =>
          matches(rule.namespace, namespace) &&
          (name === undefined ? rule.service === '*' : matches(rule.service, name)),
      );
    if (body.kind === 'register') return canSee(body.item.namespace, body.item.serviceName);
    if (body.kind === 'registerBatch') {
      return body.items.every((item) => canSee(item.namespace, item.serviceName));
    }
    const isOfInstance = body.kind === 'deregister' || body.kind === 'setStatus';
    return isOfInstance ? canSee(body.namespace, service) : rules.some(isAdminRule);
  }

  /** Removes the replaced instances that the principal cannot see. */
  redact(result: ApplyResult, command: Command): ApplyResult {
    if (result.kind !== 'registered' || result.replaced === undefined) return result;
    const { replaced, ...rest } = result;
    const rules = this.#grantOf(command)?.rules ?? [];
    const reported = replaced.reported.filter((one) =>
      rules.some(
        (rule) => matches(rule.namespace, one.namespace) && matches(rule.service, one.serviceName),
      ),
    );
    if (reported.length === replaced.reported.length) return result;
    return reported.length === 0
      ? rest
      : { ...rest, replaced: { count: reported.length, reported } };
  }

  /** Only administrators create grants here, so each grant is a team of its own. */
  teamOf({ header }: Command): string {
    return [...this.#grants].find(([, { number }]) => number === header.grant)?.[0] ?? '';
  }

  #grantOf({ header }: Command): NaiveGrant | undefined {
    return [...this.#grants.values()].find(({ number }) => number === header.grant);
  }

  /** Applies a grant command and returns its result. */
  apply(body: CommandBody, revision: number): ApplyResult | undefined {
    const now = rev(revision);
    const next = rev(revision + 1);
    if (body.kind === 'makeGrant') {
      const known = this.#grants.get(body.name);
      const isRetry = body.requestId !== '' && known?.requestId === body.requestId;
      if (!isRetry && body.purpose === 'bootstrap' && this.isClosed) {
        return { kind: 'notGranted', revision: now, why: 'alreadyBootstrapped' };
      }
      if (!isRetry && body.purpose === 'create' && known !== undefined) {
        return { kind: 'notGranted', revision: now, why: 'taken' };
      }
      const { name, rules, requestId } = body;
      this.#grants.set(name, { number: next, rules, requestId });
      if (body.purpose === 'bootstrap') this.isClosed = true;
      return { kind: 'granted', revision: next };
    }
    if (body.kind === 'changeGrant') {
      const known = this.#grants.get(body.name);
      if (known === undefined) return { kind: 'notFound', revision: now };
      this.#grants.set(body.name, { ...known, rules: body.rules ?? known.rules });
      return { kind: 'granted', revision: next };
    }
    if (body.kind !== 'revokeGrant') return undefined;
    const existed = this.#grants.delete(body.name);
    return { kind: 'revoked', revision: existed ? next : now, existed };
  }
}

const isAdminRule = ({ permissions, namespace, service }: Rule): boolean =>
  permissions.includes('operate') && namespace === '*' && service === '*';

function rightsFor(
  body: Extract<CommandBody, { readonly kind: 'deregister' | 'setStatus' }>,
): readonly Right[] {
  if (body.kind === 'deregister') return ['deregister'];
  const { lifecycle, maintenance } = body;
  if (maintenance === undefined) return ['register'];
  return lifecycle === undefined ? ['operate'] : ['operate', 'register'];
}
