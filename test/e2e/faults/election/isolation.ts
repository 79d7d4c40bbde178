// Installs the suite's clients, which its namespaces could not download.
import { installConsulTemplate } from '../../interop/consul/clients/consul-template.ts';
import { isolation as namespaces } from '../../interop/tools/namespaces.ts';
import { python } from '../../interop/xds/installation.ts';

/** See `Scenarios.isolation`. */
export async function isolation(): Promise<readonly string[]> {
  await Promise.all([installConsulTemplate(), python()]);
  return namespaces();
}
