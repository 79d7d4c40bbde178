// Property test of virtual addresses with restarts, elapsed days, and changing or full ranges. All
// nodes agree, addresses are unique, and none changes until its service has been empty for a day.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { VirtualAddress } from '../../../../../src/core/registry/index.ts';
import { forAll } from '../../../../support/properties.ts';
import { deregister, register, registerBatch, sessionOf } from '../fixtures.ts';
import { DAY_MS } from '../naive-registry.ts';

const SERVICES = Array.from({ length: 9 }, (_, at) => `s${at}`);
const INSTANCES = Array.from({ length: 12 }, (_, at) => `i${at}`);

const service = fc.constantFrom(...SERVICES);
const instance = fc.constantFrom(...INSTANCES);
const item = fc.record({
  instanceId: instance,
  serviceName: service,
  port: fc.integer({ min: 1, max: 5 }),
  ports: fc.dictionary(fc.constantFrom('a', 'b'), fc.integer({ min: 1, max: 5 })),
});
const asItem = ({ ports, ...rest }: { readonly ports: Record<string, number> }) => ({
  ...rest,
  ports: new Map(Object.entries(ports)),
});
const body = fc.oneof(
  item.map((one) => register(asItem(one))),
  fc
    .uniqueArray(item, { minLength: 1, maxLength: 4, selector: ({ instanceId }) => instanceId })
    .map((items) => registerBatch(...items.map(asItem))),
  instance.map((id) => deregister(id)),
  // Nested ranges with capacities of 0, 2, 6 and 14.
  fc.constantFrom(31, 30, 29, 28).map((bits) => {
    return { kind: 'allocateVirtualAddresses', range: { first: 0x0a_00_00_00, bits } } as const;
  }),
);
const step = fc.record({
  body,
  passedMs: fc.constantFrom(0, 0, 0, 1, DAY_MS / 3, DAY_MS),
  restart: fc.boolean(),
});

test('a service keeps its address until it has been empty for a day', async () => {
  await forAll([fc.array(step, { maxLength: 80 })], { numRuns: 60 }, (steps) => {
    let session = sessionOf({}, undefined, 4);
    const steady = sessionOf({}, undefined, 4);
    const known = new Map<
      string,
      { readonly entry: VirtualAddress; readonly isAlive: boolean; readonly aliveMs: number }
    >();
    let registryTimeMs = 0;
    for (const { body: next, passedMs: elapsedMs, restart } of steps) {
      registryTimeMs += elapsedMs;
      if (restart) session = sessionOf({}, session.contents());
      for (const one of [session, steady]) one.apply(next, { registryTimeMs });
      expect(session.registry.meta()).toEqual(steady.registry.meta());
      const { registry } = session;
      const found = SERVICES.flatMap((name) => registry.virtualIps.of('default', name) ?? []);
      expect(new Set(found.map(({ address }) => address)).size).toBe(found.length);
      for (const name of SERVICES) {
        const entry = registry.virtualIps.of('default', name);
        const was = known.get(name);
        const isAlive = registry.countOf('default', name) > 0;
        // A service that existed after the previous command existed until this one.
        const aliveMs = isAlive || was?.isAlive === true ? registryTimeMs : (was?.aliveMs ?? 0);
        const goneMs = was?.isAlive === true ? 0 : registryTimeMs - (was?.aliveMs ?? 0);
        if (was !== undefined && goneMs < DAY_MS) {
          expect(entry).toMatchObject({ address: was.entry.address, port: was.entry.port });
          for (const [port, number] of was.entry.ports) expect(entry?.ports.get(port)).toBe(number);
        }
        if (was !== undefined && !isAlive && goneMs >= DAY_MS) expect(entry).toBeUndefined();
        if (entry === undefined) known.delete(name);
        else known.set(name, { entry, isAlive, aliveMs });
      }
      const alive = SERVICES.filter((name) => registry.countOf('default', name) > 0);
      const lacking = alive.filter((name) => !known.has(name));
      expect(registry.virtualIps.waiting).toBe(lacking.length);
    }
  });
});
