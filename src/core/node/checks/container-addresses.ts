// Confirms that containers still have the addresses that their engine assigned
// (docs/design/health.md). The leader records what the engine's DNS answers. Each node also
// withholds the services that list an address that it has not confirmed since it started, because
// the host may have rebooted.
import { ADDRESS_CHECK } from '../../../shared/model/health/condition.ts';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import type { ContainerEvidence } from '../../ports/container-evidence.ts';
import {
  addressOwnerOf,
  addressResultOf,
  type CheckResultItem,
  type CheckStatus,
  decodeEndpoint,
  hasAgent,
  hasLostAddress,
  type InstanceRecord,
} from '../../registry/index.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'options' | 'self' | 'registry' | 'clock'> {
  readonly core: RaftHandle;
  readonly health: Health;
}

interface Parts {
  /** Resolves with the leader's `isConfirmed`, or with false if there is no response. */
  readonly askLeader: (record: InstanceRecord) => Promise<boolean>;
  readonly propose: (result: CheckResultItem) => void;
}

const ROUND_MS = 200;
const VISITS_PER_ROUND = 100;
/** The interval for a follower, and for a container that this node has never resolved. */
const BACKGROUND_MS = 5000;
/** After a live restore, the engine responds before it knows all of its containers again. */
const RESTORE_MS = 5000;
const ABSENT = "the engine's DNS no longer lists the container at this address";

/** What this node has learned about one registration since it started. */
interface Container {
  readonly generation: number;
  isConfirmed: boolean;
  /** Until then, an absent name proves nothing: the container may belong to another engine. */
  hasResolved: boolean;
  /** It has resolved, and no longer does. */
  isGone: boolean;
  /** The time of the next background lookup. */
  dueMs: number;
  inFlight: boolean;
}

type InstanceRef = Pick<InstanceRecord, 'namespace' | 'instanceId'>;

export class ContainerAddresses implements Component, ContainerEvidence {
  readonly #node: Context;
  readonly #parts: Parts;
  /** By `namespace/id`. */
  readonly #containers = new Map<string, Container>();
  /** Later registrations were made while this node was current, which confirms them. */
  #startRevision: number | undefined;
  #withheld: { readonly revision: number; readonly services: ReadonlySet<string> } | undefined;
  /** Spares queries the search for withheld services. */
  #isAllConfirmed = false;
  #restoredAtMs = Number.NEGATIVE_INFINITY;
  #cursor: Iterator<InstanceRecord, void> | undefined;
  #cancelRound: (() => void) | undefined;

  constructor(node: Context, parts: Parts) {
    this.#node = node;
    this.#parts = parts;
  }

  withholds(namespace: string, service: string): boolean {
    const { revision } = this.#node.registry;
    if (this.#isAllConfirmed) return false;
    if (this.#withheld?.revision !== revision)
      this.#withheld = { revision, services: this.#findWithheld() };
    return this.#withheld.services.has(`${namespace}/${service}`);
  }

  canLookUp({ namespace, instanceId }: InstanceRecord): boolean {
    return (
      this.#node.options.engineDns !== undefined && this.#find(namespace, instanceId) !== undefined
    );
  }

  async isGone(namespace: string, instanceId: string): Promise<boolean> {
    const record = this.#find(namespace, instanceId);
    if (record === undefined) return false;
    const container = this.#containerOf(record);
    if (container.hasResolved) await this.#lookUp(record, container);
    return container.isGone;
  }

  isConfirmed(ref: InstanceRef & Pick<InstanceRecord, 'generation'>): boolean {
    const known = this.#containers.get(keyOf(ref));
    if (known?.generation === ref.generation) return known.isConfirmed;
    // A member that lags may ask about a registration that has ended.
    const current = this.#node.registry.get(ref.namespace, ref.instanceId);
    if (current?.generation !== ref.generation) return false;
    return ref.generation > (this.#startRevision ?? Number.POSITIVE_INFINITY);
  }

  /** Called on the leader when the instance's agent reports that it is alive. */
  onAgentReport({ namespace, instanceId }: InstanceRef): void {
    const record = this.#find(namespace, instanceId);
    if (record === undefined) return;
    const container = this.#containerOf(record);
    // The engine knows better than an agent, whose report may have been delayed.
    if (container.hasResolved) return;
    this.#confirm(container);
    if (hasLostAddress(record)) this.#record(record, 'warning');
  }

  /** Called when an instance is removed. */
  forget(ref: InstanceRef): void {
    if (this.#containers.size > 0) this.#containers.delete(keyOf(ref));
  }

  tick(): void {
    const { registry, health, clock } = this.#node;
    if (health.current) this.#startRevision ??= registry.revision;
    if (registry.protection.containerCount > 0)
      this.#cancelRound ??= clock.after(ROUND_MS, () => this.#runRound());
  }

  stop(): void {
    this.#cancelRound?.();
  }

  /** The registered instance, if it is a container. */
  #find(namespace: string, id: string): InstanceRecord | undefined {
    const record = this.#node.registry.get(namespace, parseCopyId(id)?.originalId ?? id);
    return record && addressOwnerOf(record) ? record : undefined;
  }

  #findWithheld(): ReadonlySet<string> {
    const { protection } = this.#node.registry;
    const unconfirmed = [...protection.containers()].filter((one) => !this.isConfirmed(one));
    this.#isAllConfirmed = unconfirmed.length === 0 && this.#startRevision !== undefined;
    return new Set(
      unconfirmed.flatMap((record) =>
        protection.servicesUsing(record).map((name) => `${record.namespace}/${name}`),
      ),
    );
  }

  /** Continues where the last round reached its limit. */
  #runRound(): void {
    this.#cursor ??= this.#node.registry.protection.containers();
    for (let visits = 0; this.#cursor !== undefined && visits < VISITS_PER_ROUND;) {
      const { value: record } = this.#cursor.next();
      if (record === undefined) this.#cursor = undefined;
      else if (this.#isDue(record)) {
        visits++;
        void this.#visit(record);
      }
    }
    this.#cancelRound = undefined;
    this.tick();
  }

  #isDue(record: InstanceRecord): boolean {
    const { registry, core, clock } = this.#node;
    const { isConfirmed, hasResolved, dueMs, inFlight } = this.#containerOf(record);
    if (inFlight || !(hasAgent(record.health) || registry.protection.isCandidate(record)))
      return false;
    return (hasResolved && core.isReadyLeader) || !isConfirmed || clock.now() >= dueMs;
  }

