// Fixtures for the state machine tests: command builders with defaults, and a registry with
// explicit time.
import { logIndex, type Revision, revision } from '../../../../src/shared/lib/ids.ts';
import {
  type ApplyOutcome,
  type RevisionChanges,
  summarizeBody,
  type CheckStatus,
  type Command,
  type CommandBody,
  createRegistry,
  encodeBody,
  selectAll,
  fingerprintOf,
  type HealthCheck,
  type InstanceBody,
  type Lifecycle,
  type Registry,
  type StoredRegistry,
  type RegistryLimits,
  type RegisterItem,
  type ReportCheck,
  registryDefaults,
  type Selector,
  type StoredRecord,
  type CheckResultItem,
} from '../../../../src/core/registry/index.ts';

export const NONE = revision(0);

/** A complete body, with defaults for omitted fields. */
export function bodyOf(fields: Partial<InstanceBody> = {}): InstanceBody {
  return {
    namespace: 'default',
    serviceName: 'payments',
    instanceId: 'a',
    host: '10.0.0.1',
    port: 8080,
    metadata: new Map(),
    tags: [],
    version: '',
    region: '',
    zone: '',
    weight: 100,
    ports: new Map(),
    checks: [],
    ttlMs: 30_000,
    deregisterAfterMs: 0,
    ...fields,
  };
}

export interface ItemFields extends Partial<InstanceBody> {
  readonly lifecycle?: Lifecycle;
}

export function itemOf(fields: ItemFields = {}): RegisterItem {
  const { lifecycle = 'serving', ...rest } = fields;
  const body = bodyOf(rest);
  const { namespace, serviceName, instanceId, ttlMs } = body;
  const item = { namespace, serviceName, instanceId, lifecycle, ttlMs, body: encodeBody(body) };
  return { ...item, ...summarizeBody(body) };
}

/** A TCP check with this name. */
export function checkOf(name: string, fields: Partial<HealthCheck> = {}): HealthCheck {
  return {
    name,
    target: { kind: 'tcp', port: 0 },
    intervalMs: 10_000,
    timeoutMs: 2_000,
    failuresToUnhealthy: 3,
    successesToHealthy: 2,
    ...fields,
  };
}

/** A reported check with this TTL. */
export function reportedCheck(
  name: string,
  ttlMs = 0,
  fields: Partial<HealthCheck> = {},
): HealthCheck {
  const noProbes = { intervalMs: 0, timeoutMs: 0, failuresToUnhealthy: 0, successesToHealthy: 0 };
  return { name, target: { kind: 'reported', ttlMs }, ...noProbes, ...fields };
}

export function report(
  instanceId: string,
  check: string,
  status: CheckStatus,
  output = '',
): ReportCheck {
  const ref = { namespace: 'default', instanceId, generation: NONE };
  return { kind: 'reportCheck', ...ref, check, status, output };
}

/** An undefined reason ends maintenance mode. */
export function agentMaintenance(agent: string, reason: string | undefined): CommandBody {
  return { kind: 'setAgentMaintenance', namespace: 'default', agent, reason };
}

export function register(fields: ItemFields = {}, ifGeneration = 0): CommandBody {
  return { kind: 'register', item: itemOf(fields), ifGeneration: revision(ifGeneration) };
}

export function registerBatch(...items: readonly ItemFields[]): CommandBody {
  return { kind: 'registerBatch', items: items.map(itemOf) };
}

export function deregister(instanceId: string, generation = 0, reason = ''): CommandBody {
  const namespace = 'default';
  return { kind: 'deregister', namespace, instanceId, generation: revision(generation), reason };
}

export function setStatus(
  instanceId: string,
  fields: {
    readonly lifecycle?: Lifecycle;
    readonly maintenance?: boolean;
    readonly force?: true;
    readonly generation?: number;
    readonly reason?: string;
  } = {},
): CommandBody {
  return {
    kind: 'setStatus',
    namespace: 'default',
    instanceId,
    generation: revision(fields.generation ?? 0),
    lifecycle: fields.lifecycle,
    maintenance: fields.maintenance,
    reason: fields.reason ?? '',
    ...(fields.force && { force: true }),
  };
}

