// A client backed by a static list of addresses, for tests and local development.
import { splitAddress } from '../shared/net/address/address.ts';
import type { Change__Output } from '../shared/schema/gen/rollcall/v1/Change.ts';
import type { ExplainRequest } from '../shared/schema/gen/rollcall/v1/ExplainRequest.ts';
import type { ExplainResponse__Output } from '../shared/schema/gen/rollcall/v1/ExplainResponse.ts';
import type { Instance__Output } from '../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { Selector } from '../shared/schema/gen/rollcall/v1/Selector.ts';
import type { ServiceSummary__Output } from '../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import { trafficSummary } from '../shared/model/health/no-traffic-reason.ts';
import { futureRevisionError } from './discovery/queries.ts';
import { parseEndpoints } from './core/options/names.ts';
import type { RegistryApi } from './core/registry-api.ts';
import { checkOptions } from './core/options/option-names.ts';
import { parseWeight } from './core/options/number-field.ts';
import { processRuntime } from './core/process.ts';
import { Rollcall } from './rollcall.ts';
import { DEFAULT_WEIGHT } from '../shared/model/instance/defaults.ts';
import { emptyInstance } from '../shared/model/instance/empty-instance.ts';

/** A `host:port` address, or an object with the address and further attributes. */
export type FixedInstance = string | ({ readonly address: string } & FixedDetails);

interface FixedDetails {
  readonly tags?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
  readonly zone?: string;
  readonly weight?: number;
}

/**
 * Creates a client that resolves only the given services and needs no registry. Registrations
 * succeed but have no effect. Throws a TypeError for an invalid address.
 */
export function fixed(services: Readonly<Record<string, readonly FixedInstance[]>>): Rollcall {
  const records = new Map(
    Object.entries(services).map(([name, instances]) => [
      name,
      instances.map((instance) => recordOf(name, instance)),
    ]),
  );
  return new Rollcall({ api: staticRegistry(records), namespace: 'default', logger: undefined });
}

function recordOf(name: string, instance: FixedInstance): Instance__Output {
  const { address, ...details } = typeof instance === 'string' ? { address: instance } : instance;
  checkOptions<FixedDetails>(details, {
    tags: true,
    metadata: true,
    zone: true,
    weight: true,
  });
  const { tags = [], metadata = {}, zone = '', weight = DEFAULT_WEIGHT }: FixedDetails = details;
  const [endpoint = ''] = parseEndpoints(name, [address]);
  const { host, port } = splitAddress(endpoint);
  return {
    ...emptyInstance(),
    namespace: 'default',
    service_name: name,
    instance_id: `${name}-${endpoint}`,
    host,
    port,
    status: 'HEALTHY',
    lifecycle: 'SERVING',
    tags: [...tags],
    metadata: { ...metadata },
    zone,
    weight: parseWeight(weight),
    generation: '1',
    revision: '1',
  };
}

const putOf = (instance: Instance__Output): Change__Output => ({
  kind: 'PUT',
  instance,
  reason: '',
  actor: '',
});

/** Ignores the namespace, so that a fixed service resolves in all of them. */
function isSelected(instance: Instance__Output, selector: Selector): boolean {
  const { services = [], statuses = [], tags = [], metadata = {} } = selector;
  return (
    (services.length === 0 || services.includes(instance.service_name)) &&
    (statuses.length === 0 || statuses.includes(instance.status)) &&
    tags.every((tag) => instance.tags.includes(tag)) &&
    Object.entries(metadata).every(([key, value]) => instance.metadata[key] === value) &&
    (['zone', 'region', 'version'] as const).every(
      (field) => !selector[field] || selector[field] === instance[field],
    )
  );
}