  async #visit(record: InstanceRecord): Promise<void> {
    const container = this.#containerOf(record);
    container.inFlight = true;
    await this.#lookUp(record, container);
    if (!container.isConfirmed && (await this.#parts.askLeader(record))) this.#confirm(container);
    container.inFlight = false;
  }

  async #lookUp(record: InstanceRecord, container: Container): Promise<void> {
    const { options, clock } = this.#node;
    const { host } = decodeEndpoint(record.encoded);
    const answer = (await options.engineDns?.(addressOwnerOf(record) ?? '', host)) ?? 'foreign';
    // An engine that does not run assigns no address either.
    if (answer === 'unavailable') {
      this.#restoredAtMs = clock.now() + RESTORE_MS;
      return;
    }
    if (answer === 'absent' && clock.now() < this.#restoredAtMs) return;
    container.dueMs = clock.now() + BACKGROUND_MS;
    container.isGone = container.hasResolved && (answer === 'absent' || answer === 'reassigned');
    container.hasResolved = answer === 'resolves' || container.isGone;
    if (answer === 'resolves') this.#confirm(container);
    if (container.hasResolved) this.#record(record, container.isGone ? 'unhealthy' : 'healthy');
    else if (!hasLostAddress(record)) this.#record(record, 'warning');
  }

  #confirm(container: Container): void {
    if (container.isConfirmed) return;
    container.isConfirmed = true;
    // It may have started since the last lookup.
    container.dueMs = Number.NEGATIVE_INFINITY;
    this.#withheld = undefined;
  }

  /** See `afterLookup` for the statuses. A result that is lost is repeated after the next lookup. */
  #record(
    { namespace, instanceId, generation, health }: InstanceRecord,
    status: CheckStatus,
  ): void {
    const { core, self, clock } = this.#node;
    if (!core.isReadyLeader || status === (addressResultOf(health)?.status ?? 'warning')) return;
    const checkedAtMs = clock.unixNow();
    this.#parts.propose({
      namespace,
      instanceId,
      generation,
      check: ADDRESS_CHECK,
      status,
      output: status === 'unhealthy' ? ABSENT : '',
      sinceMs: checkedAtMs,
      checkedAtMs,
      nodeId: self.nodeId,
    });
  }

  #containerOf(record: InstanceRecord): Container {
    const known = this.#containers.get(keyOf(record));
    if (known?.generation === record.generation) return known;
    const container = {
      generation: record.generation,
      isConfirmed: this.isConfirmed(record),
      hasResolved: false,
      isGone: false,
      dueMs: Number.NEGATIVE_INFINITY,
      inFlight: false,
    };
    this.#containers.set(keyOf(record), container);
    return container;
  }
}

const keyOf = ({ namespace, instanceId }: InstanceRef): string => `${namespace}/${instanceId}`;
