// Reads of the in-memory registry. It keeps every change, so any revision can be read.
import {
  noSuchInstanceAt,
  noSuchInstance,
  type RevisionChanges,
  type InstanceRecord,
  type Selector,
} from '../../core/registry/index.ts';
import type { GetInstanceRequest } from '../../shared/schema/gen/rollcall/v1/GetInstanceRequest.ts';
import type { GetInstanceResponse__Output } from '../../shared/schema/gen/rollcall/v1/GetInstanceResponse.ts';
import type { ListInstancesRequest } from '../../shared/schema/gen/rollcall/v1/ListInstancesRequest.ts';
import type { ListInstancesResponse__Output } from '../../shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { ListServicesRequest } from '../../shared/schema/gen/rollcall/v1/ListServicesRequest.ts';
import type { ListServicesResponse__Output } from '../../shared/schema/gen/rollcall/v1/ListServicesResponse.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { futureRevisionError } from '../discovery/queries.ts';
import { NO_LIMIT, type MemoryRegistry } from './memory-registry.ts';
import { toClientError, toProto, checkResults, toSelector } from './record-conversion.ts';

/** A revision to read at. `undo` lists the later changes, which are reverted to reconstruct it. */
interface RevisionView {
  readonly revision: string;
  readonly undo: readonly RevisionChanges[] | undefined;
}

export function listInstances(
  memory: MemoryRegistry,
  { selector, read }: ListInstancesRequest,
): ListInstancesResponse__Output {
  const view = viewAt(memory, read);
  const wanted = toSelector(selector ?? {});
  const instances = recordsOf(memory, wanted, view).map(toProto);
  const all_unhealthy = memory.registry.allUnhealthy(wanted, view.undo);
  return { revision: view.revision, instances, age_ms: 0, next_page_token: '', all_unhealthy };
}

export function listServices(
  memory: MemoryRegistry,
  { namespace, read }: ListServicesRequest,
): ListServicesResponse__Output {
  const { revision, undo } = viewAt(memory, read);
  const { count } = NO_LIMIT;
  const found = memory.registry.services(namespace || 'default', undefined, count, undo);
  const services = found.services.map(({ virtualAddress, serviceName, tags, ...summary }) => ({
    ...summary,
    service_name: serviceName,
    tags: [...tags],
    revision: String(summary.revision),
    virtual_address: virtualAddress?.address ?? '',
    virtual_port: virtualAddress?.port ?? 0,
    virtual_ports: Object.fromEntries(virtualAddress?.ports ?? []),
  }));
  return { revision, services, age_ms: 0, next_page_token: '' };
}

export function getInstance(
  memory: MemoryRegistry,
  { namespace = '', instance_id: id, read }: GetInstanceRequest,
): GetInstanceResponse__Output {
  const view = viewAt(memory, read);
  const records = recordsOf(memory, toSelector({ namespace }), view);
  const record = records.find(({ instanceId }) => instanceId === id);
  if (record !== undefined) {
    const { revision } = view;
    return { revision, instance: toProto(record), age_ms: 0, checks: checkResults(record) };
  }
  throw toClientError(view.undo ? noSuchInstanceAt(view.revision) : noSuchInstance());
}

function viewAt(memory: MemoryRegistry, read?: ReadOptions | null): RevisionView {
  const { registry } = memory;
  const at = Number(read?.at_revision ?? 0);
  const revision = String(registry.revision);
  if (at > registry.revision) throw futureRevisionError(at, revision);
  return at === 0
    ? { revision, undo: undefined }
    : { revision: String(at), undo: memory.changesAfter(at) };
}

const recordsOf = (
  { registry }: MemoryRegistry,
  selector: Selector,
  { undo }: RevisionView,
): readonly InstanceRecord[] => registry.list(selector, undefined, NO_LIMIT, undo).records;
