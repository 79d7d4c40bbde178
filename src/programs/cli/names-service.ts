// Tells whether an argument that names no instance names a service instead.
import type { RegistryClient } from '../../client/index.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from './best-effort.ts';

/** A service without instances counts while the audit log has it. */
export async function namesService(
  client: RegistryClient,
  { namespace, name, read }: { namespace: string; name: string; read: ReadOptions },
): Promise<boolean> {
  const found = await bestEffort(async () => {
    const selector = { namespace, services: [name] };
    const { instances } = await client.listInstances({ selector, read, page_size: 1 });
    if (instances.length > 0) return true;
    const { entries } = await client.history({ namespace, service_name: name, read, page_size: 1 });
    return entries.length > 0;
  });
  return found === true;
}
