// The instance that makes one process the active mirror, and that carries its status.
import { type CallContext, ClientError, type RegistryClient } from '../../client/index.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/label.ts';
import {
  leaseId,
  MIRROR_SERVICE,
  type MirrorStatus,
  parseStatus,
  statusMetadata,
} from '../../shared/model/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

const MAX_TTL_MS = 10_000;
/** The lowest TTL that a node accepts by default. */
const MIN_TTL_MS = 2000;
/** A mirror accepts no connections, but an instance needs an address (RFC 6761). */
const ADDRESS = { host: 'mirror.invalid', port: 1 };
const RELEASE_TIMEOUT_MS = 2000;

export interface LeaseOptions {
  readonly client: RegistryClient;
  readonly name: string;
  /** The TTL of the records, in milliseconds. */
  readonly staleAfterMs: number;
  readonly process: string;
  readonly requestId: () => string;
}

/** The status of an active mirror, or undefined if the instance is not one's lease. */
export function activeStatus(
  instance: Instance__Output,
  unixNow: number,
): MirrorStatus | undefined {
  if (instance.service_name !== MIRROR_SERVICE || isExpired(instance)) return undefined;
  const ageMs = unixNow - Number(instance.registered_at_ms);
  return parseStatus(instance.instance_id, instance.metadata, ageMs);
}

/** The expiry brake may keep an expired instance for two minutes. */
export const isExpired = ({ status, maintenance }: Instance__Output): boolean =>
  status === 'UNHEALTHY' && !maintenance;

/** The instance with the id of this mirror's lease, if there is one. */
export async function readLease(
  client: RegistryClient,
  name: string,
  context?: CallContext,
): Promise<Instance__Output | undefined> {
  try {
    return (
      (await client.getInstance({ instance_id: leaseId(name) }, context)).instance ?? undefined
    );
  } catch (error) {
    if (error instanceof ClientError && error.status === 'NOT_FOUND') return undefined;
    throw error;
  }
}

export class Lease {
  /** Short enough that a standby takes over before the records expire. */
  readonly ttlMs: number;
  readonly #options: LeaseOptions;
  #generation = '0';
  #isLost = false;
  #validUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaseOptions) {
    this.#options = options;
    this.ttlMs = Math.max(MIN_TTL_MS, Math.min(MAX_TTL_MS, Math.floor(options.staleAfterMs / 3)));
  }

  /** The time for which the lease cannot expire, measured from before its last renewal. */
  get remainingMs(): number {
    if (this.#isLost) return 0;
    return Math.max(0, this.#validUntilMs - this.#options.client.runtime.now());
  }

  /** Registers the lease in place of `generation`, or if it is absent. False if that fails. */
  acquire(status: MirrorStatus, generation: string | undefined, signal: AbortSignal) {
    const condition =
      generation === undefined ? { if_absent: true } : { if_generation: generation };
    return this.#register(status, condition, { signal });
  }

  /**
   * Ends the lease if a local watch shows that it was removed or taken over. The watch shows that
   * before any write of the successor, which this process would otherwise undo.
   */
  observe({ changes }: WatchResponse__Output): void {
    const { name, process } = this.#options;
    const id = leaseId(name);
    for (const { instance } of changes) {
      if (instance?.instance_id !== id || instance.namespace !== DEFAULT_NAMESPACE) continue;
      // A removal has no metadata.
      if (instance.metadata['process'] !== process) this.#isLost = true;
    }
  }

  /** Replaces the published status, which also renews the lease. */
  async publish(status: MirrorStatus): Promise<void> {
    const condition = { if_generation: this.#generation };
    await this.#register(status, condition, { timeoutMs: this.remainingMs });
  }

  /** Returns the revision of the responding node. */
  async renew(signal: AbortSignal): Promise<string> {
    const { client, name } = this.#options;
    const sentMs = client.runtime.now();
    const beats = [{ instance_id: leaseId(name), generation: this.#generation }];
    const context = { signal, timeoutMs: this.remainingMs };
    const { failures, revision } = await client.heartbeat({ beats }, context);
    this.#validUntilMs = failures.length === 0 ? sentMs + this.ttlMs : Number.NEGATIVE_INFINITY;
    return revision;
  }

  /** Lets a standby take over at once. After a failure, the lease expires instead. */
  async release(): Promise<void> {
    const { client, name, requestId } = this.#options;
    this.#validUntilMs = Number.NEGATIVE_INFINITY;
    const request = { instance_id: leaseId(name), generation: this.#generation };
    try {
      const context = { timeoutMs: RELEASE_TIMEOUT_MS };
      await client.deregister({ ...request, request_id: requestId() }, context);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }

  async #register(status: MirrorStatus, condition: object, context: CallContext): Promise<boolean> {
    const { client, name, requestId } = this.#options;
    const sentMs = client.runtime.now();
    const instance = {
      service_name: MIRROR_SERVICE,
      instance_id: leaseId(name),
      ...ADDRESS,
      metadata: statusMetadata(status),
      ttl_ms: this.ttlMs,
    };
    try {
      const request = { instance, ...condition, request_id: requestId() };
      this.#generation = (await client.register(request, context)).generation;
      this.#validUntilMs = sentMs + this.ttlMs;
      return true;
    } catch (error) {
      if (!isConflict(error)) throw error;
      this.#validUntilMs = Number.NEGATIVE_INFINITY;
      return false;
    }
  }
}

/** True if a conditional write found another registration, or none. */
export const isConflict = (error: unknown): boolean =>
  error instanceof ClientError &&
  (['ALREADY_EXISTS', 'NOT_FOUND'].includes(error.status) || error.reason === 'generation');
