// Confirms that containers still have the addresses that their engine assigned (docs/adr/0105). The
// leader records what the engine's DNS answers. Each node also withholds the services that list an
// address that it cannot confirm, because the log may be outdated or without a quorum.
import { EVIDENCE_LEVEL } from '../../../shared/model/command-levels.ts';
import { ADDRESS_CHECK } from '../../../shared/model/condition.ts';
import type { EngineAnswer, WithheldServices } from '../../ports/engine-dns.ts';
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

/** Shorter than the time that an engine needs to start another container at a free address. */
const ROUND_MS = 200;
const VISITS_PER_ROUND = 100;
/** The interval for a container that the leader watches, or that this node has never resolved. */
const BACKGROUND_MS = 5000;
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

export class ContainerAddresses implements Component, WithheldServices {
  readonly #node: Context;
  readonly #parts: Parts;
  readonly #listeners = new Set<() => void>();
  /** By `namespace/id`. */
  readonly #containers = new Map<string, Container>();
  /** Later registrations were made while this node was current, which confirms them. */
  #startRevision: number | undefined;
  #withheld: { readonly revision: number; readonly services: ReadonlySet<string> } | undefined;
  /** Spares queries the search for withheld services. */
  #isAllConfirmed = false;
  #cursor: Iterator<InstanceRecord, void> | undefined;
  #cancelRound: (() => void) | undefined;

  constructor(node: Context, parts: Parts) {
    this.#node = node;
    this.#parts = parts;
  }

  has(namespace: string, service: string): boolean {
    const { revision, level } = this.#node.registry;
    if (this.#isAllConfirmed || level < EVIDENCE_LEVEL) return false;
    if (this.#withheld?.revision !== revision)
      this.#withheld = { revision, services: this.#findWithheld() };
    return this.#withheld.services.has(`${namespace}/${service}`);
  }

  onAdded(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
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
    const record = this.#node.registry.get(namespace, instanceId);
    if (record === undefined || addressOwnerOf(record) === undefined) return;
    const container = this.#containerOf(record);
    // The engine knows better than an agent, whose report may have been delayed.
    if (container.hasResolved) return;
    this.#setConfirmed(container, true);
    if (hasLostAddress(record)) this.#record(record, 'warning');
  }

  /** Called when an instance is removed. */
  forget(ref: InstanceRef): void {
    if (this.#containers.size > 0) this.#containers.delete(keyOf(ref));
  }

  tick(): void {
    const { registry, health, clock } = this.#node;
    const isEnabled = registry.level >= EVIDENCE_LEVEL;
    // The end of an upgrade must not withhold what the node has been serving.
    if (this.#startRevision === undefined && health.current)
      this.#startRevision = isEnabled ? registry.revision : 0;
    if (isEnabled && registry.protection.containerCount > 0)
      this.#cancelRound ??= clock.after(ROUND_MS, () => this.#runRound());
  }

  stop(): void {
    this.#cancelRound?.();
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
    for (let visits = 0; this.#cursor !== undefined && visits < VISITS_PER_ROUND; ) {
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
    const { isConfirmed, hasResolved, isGone, dueMs, inFlight } = this.#containerOf(record);
    if (inFlight || !(hasAgent(record.health) || registry.protection.isCandidate(record)))
      return false;
    const isWatched = hasResolved && (isGone || core.isReadyLeader || core.leader === undefined);
    return isWatched || !isConfirmed || clock.now() >= dueMs;
  }

  async #visit(record: InstanceRecord): Promise<void> {
    const { options, clock } = this.#node;
    const container = this.#containerOf(record);
    container.inFlight = true;
    const answer = options.engineDns
      ? await options.engineDns(addressOwnerOf(record) ?? '', decodeEndpoint(record.encoded).host)
      : 'foreign';
    // An engine that does not run assigns no address either.
    if (answer !== 'unavailable') {
      container.dueMs = clock.now() + BACKGROUND_MS;
      this.#apply(record, container, answer);
    }
    if (!container.isConfirmed && !container.isGone && (await this.#parts.askLeader(record)))
      this.#setConfirmed(container, true);
    container.inFlight = false;
  }

  #apply(record: InstanceRecord, container: Container, answer: EngineAnswer): void {
    const wasGone = container.isGone;
    container.isGone = answer === 'absent' && container.hasResolved;
    container.hasResolved = answer === 'resolves' || container.isGone;
    if (answer === 'resolves') {
      this.#setConfirmed(container, true);
      this.#record(record, 'healthy');
    } else if (container.isGone) {
      // The log gets one round to take it out of rotation, which spares the other instances.
      if (wasGone || this.#node.core.leader === undefined) this.#setConfirmed(container, false);
      this.#record(record, 'unhealthy');
    } else if (!hasLostAddress(record)) {
      this.#record(record, 'warning');
    }
  }

  #setConfirmed(container: Container, isConfirmed: boolean): void {
    if (container.isConfirmed === isConfirmed) return;
    container.isConfirmed = isConfirmed;
    container.dueMs = Number.NEGATIVE_INFINITY;
    this.#withheld = undefined;
    if (isConfirmed) return;
    this.#isAllConfirmed = false;
    for (const listener of this.#listeners) listener();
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
