// Lookup of virtual addresses, by service and by address.
import { ipv4Number, ipv4Text } from '../../../shared/net/address/ipv4.ts';
import type { RegistryLimits } from '../model/command.ts';
import type { VirtualAddressTable, VirtualAddress } from '../catalog/contract.ts';
import { addressKey, parseKey } from '../codec/record-codec.ts';
import { findDefined } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Allocation } from '../state/allocation.ts';
import { findAllocation, needsAllocationCommand } from '../state/virtual-addresses.ts';
import { capacityOf } from '../state/virtual-range.ts';

type State = Pick<RegistryState, 'addresses' | 'definitions'>;

export function findVirtualAddress(
  state: State,
  namespace: string,
  serviceName: string,
): VirtualAddress | undefined {
  return asEntry(state, findAllocation(state.addresses, addressKey(namespace, serviceName)));
}

/** If the service has a definition that maps ports, these replace the ports of the instances. */
function asEntry(
  { definitions }: State,
  alloc: Allocation | undefined,
): VirtualAddress | undefined {
  if (alloc === undefined) return undefined;
  const { scope: namespace, name: serviceName } = parseKey(alloc.key);
  const mapped = findDefined(definitions, namespace, serviceName)?.stored.definition.ports ?? [];
  const named = mapped.filter(({ name }) => name !== '');
  const port = mapped[0]?.port ?? alloc.port;
  const ports =
    mapped.length === 0 ? alloc.ports : new Map(named.map((one) => [one.name, one.port]));
  return { namespace, serviceName, address: ipv4Text(alloc.address), port, ports };
}

export function virtualAddressTable(
  state: RegistryState,
  limits: RegistryLimits,
): VirtualAddressTable {
  return {
    of: (namespace, serviceName) => findVirtualAddress(state, namespace, serviceName),
    hasAnyIn: (namespace) => state.addresses.perNamespace.has(namespace),
    at(address) {
      const number = ipv4Number(address);
      const key = number === undefined ? undefined : state.addresses.byAddress.get(number);
      return key === undefined ? undefined : asEntry(state, findAllocation(state.addresses, key));
    },
    get version() {
      return state.addresses.changes;
    },
    get waiting() {
      return state.addresses.waiting.size;
    },
    get range() {
      return state.addresses.range?.value;
    },
    get taken() {
      return state.addresses.taken;
    },
    get capacity() {
      const { range } = state.addresses;
      return range === undefined ? 0 : capacityOf(range.value);
    },
    needsAllocationCommand: (range, nowMs) => needsAllocationCommand(state, range, nowMs, limits),
  };
}
