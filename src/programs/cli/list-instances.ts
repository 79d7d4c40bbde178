// Fetches a complete list of instances for a command that acts on them.
import { fetchAllPages, type RegistryClient } from '../../client/index.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';

/** The read is linearizable. */
export async function listAllInstances(
  client: RegistryClient,
  selector: Selector,
  hosts: readonly string[] = [],
): Promise<readonly Instance__Output[]> {
  const { pages } = await fetchAllPages((page_token) =>
    client.listInstances({ selector, hosts: [...hosts], page_token }),
  );
  return pages.flatMap((page) => page.instances);
}
