// Which Kubernetes objects a mirror reads.
import { isSelected, selectorFor, type ServicePattern } from '../mirror/service-pattern.ts';
import type { Collection } from './api-client.ts';
import {
  EXPORT_LABEL,
  IMPORT_LABEL,
  type KubernetesObject,
  MANAGED_BY_LABEL,
  MANAGER,
  MIRROR_LABEL,
  PODS,
  type Service,
  SERVICES,
  type Slice,
  SLICES,
} from './objects.ts';

export interface Scope {
  /** The name of the mirror. */
  readonly name: string;
  /** Empty selects every Service that has one of the labels. */
  readonly only: readonly ServicePattern[];
}

/** One namespace if `only` names no other, so that a Role is sufficient. Else `*`. */
export const namespaceOf = ({ only }: Scope): string => selectorFor(only).namespace ?? '*';

/** Kubernetes copies the labels of a Service to its slices. Those of any mirror are left out. */
export const exportedSlices = (scope: Scope): Collection<Slice> => ({
  resource: SLICES,
  namespace: namespaceOf(scope),
  labelSelector: `${EXPORT_LABEL}=true,${MANAGED_BY_LABEL}!=${MANAGER}`,
});

export const exportedServices = (scope: Scope): Collection<Service> => ({
  resource: SERVICES,
  namespace: namespaceOf(scope),
  labelSelector: `${EXPORT_LABEL}=true`,
});

export const allPods = (scope: Scope): Collection<KubernetesObject> => ({
  resource: PODS,
  namespace: namespaceOf(scope),
  labelSelector: '',
});

export const importedServices = (scope: Scope): Collection<Service> => ({
  resource: SERVICES,
  namespace: namespaceOf(scope),
  labelSelector: `${IMPORT_LABEL}=true`,
});

export const ownSlices = (scope: Scope): Collection<Slice> => ({
  resource: SLICES,
  namespace: namespaceOf(scope),
  labelSelector: `${MANAGED_BY_LABEL}=${MANAGER},${MIRROR_LABEL}=${scope.name}`,
});

/**
 * Not selected by the import label, which only Kubernetes' own controller copies. The slices of other
 * mirrors are left out, because two last resorts would keep displacing each other.
 */
export const otherSlices = (scope: Scope): Collection<Slice> => ({
  resource: SLICES,
  namespace: namespaceOf(scope),
  labelSelector: `${MANAGED_BY_LABEL}!=${MANAGER}`,
});

/** The garbage collector would delete each slice of a terminating Service again. */
export const isImported = ({ only }: Scope, service: Service): boolean =>
  !service.isTerminating && isSelected(only, service.namespace, service.name);
