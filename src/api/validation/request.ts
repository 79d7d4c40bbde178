// Validation of commands, heartbeats, selectors, read options and page sizes.
import { MAX_HOST_BYTES, MAX_HOSTS } from '../../shared/model/lifecycle/host-maintenance.ts';
import { canonicalHost } from '../../shared/model/routing/endpoint.ts';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Consistency } from '../../core/ports/registry-node.ts';
import {
  type Deregister,
  lifecycleOfStatus,
  parseInstance,
  type Register,
  type RegisterBatch,
  type RegisterItem,
  type ReportCheck,
  type Selector,
  type SetStatus,
  type Status,
} from '../../core/registry/index.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type {
  BeatInput,
  DeregisterInput,
  InputOf,
  ReadInput,
  RegisterBatchInput,
  RegisterInput,
  SelectorInput,
  SetStatusInput,
} from './request-types.ts';
import { parseCheckStatus } from '../../shared/model/instance/check-rules.ts';
import {
  ALL_NAMESPACES,
  checkCount,
  checkInstanceId,
  checkLabel,
  checkPairs,
  checkText,
  isInstanceId,
  isLabel,
  parseNamespace,
  parseTags,
} from '../../shared/model/values/text.ts';

export function parseRegister(input: RegisterInput, limits: ApiLimits): Register {
  checkText('request_id', input.requestId, limits.requestIdBytes);
  if (input.instance === undefined) throw invalidArgument('instance', 'is missing');
  const item = parseInstance('instance', input.instance, limits);
  const { ifGeneration, ifAbsent } = input;
  if (!ifAbsent) return { kind: 'register', item, ifGeneration };
  if (ifGeneration !== 0) {
    throw invalidArgument('if_absent', 'cannot be combined with if_generation');
  }
  return { kind: 'register', item, ifGeneration, ifAbsent };
}

/** One invalid instance rejects the whole batch. */
export function* parseRegisterBatch(
  input: RegisterBatchInput,
  limits: ApiLimits,
): Steps<RegisterBatch> {
  checkText('request_id', input.requestId, limits.requestIdBytes);
  if (input.instances.length === 0) throw invalidArgument('instances', 'is empty');
  checkCount('instances', input.instances.length, 'instances', limits.batchInstances);
  const seen = new Set<string>();
  let bytes = 0;
  const items: RegisterItem[] = [];
  for (const [position, instance] of input.instances.entries()) {
    const item =
      'body' in instance ? instance : parseInstance(`instances[${position}]`, instance, limits);
    // The key for duplicate detection omits the default namespace, the common case, to save a
    // concatenation. Ids contain no spaces, so keys cannot collide.
    const { namespace, instanceId } = item;
    const id = namespace === DEFAULT_NAMESPACE ? instanceId : `${namespace} ${instanceId}`;
    if (seen.has(id)) {
      throw invalidArgument(`instances[${position}].instance_id`, 'appears twice in the batch');
    }
    seen.add(id);
    bytes += item.body.length;
    items.push(item);
    // Instances that the decoder has already encoded cost next to nothing here.
    if (item !== instance) yield 1;
  }
  if (bytes > limits.batchBytes) {
    throw invalidArgument('instances', `${bytes} bytes`, limits.batchBytes);
  }
  return { kind: 'registerBatch', items };
}

export function parseDeregister(input: DeregisterInput, limits: ApiLimits): Deregister {
  const target = parseTarget(input, limits);
  checkText('request_id', input.requestId, limits.requestIdBytes);
  checkText('reason', input.reason, limits.reasonBytes);
  return { kind: 'deregister', ...target, generation: input.generation, reason: input.reason };
}

export function parseSetStatus(input: SetStatusInput, limits: ApiLimits): SetStatus {
  const target = parseTarget(input, limits);
  checkText('request_id', input.requestId, limits.requestIdBytes);
  checkText('reason', input.reason, limits.reasonBytes);
  const lifecycle = lifecycleOfStatus('status', input.status);
  const maintenance = parseMaintenance(input.maintenance);
  const { generation, reason } = input;
  return { kind: 'setStatus', ...target, generation, lifecycle, maintenance, reason };
}

export function parseReportCheck(
  input: InputOf<'ReportCheckRequest'>,
  limits: ApiLimits,
): ReportCheck {
  const target = parseTarget(input, limits);
  const { generation, check, output } = input;
  checkLabel('check', check, limits.labelBytes);
  checkText('output', output, limits.reasonBytes);
  const status = parseCheckStatus('status', input.status);
  return { kind: 'reportCheck', ...target, generation, check, status, output };
}

/** Parses a rollcall.v1.SetStatusRequest.Maintenance value. */
function parseMaintenance(value: number): boolean | undefined {
  if (value === 0) return undefined;
  if (value === 1) return true;
  if (value === 2) return false;
  throw invalidArgument('maintenance', `${value} is not a Maintenance`);
}

interface Target {
  readonly namespace: string;
  readonly instanceId: string;
}

