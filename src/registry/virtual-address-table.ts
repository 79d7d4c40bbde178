// Lookup of virtual addresses, by service and by address.
import { ipv4Number, ipv4Text } from '../lib/ipv4.ts';
import type { VirtualAddressTable, VirtualAddress } from './contract.ts';
import { addressKey, parseKey } from './codec/record-codec.ts';
import type { RegistryState } from './registry-state.ts';
import { type Allocation, mayAllocate, type VirtualAddresses } from './virtual-addresses.ts';
import { capacityOf } from './virtual-range.ts';

export function findVirtualAddress(
  { byService }: VirtualAddresses,
  namespace: string,
  serviceName: string,
): VirtualAddress | undefined {
  return asEntry(byService.get(addressKey(namespace, serviceName)));
}

function asEntry(alloc: Allocation | undefined): VirtualAddress | undefined {
  if (alloc === undefined) return undefined;
  const { scope: namespace, name: serviceName } = parseKey(alloc.key);
  const { address, port, ports } = alloc.service;
  return { namespace, serviceName, address: ipv4Text(address), port, ports };
}

export function virtualAddressTable(state: RegistryState): VirtualAddressTable {
  return {
    of: (namespace, serviceName) => findVirtualAddress(state.addresses, namespace, serviceName),
    hasAnyIn: (namespace) => state.addresses.perNamespace.has(namespace),
    at(address) {
      const number = ipv4Number(address);
      return number === undefined ? undefined : asEntry(state.addresses.byAddress.get(number));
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
    mayAllocate: (range, nowMs) => mayAllocate(state, range, nowMs),
  };
}
