// Fails the reads of services whose instances this node does not know well enough to serve.
import { canSee, type Selector, type View } from '../../core/registry/index.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { CallContext } from '../auth/caller.ts';

/**
 * Throws if none of the services is known yet after a restore, or one is withheld. Callers keep their
 * lists after an error, whereas they would act on an empty one.
 */
export function requireKnownServices(
  { node }: Pick<CallContext, 'node'>,
  view: View | undefined,
  { namespace, services }: Pick<Selector, 'namespace' | 'services'>,
): void {
  requireConfirmedAddresses({ node }, { namespace, services, view });
  const { protection } = node.registry;
  if (!protection.isRestoring || namespace === '*' || services.length === 0) return;
  // The error must reveal nothing about a hidden service.
  const isUnknown = (name: string): boolean =>
    canSee(view, namespace, name) && protection.isUnknown(namespace, name);
  if (!services.every(isUnknown)) return;
  throw new RegistryError(
    'behind',
    'the cluster was just restored, and waits for the instances of this service: retry',
  );
}

/** Throws if one of the services lists a container whose address another may have by now. */
export function requireConfirmedAddresses(
  { node }: Pick<CallContext, 'node'>,
  { namespace, services, view }: Pick<Selector, 'namespace' | 'services' | 'view'>,
): void {
  const withheld = services.find(
    (name) => node.containers.withholds(namespace, name) && canSee(view, namespace, name),
  );
  if (withheld === undefined) return;
  throw new RegistryError(
    'behind',
    `the container addresses of ${namespace}/${withheld} are not confirmed yet: retry, and check that rollcall agent runs`,
  );
}
