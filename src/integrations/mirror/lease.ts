// The instance that makes one process the active mirror, and that carries its status.
import {
  type CallContext,
  ClientError,
  isExpired,
  Lease,
  type RegistryClient,
} from '../../client/index.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import {
  leaseId,
  MIRROR_SERVICE,
  type MirrorStatus,
  parseStatus,
  statusMetadata,
} from '../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

const MAX_TTL_MS = 10_000;
/** The lowest TTL that a node accepts by default. */
const MIN_TTL_MS = 2000;
/** A mirror accepts no connections, but an instance needs an address (RFC 6761). */
const ADDRESS = { host: 'mirror.invalid', port: 1 };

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

export class MirrorLease extends Lease {
  readonly #options: LeaseOptions;

  constructor(options: LeaseOptions) {
    const { client, name, staleAfterMs, requestId } = options;
    // Short enough that a standby takes over before the records expire.
    const ttl_ms = Math.max(MIN_TTL_MS, Math.min(MAX_TTL_MS, Math.floor(staleAfterMs / 3)));
    super(
      client,
      { service_name: MIRROR_SERVICE, instance_id: leaseId(name), ...ADDRESS, ttl_ms },
      requestId,
    );
    this.#options = options;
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
      if (instance.metadata['process'] !== process) this.markLost();
    }
  }

  /** Replaces the published status, which also renews the lease. */
  async publish(status: MirrorStatus): Promise<void> {
    const context = { timeoutMs: this.remainingMs };
    if (!(await this.acquire(statusMetadata(status), this.identity.generation, context)))
      this.markLost();
  }
}