function staticRegistry(records: ReadonlyMap<string, readonly Instance__Output[]>): RegistryApi {
  const changesOf = (name: string): Change__Output[] => (records.get(name) ?? []).map(putOf);
  const all = [...records.values()].flat();
  const registered = { revision: '1', heartbeat_interval_ms: 2 ** 31 - 1 };
  return {
    endpoints: ['127.0.0.1:7400'],
    timeoutMs: 1000,
    runtime: processRuntime,
    staticState: changesOf,
    status: () => Promise.resolve({ node_id: '', members: [] }),
    register: () => Promise.resolve({ ...registered, generation: '1', replaced: null }),
    registerBatch: () =>
      Promise.resolve({ ...registered, generations: [], replaced: [], replaced_count: 0 }),
    deregister: () =>
      Promise.resolve({ revision: '1', existed: true, watchers_pending: 0, blockers: [] }),
    heartbeat: () => Promise.resolve({ ...registered, failures: [], membership_index: '0' }),
    setStatus: () => Promise.resolve({ revision: '1', watchers_pending: 0, blockers: [] }),
    reportCheck: () => Promise.resolve({ revision: '1' }),
    getInstance: ({ instance_id: id, read }) =>
      respond(read, () => {
        const instance = all.find((one) => one.instance_id === id) ?? null;
        return { instance, checks: [] };
      }),
    listInstances: ({ selector, read }) =>
      respond(read, () => {
        const instances = all.filter((one) => isSelected(one, selector ?? {}));
        return { instances, next_page_token: '', all_unhealthy: false };
      }),
    listServices: ({ read }) =>
      respond(read, () => ({ services: [...records].flatMap(summarize), next_page_token: '' })),
    explain: (request) => Promise.resolve(explainFixed(records, request)),
    history: () =>
      Promise.resolve({
        revision: '1',
        entries: [],
        definition_changes: [],
        next_page_token: '',
        oldest_ms: '0',
      }),
    close: () => undefined,
    async *watch({ selector, signal }) {
      const changes = all.filter((one) => isSelected(one, selector)).map(putOf);
      const node = {
        age_ms: 0,
        membership_index: '0',
        call_policies: [],
        unreadable_services: [],
        exempt_services: [],
      };
      yield { revision: '1', resume_token: 'fixed', reset: true, more: false, changes, ...node };
      await new Promise<void>((resolve) => {
        if (signal.aborted) resolve();
        signal.addEventListener('abort', () => resolve(), { once: true });
      });
    },
  };
}

/** A static list has only revision 1. */
async function respond<T>(
  read: ReadOptions | null | undefined,
  content: () => T,
): Promise<T & { readonly revision: string; readonly age_ms: number }> {
  const at = Number(read?.at_revision ?? 0);
  if (at > 1) throw futureRevisionError(at, '1');
  return { revision: '1', age_ms: 0, ...content() };
}

function summarize([name, instances]: readonly [
  string,
  readonly Instance__Output[],
]): readonly ServiceSummary__Output[] {
  if (instances.length === 0) return [];
  return [
    {
      namespace: 'default',
      service_name: name,
      healthy: instances.length,
      total: instances.length,
      tags: [...new Set(instances.flatMap(({ tags }) => tags))].toSorted(),
      revision: '1',
      virtual_address: '',
      virtual_port: 0,
      virtual_ports: {},
    },
  ];
}

function explainFixed(
  records: ReadonlyMap<string, readonly Instance__Output[]>,
  { instance_id: id = '', service_name: service = '' }: ExplainRequest,
): ExplainResponse__Output {
  const common = {
    revision: '1',
    outage_cause: '',
    outage_example_id: '',
    state: '',
    cause: '',
    remedy: '',
    example_id: '',
    election_problems: [],
  };
  if (id === '') {
    const registered = records.get(service)?.length ?? 0;
    const input = { service, namespace: 'default', registered, counts: new Map(), remarks: [] };
    return { ...common, summary: trafficSummary(input), reasons: [] };
  }
  const isKnown = [...records.values()].flat().some((one) => one.instance_id === id);
  if (!isKnown)
    return { ...common, summary: `${id} is not one of the fixed instances.`, reasons: [] };
  const sentence = `${id} gets traffic: it is a fixed instance.`;
  const reasons = [{ instance_id: id, status: 'HEALTHY', sentence }] as const;
  return { ...common, summary: sentence, reasons: [...reasons] };
}
