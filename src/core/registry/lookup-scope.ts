// Checks the target of a lookup: a service, or '*' in place of the service or its namespace.
import type { RuleScope } from './model/access-rule.ts';
import { canSee, canSeeAnyIn, type View } from './model/view.ts';
import type { Registry } from './registry.ts';

/** False if the view hides the whole target. */
export function mayLookUp(view: View | undefined, { namespace, service }: RuleScope): boolean {
  if (namespace === '*') return view?.scopes.length !== 0;
  return service === '*' ? canSeeAnyIn(view, namespace) : canSee(view, namespace, service);
}

/**
 * Whether the service has an instance or a definition, or the namespace a service. Namespaces are
 * not searched, so a named service in '*' is unknown.
 */
export function isKnownService(registry: Registry, { namespace, service }: RuleScope): boolean {
  if (service === '*') {
    if (namespace === '*') return true;
    const [first] = registry.names(undefined).services(namespace);
    return first !== undefined;
  }
  return (
    registry.countOf(namespace, service) > 0 ||
    registry.definitions.get(namespace, service) !== undefined
  );
}
