// Mutants of virtual address allocation.
import { chaos, inArea, type Mutant, simulation, tests } from '../mutant.ts';

const addresses = inArea('addresses');

export const addressMutants: readonly Mutant[] = [
  addresses(
    'two services get the same address',
    [
      simulation,
      tests('unit/core/registry/state/virtual-addresses.thorough.test.ts'),
      chaos(['killFollower']),
    ],
    'core/registry/state/virtual-addresses.ts',
    'while (byAddress.has(addressAt(range.value, slot))) slot',
    'if (byAddress.size > 99) slot',
  ),
  addresses(
    'an address moves with the range',
    [simulation, tests('unit/core/registry/state/virtual-addresses.thorough.test.ts')],
    'core/registry/state/virtual-addresses.ts',
    'if (isVacant(alloc)) updateAllocation(state, alloc, IN_USE);',
    'if (isVacant(alloc)) {\n    const address = findFreeAddress(addresses, key) ?? alloc.address;\n    updateAllocation(state, alloc, { ...IN_USE, address });\n  }',
  ),
  addresses(
    'an address is released with the last instance',
    [
      simulation,
      tests('unit/core/registry/state/virtual-addresses.thorough.test.ts'),
      chaos(['killFollower']),
    ],
    'core/registry/state/virtual-addresses.ts',
    'const RETENTION_MS = 24 * 60 * 60 * 1000;',
    'const RETENTION_MS = 0;',
  ),
  addresses(
    'the virtual port follows the latest registration',
    [simulation, tests('unit/core/registry/state/virtual-addresses.thorough.test.ts')],
    'core/registry/state/virtual-addresses.ts',
    'const all = mergePorts(ports, portsOf(record));',
    'updateAllocation(state, alloc, { port: portsOf(record).port });\n  const all = mergePorts(ports, portsOf(record));',
  ),
  addresses(
    'a restart forgets which services are empty',
    tests('unit/core/registry/state/virtual-addresses.thorough.test.ts'),
    'core/registry/state/address-records.ts',
    'for (const { key, packed } of emptied.splice(0)) addresses.vacant.set(key, packed);',
    '',
  ),
];
