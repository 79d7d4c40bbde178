// Random commands for a few defined services. The records are large, so that a few dozen of them
// exceed the work limit of one entry.
import type { Random } from '../../../../../src/shared/lib/random.ts';
import type { CommandBody, Registry } from '../../../../../src/core/registry/index.ts';
import {
  drawAttributes,
  drawDefinition,
  selectorFrom,
} from '../../../../support/definition-draws.ts';
import { deregister, type ItemFields, registerBatch, selectorOf, setStatus } from '../fixtures.ts';
import { put, undefine } from './definition-fixture.ts';

const SOURCES = ['a', 'b', 'c'];
const PADDING = 'x'.repeat(30_000);

export function drawCommand(
  random: Random,
  registry: Registry,
  instances: number,
  memberLimit: number,
  common: Partial<ItemFields> = {},
): CommandBody {
  const pick = <T>(choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const first = random.integer(0, instances);
  const name = pick([...SOURCES, 'd', 'e']);
  const item = (_: unknown, at: number): ItemFields => {
    const { metadata, ...attributes } = drawAttributes(random);
    return {
      ...attributes,
      ...common,
      serviceName: pick(SOURCES),
      instanceId: `i${(first + at) % instances}`,
      metadata: new Map(Object.entries(metadata)),
      region: pick(['', PADDING]),
      port: pick([0, 80, 80, 80]),
      ports: new Map([[pick(['p0', 'p1']), 9]]),
      lifecycle: pick(['serving', 'serving', 'serving', 'starting']),
    };
  };
  const define = (): CommandBody => {
    const { selector, split, ...rules } = drawDefinition(random, name, SOURCES);
    const command = put(registry, {
      ...rules,
      selector: selector && selectorOf(selectorFrom(selector)),
      split: split.map((one) => ({ ...one, selector: selectorOf(selectorFrom(one.selector)) })),
    });
    return { ...command, memberLimit };
  };
  const batch = (): CommandBody =>
    registerBatch(...Array.from({ length: pick([1, 1, 3, instances]) }, item));
  return pick([
    define,
    define,
    define,
    batch,
    batch,
    batch,
    () => undefine(name),
    () => deregister(`i${first}`),
    () => setStatus(`i${first}`, { maintenance: pick([true, false, false]) }),
  ])();
}
