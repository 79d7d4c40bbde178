// Finds the services that are down because they have no instance.
import type { RegistryClient } from '../../client/index.ts';
import type { ListEmptyServicesResponse__Output } from '../../shared/schema/gen/rollcall/v1/ListEmptyServicesResponse.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from './best-effort.ts';

/** Finds none at an earlier revision, and on a node that lacks the call. */
export async function fetchEmptyServices(
  client: RegistryClient,
  namespace: string | undefined,
  read: ReadOptions,
): Promise<ListEmptyServicesResponse__Output> {
  const found = await bestEffort(() =>
    client.listEmptyServices({ namespace: namespace ?? '', read }),
  );
  return found ?? { services: [], omitted: 0 };
}