/** Validates the namespace and id that identify an instance. */
export function parseTarget(input: Target, limits: ApiLimits): Target {
  const namespace = parseNamespace('namespace', input.namespace, limits.labelBytes);
  checkInstanceId('instance_id', input.instanceId, limits.instanceIdBytes);
  return { namespace, instanceId: input.instanceId };
}

/** Fills in the default namespace. Returns undefined if the id or namespace is invalid. */
export function parseBeat(input: BeatInput, limits: ApiLimits): BeatInput | undefined {
  if (!isInstanceId(input.instanceId, limits.instanceIdBytes)) return undefined;
  if (input.namespace === '') return { ...input, namespace: DEFAULT_NAMESPACE };
  return isLabel(input.namespace, limits.labelBytes) ? input : undefined;
}

/** Parses the namespace of a selector or list: '' means "default", and '*' means all. */
export function parseNamespaceOrAll(field: string, text: string, limits: ApiLimits): string {
  return text === ALL_NAMESPACES ? text : parseNamespace(field, text, limits.labelBytes);
}

/** Indexed by rollcall.v1.Status value. STATUS_UNSPECIFIED selects nothing and is rejected. */
const STATUSES: readonly (Status | undefined)[] = [
  undefined,
  'starting',
  'healthy',
  'unhealthy',
  'draining',
];

export function parseSelector(
  input: SelectorInput,
  limits: ApiLimits,
  path = 'selector',
): Selector {
  const services = [...new Set(input.services)].toSorted();
  checkCount(`${path}.services`, services.length, 'services', limits.selectorServices);
  for (const [position, service] of input.services.entries()) {
    checkLabel(`${path}.services[${position}]`, service, limits.labelBytes);
  }
  const tags = parseTags(`${path}.tags`, input.tags, {
    count: limits.selectorTags,
    bytes: limits.tagBytes,
  });
  checkPairs(`${path}.metadata`, input.metadata, {
    count: limits.selectorMetadata,
    keyBytes: limits.metadataKeyBytes,
    valueBytes: limits.metadataValueBytes,
  });
  checkText(`${path}.zone`, input.zone, limits.zoneBytes);
  checkText(`${path}.region`, input.region, limits.regionBytes);
  checkText(`${path}.version`, input.version, limits.versionBytes);
  return {
    namespace: parseNamespaceOrAll(`${path}.namespace`, input.namespace, limits),
    services,
    healthyOnly: input.healthyOnly,
    tags,
    metadata: input.metadata,
    zone: input.zone,
    region: input.region,
    version: input.version,
    statuses: parseStatuses(input.statuses),
  };
}

function parseStatuses(numbers: readonly number[]): readonly Status[] {
  const statuses = new Set<Status>();
  for (const [position, number] of numbers.entries()) {
    const status = STATUSES[number];
    if (status === undefined) {
      throw invalidArgument(`selector.statuses[${position}]`, `${number} is not a Status`);
    }
    statuses.add(status);
  }
  return [...statuses].toSorted();
}

const DEFAULT_STALENESS_MS = 1000;
const CONSISTENCIES: readonly Consistency[] = ['linearizable', 'bounded', 'stale'];

export interface ParsedRead {
  readonly consistency: Consistency;
  readonly minRevision: Revision;
  readonly maxStalenessMs: number;
}

export function parseRead(input: ReadInput): ParsedRead {
  const consistency = CONSISTENCIES[input.consistency];
  if (consistency === undefined) {
    throw invalidArgument('read.consistency', `${input.consistency} is not a Consistency`);
  }
  const { minRevision, maxStalenessMs } = input;
  return { consistency, minRevision, maxStalenessMs: maxStalenessMs || DEFAULT_STALENESS_MS };
}

/** For calls that do not support `at_revision`. */
export function parseCurrentRead(input: ReadInput): ParsedRead {
  if (input.atRevision === 0) return parseRead(input);
  throw invalidArgument('read.at_revision', 'applies only to lists and single instances: omit it');
}

/** Options for reading local state once this node has reached `minRevision`. */
export function staleRead(minRevision: Revision = revision(0)): ParsedRead {
  return { consistency: 'stale', minRevision, maxStalenessMs: DEFAULT_STALENESS_MS };
}

/** A page size of 0 means the maximum. */
export function parsePageSize(pageSize: number, limits: ApiLimits): number {
  if (pageSize > limits.pageSize)
    throw invalidArgument('page_size', `is ${pageSize}`, limits.pageSize);
  return pageSize === 0 ? limits.pageSize : pageSize;
}

/** Returns each host's `canonicalHost`, or undefined for an empty list, which means any host. */
export function parseHosts(
  path: string,
  hosts: readonly string[] = [],
): readonly string[] | undefined {
  checkCount(path, hosts.length, 'hosts', MAX_HOSTS);
  for (const [at, host] of hosts.entries()) checkText(`${path}[${at}]`, host, MAX_HOST_BYTES);
  return hosts.length === 0 ? undefined : hosts.map(canonicalHost);
}
