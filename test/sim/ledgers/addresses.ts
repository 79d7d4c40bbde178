// Checks across all nodes that virtual addresses are unique and never change. Runs are far too
// short for an address to be freed.
import type { Ipv4Range } from '../../../src/shared/net/address/ipv4.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import type { VirtualAddress } from '../../../src/core/registry/index.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { SERVICES } from '../plan/plan.ts';

/**
 * Each node is configured with a different range, so the range changes with the leader. In all of
 * them both services hash to the same address. The first has no capacity.
 */
const BITS = [31, 30, 29, 28];

export const rangeOf = (node: string): Ipv4Range => ({
  first: 0x0a_00_00_00,
  bits: BITS[Number(node.slice(1)) % BITS.length] ?? 28,
});

interface Member {
  readonly id: string;
  readonly node: RegistryNode | undefined;
}

interface Known {
  readonly entry: VirtualAddress;
  /** A node that has applied this index must have the address. */
  readonly index: number;
}

export class AddressLedger {
  readonly #fail: (violation: Violation) => void;
  readonly #known = new Map<string, Known>();

  constructor(fail: (violation: Violation) => void) {
    this.#fail = fail;
  }

  get assigned(): number {
    return this.#known.size;
  }

  /** Called after an event. */
  check(node: string, { registry }: RegistryNode, appliedIndex: number): void {
    const holders = new Map<string, string>();
    for (const service of SERVICES) {
      const entry = registry.virtualIps.of('default', service);
      const known = this.#known.get(service);
      if (entry === undefined) {
        if (known === undefined || appliedIndex < known.index) continue;
        this.#report(
          `${node} has no address of ${service} any more, which was ${describe(known.entry)}`,
        );
        continue;
      }
      const other = holders.get(entry.address);
      if (other !== undefined) this.#report(`${other} and ${service} both have ${entry.address}`);
      holders.set(entry.address, service);
      if (known !== undefined && !isConsistent(known.entry, entry)) {
        this.#report(`${service} has moved from ${describe(known.entry)} to ${describe(entry)}`);
      }
      const index = Math.min(known?.index ?? appliedIndex, appliedIndex);
      if (known === undefined || entry.ports.size > known.entry.ports.size) {
        this.#known.set(service, { entry, index });
      }
    }
  }

  #report(evidence: string): void {
    this.#fail({ guarantee: 'addresses', evidence });
  }
}

/** Whether the entries are equal, except for named ports that one does not have yet. */
const isConsistent = (known: VirtualAddress, entry: VirtualAddress): boolean =>
  known.address === entry.address &&
  known.port === entry.port &&
  [...known.ports].every(([name, port]) => (entry.ports.get(name) ?? port) === port);

const describe = ({ address, port, ports }: VirtualAddress): string =>
  `${address}:${port} ${JSON.stringify([...ports])}`;

/** After convergence, no service may be waiting while an address is free. */
export function verifyAddresses(members: readonly Member[]): readonly Violation[] {
  return members.flatMap(({ id, node }) => {
    if (node?.status().role !== 'leader' || node.registry.level < 4) return [];
    if (!node.registry.virtualIps.needsAllocationCommand(rangeOf(id), 0)) return [];
    const { waiting, taken } = node.registry.virtualIps;
    const evidence = `${waiting} services wait, with ${taken} addresses taken, and ${id} does nothing`;
    return [{ guarantee: 'addresses', evidence }];
  });
}
