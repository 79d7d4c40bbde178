// Denies reads that name a service which the grant does not cover. A client would act on an empty
// list, but keeps its instances after an error. The denial follows from the grant alone, so it does
// not reveal whether the service exists.
import { canSee, type Grant, type Selector, type View } from '../../core/registry/index.ts';
import { coversName } from '../../shared/model/access/name-pattern.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { type AccessError, missingPermission } from './access-error.ts';

const covers = (view: View, namespace: string, service: string): boolean =>
  namespace === '*'
    ? view.scopes.some((scope) => coversName(scope.service, service))
    : canSee(view, namespace, service);

/** The denial for the first of these services that the grant cannot read, if any. */
export function readDenial(
  grant: Pick<Grant, 'name' | 'view'> | undefined,
  { namespace, services }: Pick<Selector, 'namespace' | 'services'>,
): AccessError | undefined {
  if (grant?.view === undefined) return undefined;
  const { name, view } = grant;
  // Rules name stored nodes one by one, so their list is filtered like one across services.
  const denied = services.find((one) => one !== NODE_SERVICE && !covers(view, namespace, one));
  return denied === undefined
    ? undefined
    : missingPermission(name, 'read', `${namespace}/${denied}`);
}

/** Throws the denial for a service that the grant cannot read. '' names no service. */
export function requireReadable(grant: Grant | undefined, namespace: string, name: string): void {
  const denial = readDenial(grant, { namespace, services: name === '' ? [] : [name] });
  if (denial !== undefined) throw denial;
}
