// Fetches the records of an election without reading all of a large service.
import { ClientError, type RegistryClient } from '../../client/index.ts';
import { activeId, isActiveLease } from '../../shared/model/election/election.ts';
import type { Instance__Output as Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { listAllInstances } from './list-instances.ts';

/** In a larger service, further healthy instances are not read: a standby is not healthy. */
const MAX_READ_WHOLE = 200;

/** The lease and the standbys, among other instances. Empty only if the service is. */
export async function listElection(
  client: RegistryClient,
  namespace: string,
  name: string,
): Promise<readonly Instance[]> {
  const selector = { namespace, services: [name] };
  const first = await client.listInstances({ selector, page_size: MAX_READ_WHOLE });
  if (first.next_page_token === '') return first.instances;
  const [waiting, lease] = await Promise.all([
    listAllInstances(client, { ...selector, statuses: ['STARTING', 'UNHEALTHY', 'DRAINING'] }),
    client.getInstance({ namespace, instance_id: activeId(name) }).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.status !== 'NOT_FOUND') throw error;
    }),
  ]);
  const others = [...first.instances, ...waiting].filter((one) => !isActiveLease(one));
  const byId = new Map(others.map((one) => [one.instance_id, one]));
  return [...(lease?.instance ? [lease.instance] : []), ...byId.values()];
}
