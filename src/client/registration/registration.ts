// The state of one registration, and the calls that create and read it.
import type {
  _rollcall_v1_Instance_Lifecycle__Output as Lifecycle,
  Instance,
  Instance__Output,
} from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Holder__Output as ReplacedInstance } from '../../shared/schema/gen/rollcall/v1/Holder.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { RegisterBatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/RegisterBatchResponse.ts';
import type { RegisterResponse__Output } from '../../shared/schema/gen/rollcall/v1/RegisterResponse.ts';
import { ClientError } from '../core/errors/client-error.ts';
import { runBounded } from '../core/calls/bounded-concurrency.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import type { CallContext } from '../core/registry-client.ts';

/** An instance record with a client-chosen id. */
export type InstanceSpec = Instance & { readonly instance_id: string };

/** The result of a single or batch registration. */
export interface RegisterResult {
  readonly response: RegisterResponse__Output | RegisterBatchResponse__Output;
  /** In the order of the records. */
  readonly generations: readonly string[];
  /** The heartbeat interval, in milliseconds. */
  readonly intervalMs: number;
  /**
   * Replaced instances that had the same id but another service or address. For a batch, the list
   * may be truncated.
   */
  readonly replaced: readonly ReplacedInstance[];
}

export interface Registration {
  readonly instance: InstanceSpec;
  /** The fencing token; '0' until the registry has responded. */
  readonly generation: string;
  readonly intervalMs: number;
  /**
   * The last observed lifecycle (the self-reported status: starting, serving or draining) and its
   * revision. Undefined if none has been observed since the registration.
   */
  readonly lastSeen: { readonly lifecycle: Lifecycle; readonly revision: number } | undefined;
  /**
   * True after a register call with an unknown outcome. That call may have been applied, so a newer
   * generation in the registry may belong to this process.
   */
  readonly isUncertain: boolean;
}

/** @internal */
export interface RegisterOptions extends CallContext {
  /**
   * Fails with ALREADY_EXISTS, naming the existing instance, if the id is taken. Not for batches.
   */
  readonly ifAbsent?: boolean;
  /** All instances live and die with this process. Default: false. */
  readonly selfRegistered?: boolean;
}

/** Registers one instance, or several atomically. Idempotent for the same `requestId`. @internal */
export async function register(
  client: RegistryCalls,
  instances: readonly InstanceSpec[],
  requestId: string,
  { ifAbsent = false, selfRegistered = false, ...context }: RegisterOptions = {},
): Promise<RegisterResult> {
  const [instance] = instances;
  const common = { request_id: requestId, ...(selfRegistered && { self_registered: true }) };
  if (instance !== undefined && instances.length === 1) {
    const request = { ...common, instance, if_absent: ifAbsent };
    const response = await client.register(request, context);
    const { generation, heartbeat_interval_ms: intervalMs, replaced } = response;
    return {
      response,
      generations: [generation],
      intervalMs,
      replaced: replaced === null ? [] : [replaced],
    };
  }
  const request = { ...common, instances: [...instances] };
  const response = await client.registerBatch(request, context);
  const { generations, heartbeat_interval_ms: intervalMs, replaced } = response;
  return { response, generations, intervalMs, replaced };
}

/** The map key of a registration. */
export const keyOf = (named: { namespace?: string; instance_id?: string }): string =>
  `${named.namespace || 'default'}/${named.instance_id ?? ''}`;

/** Reads the record that has the registration's id; undefined if there is none. @internal */
export async function fetchRecord(
  client: RegistryCalls,
  { instance }: Registration,
  read: ReadOptions,
  context?: CallContext,
): Promise<Instance__Output | undefined> {
  const { namespace = '', instance_id } = instance;
  try {
    const response = await client.getInstance({ namespace, instance_id, read }, context);
    return response.instance ?? undefined;
  } catch (error) {
    if (error instanceof ClientError && error.status === 'NOT_FOUND') return undefined;
    throw error;
  }
}

const CONCURRENT_LOOKUPS = 32;
/** The total timeout of all journal lookups, which delay the re-registration. */
const LOOKUP_TIMEOUT_MS = 3000;

/**
 * Returns the records with which to re-register lost instances, each with its last lifecycle.
 * Another client may have changed the lifecycle after the last heartbeat, so the journal is
 * consulted. If the journal cannot be read or no longer has the instance's removal, the lifecycle
 * that was last seen is used.
 * @internal
 */
export async function withLastLifecycle(
  client: RegistryCalls,
  lost: readonly Registration[],
  stop: AbortSignal,
): Promise<readonly InstanceSpec[]> {
  const untilMs = client.runtime.now() + LOOKUP_TIMEOUT_MS;
  const updated = new Map<Registration, Registration>();
  await runBounded(lost, CONCURRENT_LOOKUPS, async (registration) => {
    const timeoutMs = untilMs - client.runtime.now();
    if (timeoutMs <= 0) return;
    const { namespace = '', instance_id } = registration.instance;
    const request = { namespace, instance_id, page_size: 1 };
    // A separate signal per call: Node warns when more than 10 calls listen to one.
    const signal = AbortSignal.any([stop]);
    const { entries } = await client.history(request, { timeoutMs, signal });
    const removed = entries[0]?.change?.instance;
    if (removed) updated.set(registration, withLifecycle(registration, removed));
  });
  return lost.map((registration) => {
    const { instance, lastSeen } = updated.get(registration) ?? registration;
    return lastSeen === undefined ? instance : { ...instance, lifecycle: lastSeen.lifecycle };
  });
}

/** True if the current record may be this process's: the same service at the same address. */
export const isOwnRecord = ({ instance }: Registration, current: Instance__Output): boolean =>
  current.service_name === instance.service_name &&
  current.host === instance.host &&
  current.port === instance.port;

/** Records the current lifecycle, unless it is from another generation or an older revision. */
export function withLifecycle(registration: Registration, current: Instance__Output): Registration {
  const { generation, lifecycle } = current;
  const revision = Number(current.revision);
  const known = registration.lastSeen?.revision ?? 0;
  if (generation !== registration.generation || revision <= known) return registration;
  return { ...registration, lastSeen: { lifecycle, revision } };
}
