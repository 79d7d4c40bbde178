// Proposes `allocateVirtualAddresses` commands, which set the virtual address range, assign
// addresses to services that are waiting for one, and release those of services that have had no
// instances for a day. Writes nothing unless needed.
import {
  DEFAULT_VIRTUAL_RANGE,
  type Ipv4Range,
  rangeText,
} from '../../../shared/net/address/ipv4.ts';
import { plural } from '../../../shared/text/plural.ts';
import { MIN_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from './proposals.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'registry' | 'options' | 'log'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly registryTime: RegistryTime;
}

const INTERVAL_MS = 100;
/** A proposal without an outcome after this long will never have one: the leadership has ended. */
const PROPOSAL_TIMEOUT_MS = 30_000;

export class AddressAllocator implements Component {
  readonly #node: Context;
  #nextMs = Number.NEGATIVE_INFINITY;
  #full = false;

  constructor(node: Context) {
    this.#node = node;
  }

  get #range(): Ipv4Range {
    return this.#node.options.virtualRange ?? DEFAULT_VIRTUAL_RANGE;
  }

  /** Set on the leader if services lack an address because the range is exhausted. */
  get problem(): string | undefined {
    const { core, registry } = this.#node;
    const { range, taken, capacity, waiting } = registry.virtualIps;
    if (!core.isReadyLeader || range === undefined || waiting === 0 || taken < capacity)
      return undefined;
    const subject = `${plural(waiting, 'service')} ${waiting === 1 ? 'has' : 'have'}`;
    return `${subject} no virtual address, because all ${capacity} of ${rangeText(range)} are taken: give all nodes a wider --virtual-cidr`;
  }

  tick(nowMs: number): void {
    const { core, proposals, registry, registryTime } = this.#node;
    if (!core.isReadyLeader) {
      // An earlier proposal may never get an outcome, and this node may soon lead again.
      this.#nextMs = Number.NEGATIVE_INFINITY;
      return;
    }
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    this.#warnIfFull();
    const body = { kind: 'allocateVirtualAddresses', range: this.#range } as const;
    if (registry.level < MIN_LEVEL) return;
    if (!registry.virtualIps.needsAllocationCommand(body.range, registryTime.now())) return;
    this.#nextMs = nowMs + PROPOSAL_TIMEOUT_MS;
    proposals.propose(body, () => {
      // Continue immediately: after a cluster upgrade many services wait, and each entry handles
      // only some of them.
      this.#nextMs = Number.NEGATIVE_INFINITY;
    });
  }

  /** Logs once each time the range becomes exhausted. */
  #warnIfFull(): void {
    const { problem } = this;
    const isFull = problem !== undefined;
    if (isFull && !this.#full) {
      const { waiting: services, capacity: addresses } = this.#node.registry.virtualIps;
      this.#node.log.warn({
        event: 'virtual_addresses_used_up',
        services,
        addresses,
        detail: problem,
      });
    }
    this.#full = isFull;
  }
}
