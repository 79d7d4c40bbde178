// Computes the first writes to Kubernetes without making them.
import { fetchAllPages, type RegistryClient } from '../../client/index.ts';
import { asSourceError } from '../mirror/source.ts';
import type { KubernetesClient } from './api-client.ts';
import { type Backend, backendOf } from './backend.ts';
import { HeldEndpoints } from './held-endpoints.ts';
import { keyOf, type Service } from './objects.ts';
import { OtherEndpoints } from './other-endpoints.ts';
import { OwnSlices } from './own-slices.ts';
import { unreadableOf, unreadableProblem } from './read-permission.ts';
import { importedServices, isImported, otherSlices, ownSlices, type Scope } from './scope.ts';
import { planSlices, type SliceWrite } from './slice-plan.ts';

interface PlannedSlice extends Pick<SliceWrite, 'action' | 'name'> {
  readonly namespace: string;
  readonly service_name: string;
  /** How many it will have. */
  readonly endpoints: number;
}

interface DryRunOptions extends Scope {
  readonly api: KubernetesClient;
  readonly client: RegistryClient;
  readonly guardsRemovals: boolean;
}

/** Rejects with a SourceError if Kubernetes fails, and with a ClientError if Rollcall does. */
export async function planImport(
  options: DryRunOptions,
): Promise<{ readonly slices: readonly PlannedSlice[]; readonly skipped: readonly string[] }> {
  const { api, name: mirror } = options;
  const { signal } = new AbortController();
  const listed = await api.list(importedServices(options), signal).catch(asSourceError);
  const imported = listed.items.filter((one) => isImported(options, one));
  const services = new Map(imported.map((one) => [keyOf(one.namespace, one.name), one]));
  const actual = new OwnSlices(() => undefined);
  actual.replace((await api.list(ownSlices(options), signal).catch(asSourceError)).items);
  const others = new OtherEndpoints(() => undefined);
  others.replace((await api.list(otherSlices(options), signal).catch(asSourceError)).items);
  const slices: PlannedSlice[] = [];
  const skipped: string[] = [];
  const unreadable = await unreadableOf(options.client, [...services.keys()], signal);
  for (const key of new Set([...services.keys(), ...actual.services()])) {
    const service = services.get(key);
    const backends = service ? await readBackends(options, service) : new Map();
    const held = service && options.guardsRemovals ? new HeldEndpoints(actual.of(key)) : undefined;
    const kept = held?.update(backends);
    const reason = unreadable?.has(key) ? unreadableProblem(key) : kept;
    if (reason) skipped.push(`import of ${key}: ${reason}`);
    const { writes, problems } = planSlices(
      mirror,
      service,
      others.rank(key, backends),
      actual.of(key),
      held?.addresses,
    );
    const [namespace = '', serviceName = ''] = key.split('/');
    for (const { action, name, content } of writes) {
      const endpoints = content.endpoints.length;
      slices.push({ action, namespace, service_name: serviceName, name, endpoints });
    }
    for (const problem of problems) skipped.push(`import of ${key}: ${problem}`);
  }
  return { slices, skipped };
}

async function readBackends(
  { client, name: mirror }: DryRunOptions,
  { namespace, name }: Service,
): Promise<ReadonlyMap<string, Backend>> {
  const { pages } = await fetchAllPages((token) =>
    client.listInstances({ selector: { namespace, services: [name] }, page_token: token }),
  );
  const backends = new Map<string, Backend>();
  for (const instance of pages.flatMap((page) => page.instances)) {
    const backend = backendOf(instance, mirror);
    if (backend !== undefined) backends.set(instance.instance_id, backend);
  }
  return backends;
}
