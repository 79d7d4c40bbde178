// Finds the only visible service at an IP address, to guess the name of a client without one.
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { canonicalIp } from '../../../shared/model/routing/endpoint.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { find } from '../catalog/entry-table.ts';
import { BY_MACHINE, buildIndex } from '../catalog/field-index.ts';
import { pinFromChanges } from '../catalog/pinned-revision.ts';
import { hostOf } from '../instance/body-scan.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { RuleScope } from '../model/access-rule.ts';
import { selectAll, STATUSES } from '../model/selector.ts';
import { canSeeAllIn, type View } from '../model/view.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { namespacesOf } from './indexed-search.ts';
import { search } from './query.ts';

/** The value is undefined for an address with several services. */
export type ServicesByHost = ReadonlyMap<string, RuleScope | undefined>;

const STEP = 256;

/**
 * In a partly visible namespace, it reads the visible services instead of the index, so hidden
 * instances cannot leak through timing. The catalogue may change between steps.
 */
export function* servicesAt(
  state: RegistryState,
  addresses: ReadonlySet<string>,
  view: View | undefined,
): Steps<ServicesByHost> {
  const found = new Map<string, RuleScope | undefined>();
  if (addresses.size === 0) return found;
  const add = (record: InstanceRecord): false => {
    const { namespace, serviceName: service, instanceId } = record;
    if (isCopyId(instanceId) || service === NODE_SERVICE) return false;
    const host = canonicalIp(hostOf(record));
    if (host === undefined || !addresses.has(host)) return false;
    const known = found.get(host);
    if (!found.has(host)) found.set(host, { namespace, service });
    else if (known?.service !== service || known.namespace !== namespace)
      found.set(host, undefined);
    return false;
  };
  let visited = 0;
  for (const namespace of namespacesOf(state.catalog, { namespace: '*', services: [], view })) {
    if (!canSeeAllIn(view, namespace.name)) {
      const selector = { ...selectAll(namespace.name), view };
      yield* search(state, pinFromChanges(), { selector, statuses: STATUSES, isLast: add });
      yield 1;
      continue;
    }
    const { table } = yield* buildIndex(namespace, BY_MACHINE);
    for (const key of table.size < addresses.size ? table.keys() : addresses) {
      if (++visited % STEP === 0) yield STEP;
      const host = String(key);
      for (const { record } of addresses.has(host) ? find(table, host) : []) {
        if (found.has(host) && found.get(host) === undefined) break;
        add(record);
        if (++visited % STEP === 0) yield STEP;
      }
    }
  }
  return found;
}
