// The registry filtered to a principal's visible scope. Hidden instances appear not to exist.
import type { Names } from './catalog/contract.ts';
import type { Registry } from './registry.ts';
import { canSee, canSeeInstance, type View } from './model/view.ts';

export interface VisibleRegistry extends Pick<Registry, 'get' | 'countOf'> {
  readonly names: Names;
}

/** The result is valid only for the current event loop iteration. */
export const visibleRegistry = (registry: Registry, view: View | undefined): VisibleRegistry => ({
  names: registry.names(view),
  countOf: (namespace, serviceName) =>
    canSee(view, namespace, serviceName) ? registry.countOf(namespace, serviceName) : 0,
  get(namespace, instanceId) {
    const record = registry.get(namespace, instanceId);
    return record && canSeeInstance(view, record) ? record : undefined;
  },
});
