// Lists the active mirrors, and removes the records of a stopped one.
import {
  ClientError,
  fetchAllPages,
  type RegistryClient,
  runBounded,
  isConflict,
} from '../../client/index.ts';
import { MIRROR_SOURCE } from '../../shared/model/consul/names.ts';
import {
  MIRROR_KEY,
  MIRROR_SERVICE,
  type MirrorStatus,
} from '../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ListInstancesRequest } from '../../shared/schema/gen/rollcall/v1/ListInstancesRequest.ts';
import { activeStatus, readLease } from './lease.ts';
import { isOwnedBy } from './record.ts';

const CONCURRENT_REMOVALS = 64;

async function listAll(
  client: RegistryClient,
  request: ListInstancesRequest,
): Promise<readonly Instance__Output[]> {
  const { pages } = await fetchAllPages((token) =>
    client.listInstances({ ...request, page_token: token }),
  );
  return pages.flatMap((page) => page.instances);
}

/** Sorted by name. */
export async function listMirrors(
  client: RegistryClient,
  options: Pick<ListInstancesRequest, 'read'> = {},
): Promise<readonly MirrorStatus[]> {
  const leases = await listAll(client, { ...options, selector: { services: [MIRROR_SERVICE] } });
  return leases.flatMap((lease) => activeStatus(lease, client.runtime.unixNow()) ?? []);
}

export async function recordsOf(
  client: RegistryClient,
  name: string,
): Promise<readonly Instance__Output[]> {
  const selector = { namespace: '*', metadata: { [MIRROR_KEY]: name } };
  const marked = await listAll(client, { selector });
  return marked.filter((one) => isOwnedBy(name, one) || isOwnedBy(name, one, MIRROR_SOURCE));
}

/** Returns the number of records removed. Rejects while the mirror is active. */
export async function purgeMirror(
  client: RegistryClient,
  name: string,
  requestId: () => string,
): Promise<number> {
  const lease = await readLease(client, name);
  const active = lease && activeStatus(lease, client.runtime.unixNow());
  if (active !== undefined) {
    const problem = `mirror ${name} is active (${active.process}) and would restore its records`;
    const remedy = 'stop it and its standby first';
    throw new ClientError(`${problem}: ${remedy}`, {
      fate: 'final',
      status: 'FAILED_PRECONDITION',
    });
  }
  const records = await recordsOf(client, name);
  let removed = 0;
  const failure = await runBounded(records, CONCURRENT_REMOVALS, async (record) => {
    const { namespace, instance_id: id, generation } = record;
    const request = { namespace, instance_id: id, generation, reason: `mirror ${name} purged` };
    try {
      if ((await client.deregister({ ...request, request_id: requestId() })).existed) removed++;
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
  });
  if (failure !== undefined) throw failure;
  return removed;
}
