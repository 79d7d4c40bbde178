// Finds out from the audit log whether host maintenance or an operator put an instance into
// maintenance mode. The record itself stores only that the mode is on (ADR 0055).
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { keyOf } from '../batch.ts';
import { isOriginal, type Location } from './machine.ts';

/** Starts the reason of every change by `maintenance on --host`. Later versions must recognize it. */
export const HOST_REASON = 'host_maintenance';

const PAGE_SIZE = 1000;

export type InstanceState = Location &
  Pick<Instance__Output, 'namespace' | 'instance_id' | 'service_name' | 'port' | 'maintenance'>;

/** `unknown`: the change is older than the audit log. */
type Owner =
  | { readonly kind: 'host'; readonly location: Location }
  | { readonly kind: 'separate' | 'unknown' };

export interface Ownership {
  /** The instance as of its last change. It may have been removed since. */
  readonly instance: InstanceState;
  /** Undefined if the instance is not in maintenance mode. */
  readonly owner: Owner | undefined;
}

interface Entry {
  readonly instance: InstanceState;
  readonly reason: string;
}

/** Instances with generated ids share their maintenance mode if this is equal. */
export const addressKey = ({ namespace, service_name, host, port }: InstanceState): string =>
  `${namespace}/${service_name}/${host}/${port}`;

/** Returns every instance in the audit log, by `keyOf`. */
export async function readOwnership(
  client: RegistryClient,
  namespace: string,
): Promise<ReadonlyMap<string, Ownership>> {
  const byKey = new Map<string, Ownership>();
  const byAddress = new Map<string, Owner>();
  const ownerAfter = ({ instance, reason }: Entry): Owner => {
    if (reason === HOST_REASON || reason.startsWith(`${HOST_REASON}: `)) {
      return { kind: 'host', location: instance };
    }
    const before = byKey.get(keyOf(instance));
    if (before?.owner !== undefined) return before.owner;
    if (reason === 'maintenance_inherited') {
      return byAddress.get(addressKey(instance)) ?? { kind: 'unknown' };
    }
    return { kind: before === undefined ? 'unknown' : 'separate' };
  };
  for (const entry of (await readEntries(client, namespace)).toReversed()) {
    const { instance } = entry;
    const owner = instance.maintenance ? ownerAfter(entry) : undefined;
    byKey.set(keyOf(instance), { instance, owner });
    if (owner !== undefined) byAddress.set(addressKey(instance), owner);
  }
  return byKey;
}

/** Newest first. Keeps few fields, because the log has 100,000 entries or more. */
async function readEntries(client: RegistryClient, scope: string): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  let token = '';
  let size = PAGE_SIZE;
  do {
    const request = { namespace: scope, page_token: token };
    const page = await client.history({ ...request, page_size: size }).catch((error: unknown) => {
      // A node may have a lower limit.
      if (!(error instanceof ClientError) || error.field !== 'page_size') throw error;
      size = 0;
      return client.history(request);
    });
    for (const { change, reason } of page.entries) {
      if (!change?.instance || !isOriginal(change.instance)) continue;
      const { namespace, instance_id, service_name, host, port, origin, maintenance } =
        change.instance;
      const instance = { namespace, instance_id, service_name, host, port, origin, maintenance };
      entries.push({ instance, reason });
    }
    token = page.next_page_token;
  } while (token !== '');
  return entries;
}
