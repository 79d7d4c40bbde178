// A lease: an instance whose id has one holder at a time, and whose generation is a fencing token.
import { conditionOf } from '../../shared/model/health/condition.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { ClientError } from '../core/errors/client-error.ts';
import { HeartbeatConnection } from '../core/connection/heartbeat-connection.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import type { CallContext } from '../core/registry-client.ts';
import type { InstanceSpec } from '../registration/registration.ts';

const RELEASE_TIMEOUT_MS = 2000;
/** Some systems report their uptime in whole seconds. */
const UPTIME_RESOLUTION_MS = 1000;

export type LeaseSpec = InstanceSpec & { readonly ttl_ms: number };

interface Identity {
  readonly namespace: string;
  readonly instance_id: string;
  readonly generation: string;
}

/** A reading of the monotonic clock, and of the one that also counts a suspend. */
interface Timestamp {
  readonly nowMs: number;
  readonly uptimeMs: number;
}

/**
 * The expiry brake or protection may keep the record of a lease that has missed its TTL. A last
 * resort with checks may instead have failed one of them.
 */
export const isExpired = (lease: Instance__Output): boolean =>
  ['missed_heartbeats', 'last_resort'].includes(conditionOf(lease));

/** True if a conditional write found another registration, or none. */
export const isConflict = (error: unknown): boolean =>
  error instanceof ClientError &&
  (['ALREADY_EXISTS', 'NOT_FOUND'].includes(error.status) || error.reason === 'generation');

/** Its calls reject with a ClientError. */
export class Lease {
  readonly ttlMs: number;
  readonly #client: RegistryCalls;
  readonly #spec: LeaseSpec;
  readonly #requestId: () => string;
  readonly #flag: { readonly self_registered?: true };
  readonly #connection: HeartbeatConnection;
  #generation = '0';
  #isLost = false;
  #renewed: Timestamp = { nowMs: Number.NEGATIVE_INFINITY, uptimeMs: Number.NaN };

  constructor(
    client: RegistryCalls,
    spec: LeaseSpec,
    requestId: () => string,
    { selfRegistered = false } = {},
  ) {
    this.ttlMs = spec.ttl_ms;
    this.#client = client;
    this.#spec = spec;
    this.#requestId = requestId;
    this.#flag = selfRegistered ? { self_registered: true } : {};
    this.#connection = new HeartbeatConnection(client.runtime);
  }

  get identity(): Identity {
    const { namespace = '', instance_id } = this.#spec;
    return { namespace, instance_id, generation: this.#generation };
  }

  /**
   * When the last acknowledged renewal was sent, on the monotonic clock. That clock stands still
   * while the host is suspended, so a suspend moves this time back.
   */
  get renewedAtMs(): number {
    return this.#renewed.nowMs - this.suspendedMs;
  }

  /** How long the host has been suspended since then. */
  get suspendedMs(): number {
    const [then, now] = [this.#renewed, this.#timestamp()];
    const suspendedMs = now.uptimeMs - then.uptimeMs - (now.nowMs - then.nowMs);
    return suspendedMs > UPTIME_RESOLUTION_MS ? suspendedMs : 0;
  }

  /** The time for which the lease cannot expire; 0 once it is lost. */
  get remainingMs(): number {
    if (this.#isLost) return 0;
    return Math.max(0, this.renewedAtMs + this.ttlMs - this.#client.runtime.now());
  }

  /** Registers the lease in place of `generation`, or if it is absent. False on a conflict. */
  async acquire(
    metadata: Readonly<Record<string, string>>,
    generation: string | undefined,
    context: CallContext,
  ): Promise<boolean> {
    const sent = this.#timestamp();
    const request = {
      instance: { ...this.#spec, metadata: { ...this.#spec.metadata, ...metadata } },
      ...(generation === undefined ? { if_absent: true } : { if_generation: generation }),
      ...this.#flag,
      request_id: this.#requestId(),
    };
    try {
      const options = { ...context, onResponse: this.#connection.keep };
      this.#generation = (await this.#client.register(request, options)).generation;
      this.#renewed = sent;
      return true;
    } catch (error) {
      if (isConflict(error)) return false;
      throw error;
    }
  }

  /** Waits between renewals. Returns early if the connection of the last one closes. */
  pause(delayMs: number, stop: AbortSignal): Promise<void> {
    return this.#connection.sleepUntil(this.#client.runtime.now() + delayMs, stop);
  }

  /** Returns the revision of the responding node. */
  async renew(context: CallContext): Promise<string> {
    const sent = this.#timestamp();
    const { failures, revision } = await this.#client.heartbeat(
      { beats: [{ ...this.identity, ...this.#flag }] },
      { ...context, timeoutMs: this.remainingMs, onResponse: this.#connection.keep },
    );
    if (failures.length === 0) this.#renewed = sent;
    else this.markLost();
    return revision;
  }

  markLost(): void {
    this.#isLost = true;
    this.#connection.release();
  }

  /** Lets a standby take over at once. Returns the error if the lease has to expire instead. */
  async release(reason = ''): Promise<ClientError | undefined> {
    this.markLost();
    try {
      const request = { ...this.identity, reason, request_id: this.#requestId() };
      await this.#client.deregister(request, { timeoutMs: RELEASE_TIMEOUT_MS });
      return undefined;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return isConflict(error) ? undefined : error;
    }
  }

  #timestamp(): Timestamp {
    const { runtime } = this.#client;
    return { nowMs: runtime.now(), uptimeMs: runtime.uptimeMs?.() ?? Number.NaN };
  }
}