export function expire(
  ...items: readonly (readonly [string, number])[]
): Extract<CommandBody, { readonly kind: 'expire' }> {
  return {
    kind: 'expire',
    items: items.map(([instanceId, generation]) => ({
      namespace: 'default',
      instanceId,
      generation: revision(generation),
    })),
  };
}

/** A verdict for the check `tcp`, with defaults for omitted fields. */
export function verdict(
  instanceId: string,
  generation: number,
  status: CheckResultItem['status'],
  fields: Partial<CheckResultItem> = {},
): CheckResultItem {
  return {
    namespace: 'default',
    instanceId,
    generation: revision(generation),
    check: 'tcp',
    status,
    output: status === 'healthy' ? '' : 'connection refused',
    sinceMs: 1_000,
    checkedAtMs: 2_000,
    nodeId: 'n2',
    ...fields,
  };
}

export function verdicts(...items: readonly CheckResultItem[]): CommandBody {
  return { kind: 'recordChecks', items };
}

/** Registry time until which `silence` keeps an instance. */
const SILENT_UNTIL_MS = 5000;

export function silence(...items: readonly (readonly [string, number, boolean])[]): CommandBody {
  return {
    kind: 'markMissedTtl',
    items: items.map(([instanceId, generation, silent]) => ({
      namespace: 'default',
      instanceId,
      generation: revision(generation),
      removeAtMs: silent ? SILENT_UNTIL_MS : undefined,
    })),
  };
}

export interface HeaderFields {
  readonly registryTimeMs?: number;
  readonly unixTimeMs?: number;
  readonly actor?: string;
  readonly from?: string;
  readonly grant?: Revision;
  readonly requestId?: string;
  readonly limits?: RegistryLimits;
}

export function commandOf(body: CommandBody, header: HeaderFields = {}): Command {
  return {
    header: {
      registryTimeMs: 0,
      unixTimeMs: 0,
      actor: '',
      from: '',
      requestId: '',
      limits: registryDefaults,
      ...header,
    },
    fingerprint: fingerprintOf(body),
    body,
  };
}

/** A selector for the namespace `default`. Omitted fields do not filter. */
export function selectorOf(fields: Partial<Selector> = {}): Selector {
  return { ...selectAll('default'), ...fields };
}

/** A page limit that no test reaches. */
export const NO_LIMIT = { count: 100_000, bytes: 1e9 };

/** A registry, plus stand-ins for the state store and the ring buffer of change groups. */
export interface Session {
  readonly registry: Registry;
  /** The content of the state store after the last flush. */
  readonly stored: Map<string, Uint8Array>;
  readonly groups: RevisionChanges[];
  readonly apply: (body: CommandBody, header?: HeaderFields) => ApplyOutcome;
  /** Flushes and returns the stored state that a restart would load. */
  readonly contents: () => StoredRegistry;
}

export function sessionOf(
  limits: Partial<RegistryLimits> = {},
  contents?: StoredRegistry,
  level = 1,
): Session {
  const all = { ...registryDefaults, ...limits };
  const registry = createRegistry(all, contents);
  registry.raiseLevel(level);
  const stored = new Map<string, Uint8Array>();
  for (const { key, value } of contents?.records ?? [])
    if (value !== undefined) stored.set(key, value);
  const groups: RevisionChanges[] = [];
  return {
    registry,
    stored,
    groups,
    apply(body, header = {}) {
      const applied = registry.apply(commandOf(body, { limits: all, ...header }));
      if (applied.group !== undefined) groups.push(applied.group);
      return applied;
    },
    contents() {
      for (const { key, value } of registry.takeDirty()) {
        if (value === undefined) stored.delete(key);
        else stored.set(key, value);
      }
      // Sorted by key, as in LevelDB.
      const keys = [...stored.keys()].toSorted();
      const records: StoredRecord[] = keys.map((key) => ({ key, value: stored.get(key) }));
      return { appliedIndex: logIndex(0), meta: registry.meta(), records };
    },
  };
}

export function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export function rev(value: number): Revision {
  return revision(value);
}

/** A session in which one instance is registered, at revision 1. */
export function sessionWith(instanceId: string): Session {
  const session = sessionOf();
  session.apply(register({ instanceId }));
  return session;
}
