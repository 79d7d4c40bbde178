// One-shot reads of services and instances, at the current or a past revision.
import type { ServiceSummary__Output } from '../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { validNamespace, validService } from '../core/options/names.ts';
import { parseInteger } from '../core/options/number-field.ts';
import { checkOptions } from '../core/options/option-names.ts';
import { fetchAllPages } from '../core/calls/pagination.ts';
import { readOnce, READ_OPTIONS, type AskOptions } from './read-once.ts';
import { type Instance, instanceFrom } from './instance.ts';

export interface InstanceOptions extends AskOptions {
  /** Default: the client's namespace. */
  readonly namespace?: string;
  /**
   * Reads the state at a past revision, such as the `revision` of a change or an instance. The
   * journal must still reach back to it. Default: the current state.
   */
  readonly atRevision?: string | number;
}

export interface ServicesOptions extends InstanceOptions {
  /** `*` selects all namespaces. Default: the client's namespace. */
  readonly namespace?: string;
}

export interface InstancesOptions extends ServicesOptions {
  /** Only instances that have all of these tags. */
  readonly tags?: readonly string[];
}

/** A service that has instances. */
export interface ServiceSummary {
  readonly namespace: string;
  readonly service: string;
  /** The number of instances that receive traffic. */
  readonly healthy: number;
  /** The number of instances in any status. */
  readonly total: number;
  /** The distinct tags of its instances, sorted. */
  readonly tags: readonly string[];
  /** The revision of the service's last change, as a decimal string. */
  readonly revision: string;
  /**
   * The service's stable virtual IPv4 address, on which `rollcall proxy` listens at `virtualPort`.
   * '' and 0 if it has none.
   */
  readonly virtualAddress: string;
  readonly virtualPort: number;
}

/** The client state that a read needs. @internal */
export interface QueryContext {
  readonly api: RegistryApi;
  readonly closed: AbortSignal;
  /** The client's default namespace. */
  readonly defaultNamespace: string;
}

const INSTANCE_OPTIONS = { ...READ_OPTIONS, namespace: true, atRevision: true } as const;
const INSTANCES_OPTIONS = { ...INSTANCE_OPTIONS, tags: true } as const;

/** @internal */
export async function fetchServices(
  { api, closed, defaultNamespace }: QueryContext,
  options: ServicesOptions,
): Promise<readonly ServiceSummary[]> {
  checkOptions(options, INSTANCE_OPTIONS);
  const namespace = namespaceOrAll(options.namespace ?? defaultNamespace);
  const at = revisionOf(options);
  const { pages } = await fetchAllPages((page_token) =>
    readOnce(api, closed, options, async (read, context) => {
      const request = { namespace, read: { ...read, at_revision: at }, page_token };
      return await api.listServices(request, context);
    }),
  );
  return pages.flatMap(({ services }) => services.map(summaryFrom));
}

/** @internal */
export async function fetchInstances(
  { api, closed, defaultNamespace }: QueryContext,
  service: string,
  options: InstancesOptions,
): Promise<readonly Instance[]> {
  checkOptions(options, INSTANCES_OPTIONS);
  const { namespace = defaultNamespace, tags = [] } = options;
  const services = [validService(service)];
  const selector = { namespace: namespaceOrAll(namespace), services, tags: [...tags] };
  const at = revisionOf(options);
  const { pages } = await fetchAllPages((page_token) =>
    readOnce(api, closed, options, async (read, context) => {
      const request = { selector, read: { ...read, at_revision: at }, page_token };
      return await api.listInstances(request, context);
    }),
  );
  return pages.flatMap(({ instances }) => instances.map(instanceFrom));
}

/** Resolves with undefined if the instance is not registered at the requested revision. @internal */
export async function fetchInstance(
  { api, closed, defaultNamespace }: QueryContext,
  id: string,
  options: InstanceOptions,
): Promise<Instance | undefined> {
  checkOptions(options, INSTANCE_OPTIONS);
  const namespace = validNamespace(options.namespace ?? defaultNamespace);
  const at = revisionOf(options);
  try {
    const { instance } = await readOnce(api, closed, options, async (read, context) => {
      const request = { namespace, instance_id: id, read: { ...read, at_revision: at } };
      return await api.getInstance(request, context);
    });
    return instance === null ? undefined : instanceFrom(instance);
  } catch (error) {
    if (!(error instanceof ClientError) || error.status !== 'NOT_FOUND') throw error;
    return undefined;
  }
}

const namespaceOrAll = (name: string): string => (name === '*' ? name : validNamespace(name));

/** 0 means the current revision. */
const revisionOf = ({ atRevision }: InstanceOptions): number =>
  atRevision === undefined ? 0 : parseInteger('atRevision', atRevision, 1, Number.MAX_SAFE_INTEGER);

const summaryFrom = (summary: ServiceSummary__Output): ServiceSummary => ({
  namespace: summary.namespace,
  service: summary.service_name,
  healthy: summary.healthy,
  total: summary.total,
  tags: summary.tags,
  revision: summary.revision,
  virtualAddress: summary.virtual_address,
  virtualPort: summary.virtual_port,
});

/** A node's error for a future revision, for use by the in-memory and static registries. */
export const futureRevisionError = (at: number, newest: string): ClientError =>
  new ClientError(
    `failed_precondition: at_revision: ${at} is a future revision, the newest revision is ${newest}`,
    {
      fate: 'final',
      status: 'FAILED_PRECONDITION',
      details: { reason: 'failed_precondition', field: 'at_revision' },
    },
  );
