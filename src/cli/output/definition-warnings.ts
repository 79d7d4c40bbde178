// Finds the parts of a service definition that have no effect yet. The usual cause is a typo.
import { ClientError, type RegistryClient } from '../../client/index.ts';
import type { Definition__Output as Definition } from '../../schema/gen/rollcall/v1/Definition.ts';
import type { Instance__Output as Instance } from '../../schema/gen/rollcall/v1/Instance.ts';
import type { Selector } from '../../schema/gen/rollcall/v1/Selector.ts';
import { selectorText } from './definition-text.ts';

/** Resolves with true if no instance matches both the selector and `isWanted`. */
type MatchesNone = (selector: Selector, isWanted?: (one: Instance) => boolean) => Promise<boolean>;

/** Bounds the search in a large service. */
const MAX_PAGES = 10;

export async function definitionWarnings(
  client: RegistryClient,
  definition: Definition,
): Promise<readonly string[]> {
  const matchesNone: MatchesNone = async (conditions, isWanted = () => true) => {
    const selector = { ...conditions, namespace: definition.namespace };
    try {
      for (let pages = 0, token = ''; pages < MAX_PAGES; pages++) {
        const page = await client.listInstances({ selector, page_token: token });
        if (page.instances.some(isWanted)) return false;
        token = page.next_page_token;
        if (token === '') return true;
      }
    } catch (error) {
      // Best effort: the definition is already stored.
      if (!(error instanceof ClientError)) throw error;
    }
    return false;
  };
  const found = await Promise.all([
    selectorWarning(definition, matchesNone),
    ...splitWarnings(definition, matchesNone),
    ...definition.failover.map(async (service) =>
      (await matchesNone({ services: [service] }, isOriginal))
        ? `no instance is registered under the failover service ${service} (copies do not count)`
        : '',
    ),
  ]);
  return found.filter((warning) => warning !== '');
}

const isOriginal = (instance: Instance): boolean => instance.copy_of === '';

async function selectorWarning(
  { name, selector, ports }: Definition,
  matchesNone: MatchesNone,
): Promise<string> {
  if (selector === null) return '';
  const isSelectable = (one: Instance): boolean =>
    isOriginal(one) && (selector.services.length > 0 || !('rollcall.datacenter' in one.metadata));
  if (await matchesNone(selector, isSelectable)) {
    return `no instance matches the selector ${selectorText(selector)}`;
  }
  const portName = ports[0]?.target_name ?? '';
  const hasPort = (one: Instance): boolean =>
    isSelectable(one) && (one.service_name === name || Object.hasOwn(one.ports, portName));
  if (portName === '' || !(await matchesNone(selector, hasPort))) return '';
  return `no selected instance has a port named ${portName}: register them with --named-port ${portName}=PORT`;
}

const splitWarnings = (
  { name, split, status }: Definition,
  matchesNone: MatchesNone,
): readonly Promise<string>[] =>
  split.map(async ({ selector, percent }, at) => {
    const subset = selectorText(selector);
    if (percent > 0) {
      if (status?.split_healthy[at] !== 0) return '';
      return `no healthy instance matches ${subset}, so its ${percent}% goes to the others`;
    }
    // A subset with 0% has no healthy members by design.
    if (await matchesNone({ ...selector, services: [name] }))
      return `no instance matches ${subset}`;
    return status?.healthy === 0 ? `${subset} has 0%, and no other instance is healthy` : '';
  });
