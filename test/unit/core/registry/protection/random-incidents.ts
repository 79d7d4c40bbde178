// Random failures, recoveries, definitions and operator commands, compared with a recomputing
// checker (G27), and with a replica that restarts (G12).
import { expect } from 'vitest';
import { type Random, seededRandom } from '../../../../../src/shared/lib/random.ts';
import {
  type CommandBody,
  createRegistry,
  decodeCommand,
  encodeCommand,
  hasMissedTtl,
  ownStatus,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import { definedState } from '../../../../sim/ledgers/definitions.ts';
import { resolveAll } from '../../../../support/checkers/definition-checker.ts';
import { ProtectionChecker } from '../../../../support/checkers/protection-checker.ts';
import {
  drawAttributes,
  drawDefinition,
  selectorFrom,
} from '../../../../support/definition-draws.ts';
import { newSession, put, undefine } from '../definitions/definition-fixture.ts';
import { commandOf, deregister, register, selectorOf, setStatus } from '../fixtures.ts';
import { Protected, TTL_MS } from './protection-fixture.ts';

const SOURCES = ['a', 'b', 'c'];
const SERVICES = [...SOURCES, 'd', 'e'];
const IDS = Array.from({ length: 8 }, (_, at) => `i${at}`);
const LIMIT_MS = 3 * TTL_MS;
const STEPS = 200;

/** Returns the command, and whether it is an operator's that must not empty a service. */
function draw(random: Random, world: Protected): readonly [CommandBody, boolean] {
  const pick = <T>(choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const [instanceId, name] = [pick(IDS), pick(SERVICES)];
  const some = IDS.filter(() => random.next() < 0.4);
  const hasMissed = (id: string): boolean => {
    const record = world.registry.get('default', id);
    return record !== undefined && hasMissedTtl(record);
  };
  const { metadata, ...attributes } = drawAttributes(random);
  const { selector, split, ...rules } = drawDefinition(random, name, SOURCES);
  const define = put(world.registry, {
    ...rules,
    selector: selector && selectorOf(selectorFrom(selector)),
    split: split.map((one) => ({ ...one, selector: selectorOf(selectorFrom(one.selector)) })),
  });
  const add = register({
    ...attributes,
    instanceId,
    serviceName: pick(SOURCES),
    port: 1 + IDS.indexOf(instanceId),
    metadata: new Map(Object.entries(metadata)),
    ports: new Map([[pick(['p0', 'p1']), 9]]),
  });
  const isFree = world.registry.get('default', instanceId) === undefined;
  const miss = world.missedTtl(some.filter((id) => !hasMissed(id)));
  return pick<readonly [CommandBody, boolean]>([
    [isFree ? add : miss, false],
    [isFree ? add : world.missedTtl([instanceId], false), false],
    [isFree ? add : world.missedTtl(some, false), false],
    [miss, false],
    [define, true],
    [{ ...define, force: true }, false],
    [undefine(name), true],
    [deregister(instanceId), false],
    [{ ...deregister(instanceId), isGuarded: true } as CommandBody, true],
    [setStatus(instanceId, { maintenance: pick([true, false]) }), true],
    [setStatus(instanceId, { lifecycle: pick(['serving', 'serving', 'draining']) }), false],
  ]);
}

/** A registry whose every command also goes, encoded, to a replica that restarts now and then. */
function replicated(random: Random): Protected {
  const session = newSession();
  let replica = createRegistry(registryDefaults, session.contents());
  const world = new Protected({
    ...session,
    apply(body, header) {
      if (random.next() < 0.03) replica = createRegistry(registryDefaults, session.contents());
      const outcome = session.apply(body, header);
      const command = decodeCommand(encodeCommand(commandOf(body, header)));
      expect(replica.apply(command).result.kind).toBe(outcome.result.kind);
      expect(replica.meta().hash).toBe(session.registry.meta().hash);
      const ids = outcome.group?.changes.map((one) => (one.after ?? one.before)?.instanceId) ?? [];
      expect(new Set(ids).size).toBe(ids.length);
      return outcome;
    },
  });
  world.apply({ kind: 'setProtection', isOn: true, lastResortMs: LIMIT_MS });
  return world;
}

/** Returns how often each situation was reached. */
function simulate(seed: number): readonly Readonly<Record<string, number>>[] {
  const random = seededRandom(seed);
  const world = replicated(random);
  const checkers = SERVICES.map((name) => new ProtectionChecker(name, TTL_MS, LIMIT_MS));
  const failedAt = new Map<string, number>();
  let rejection = 0;
  const check = (recovered: readonly string[] = []): void => {
    const failures = new Map(
      Array.from(failedAt, ([id, atMs]) => {
        const record = world.registry.get('default', id);
        return [id, { atMs, isOnlyCause: record?.lifecycle === 'serving' && !record.maintenance }];
      }),
    );
    const now = definedState('', world.registry);
    const resolved = resolveAll(now.definitions, now.registered);
    const state = { ...now, resolved, nowMs: world.nowMs, failures, recovered };
    expect(
      checkers.flatMap((one) => one.check(state) ?? []),
      `seed ${seed}`,
    ).toEqual([]);
  };
  for (let step = 0; step < STEPS; step++) {
    world.advance(1 + random.integer(0, TTL_MS / 2));
    check();
    const [command, isGuarded] = draw(random, world);
    const before = [...world.registry.records()];
    const served = SERVICES.filter((name) => world.serving(name) !== '');
    if (world.apply(command).kind === 'wouldEmpty') rejection++;
    const emptied = served.filter((name) => isGuarded && world.serving(name) === '');
    expect(emptied, `seed ${seed}: emptied by ${command.kind}`).toEqual([]);
    const recovered: string[] = [];
    for (const old of before) {
      const now = world.registry.get('default', old.instanceId);
      if (now !== undefined && hasMissedTtl(now)) {
        if (ownStatus(old) === 'healthy') failedAt.set(old.instanceId, world.nowMs);
      } else if (failedAt.delete(old.instanceId) && now?.lifecycle === 'serving') {
        recovered.push(old.instanceId);
      }
    }
    check(recovered);
  }
  return [...checkers.map(({ seen }) => seen), { rejection }];
}

/** Runs the seeds, and fails unless they reach every situation. */
export function simulateSeeds(first: number, count: number): void {
  const seen = Array.from({ length: count }, (_, at) => simulate(first + at)).flat();
  for (const situation of ['lastResort', 'recovery', 'timeLimit', 'rejection']) {
    const total = seen.reduce((sum, one) => sum + (one[situation] ?? 0), 0);
    expect(total, situation).toBeGreaterThan(count);
  }
}
