// Lists the names visible to a principal, for "did you mean" suggestions.
import type { Catalog } from '../catalog/catalog.ts';
import type { Names } from '../catalog/contract.ts';
import { STATUSES } from '../model/selector.ts';
import type { View } from '../model/view.ts';
import {
  namespacesInScope,
  recordCursor,
  type ServiceAtRevision,
  serviceViews,
} from '../catalog/traversal.ts';

export function namesIn({ namespaces }: Catalog): Names {
  return {
    namespaces: () => namespaces.keys(),
    services: (namespace) => namespaces.get(namespace)?.services.keys() ?? [],
    instances: (namespace) => namespaces.get(namespace)?.instances.keys() ?? [],
  };
}

/** Never iterates over hidden names, so they cannot leak through timing. */
export function visibleNames(catalog: Catalog, view: View): Names {
  const servicesIn = (namespace: string): Iterable<ServiceAtRevision> =>
    serviceViews(catalog, { namespace, services: [], view }, undefined, undefined);
  return {
    *namespaces() {
      const scope = { namespace: '*', services: [], view };
      for (const namespace of namespacesInScope(catalog, scope, undefined, undefined)) {
        const [first] = servicesIn(namespace);
        if (first !== undefined) yield namespace;
      }
    },
    *services(namespace) {
      for (const { name } of servicesIn(namespace)) yield name;
    },
    *instances(namespace) {
      for (const service of servicesIn(namespace)) {
        const next = recordCursor(service, STATUSES, undefined, undefined);
        for (let record = next(); record !== undefined; record = next()) yield record.instanceId;
      }
    },
  };
}
