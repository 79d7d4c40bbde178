// Finds the watchers or subscribers of a service, so that a change costs nothing for the watchers
// of other services.
import type { ServiceScope } from '../../ports/watch-hub.ts';
import type { InstanceRecord } from '../../registry/index.ts';

const ANY = '*';

export class ServiceIndex<T> {
  // Keys are `namespace/service`, either of which may be ANY. Names cannot contain a slash or an
  // asterisk.
  readonly #items = new Map<string, Set<T>>();

  get isEmpty(): boolean {
    return this.#items.size === 0;
  }

  add(scope: ServiceScope, item: T): void {
    for (const key of keysOf(scope)) {
      const items = this.#items.get(key);
      if (items === undefined) this.#items.set(key, new Set([item]));
      else items.add(item);
    }
  }

  delete(scope: ServiceScope, item: T): void {
    for (const key of keysOf(scope)) {
      const items = this.#items.get(key);
      items?.delete(item);
      if (items?.size === 0) this.#items.delete(key);
    }
  }

  /**
   * Visits the items whose scope covers the record's service. An item's view may still hide that
   * service.
   */
  forEach({ namespace, serviceName }: InstanceRecord, visit: (item: T) => void): void {
    for (const inNamespace of [namespace, ANY]) {
      for (const inService of [serviceName, ANY]) {
        this.#items.get(`${inNamespace}/${inService}`)?.forEach((item) => visit(item));
      }
    }
  }
}

function keysOf(scope: ServiceScope): readonly string[] {
  const names = scope.services.length === 0 ? [ANY] : scope.services;
  return namespacesOf(scope).flatMap((one) => names.map((name) => `${one}/${name}`));
}

/** An all-namespace scope with a restricted view is indexed only under its visible namespaces. */
function namespacesOf({ namespace, view }: ServiceScope): readonly string[] {
  if (namespace !== ANY || view === undefined) return [namespace];
  const visible = new Set(view.scopes.map((scope) => scope.namespace));
  return [...visible].some((pattern) => pattern.endsWith(ANY)) ? [ANY] : [...visible];
}
