// Random commands with tiny limits, compared with definitions resolved from scratch (G22), on a
// replica that restarts (G12), and across the upgrade to follow-up entries.
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import {
  type CommandBody,
  createRegistry,
  decodeCommand,
  encodeCommand,
  type Registry,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import { definedState } from '../../../../sim/ledgers/definitions.ts';
import {
  checkDefinitions,
  type ModelInstance,
  resolveAll,
} from '../../../../support/checkers/definition-checker.ts';
import { commandOf } from '../fixtures.ts';
import { finish, followUp, LEGACY_LEVEL, newSession } from './definition-fixture.ts';
import { drawCommand } from './random-commands.ts';

/** An agent may move its instances between services. */
const OF_ONE_AGENT = { ttlMs: 0, origin: { source: 'agent', agent: 'a', details: '' } };
const UNLIMITED = 1_000_000;
const healthy = (instances: readonly ModelInstance[]): readonly ModelInstance[] =>
  instances.filter(({ status }) => status === 'healthy');

/** The services that are empty without need, and the instances that get traffic but must not. */
function faults(registry: Registry): Record<'empty' | 'wrong', readonly string[]> {
  const { definitions, registered, seen } = definedState('', registry);
  const [actual, expected] = [healthy(seen), healthy(resolveAll(definitions, registered))];
  const services = new Set(actual.map(({ serviceName }) => serviceName));
  const ids = new Set(expected.map(({ instanceId }) => instanceId));
  return {
    empty: expected.map(({ serviceName }) => serviceName).filter((name) => !services.has(name)),
    wrong: actual.map(({ instanceId }) => instanceId).filter((id) => !ids.has(id)),
  };
}

const CASES = [
  ...[6, 20, 120].flatMap((instances) =>
    [1, 100, UNLIMITED].map((limit) => ({ instances, limit, moves: true })),
  ),
  // An empty service at its limit gets a standby that has 0% in its own service.
  { instances: 6, limit: 1, moves: false },
];

test.for(CASES)(
  '$instances instances, limit $limit, moves $moves',
  ({ instances, limit, moves }) => {
    const common = moves ? OF_ONE_AGENT : {};
    const random = seededRandom(instances + limit + 1000);
    const session = newSession(LEGACY_LEVEL);
    const { registry, contents } = session;
    for (let step = 0; step < 20; step++)
      session.apply(drawCommand(random, registry, instances, 500, common));
    registry.raiseLevel(NEWEST_LEVEL);
    finish(session, limit);
    let replica = createRegistry(registryDefaults, contents());
    const apply = (body: CommandBody): void => {
      const { result, group } = session.apply(body);
      expect(replica.apply(decodeCommand(encodeCommand(commandOf(body)))).result).toEqual(result);
      expect(replica.meta()).toEqual(registry.meta());
      const ids = group?.changes.map(({ before, after }) => (after ?? before)?.instanceId) ?? [];
      expect(new Set(ids).size).toBe(ids.length);
      expect(faults(registry).empty).toEqual([]);
    };
    for (let step = 1; step <= 60; step++) {
      // Another command gets into the log while the leader prepares a follow-up entry.
      const prepared = followUp(registry, limit);
      apply(drawCommand(random, registry, instances, limit, common));
      if (step % 13 === 0) replica = createRegistry(registryDefaults, contents());
      if (prepared !== undefined) apply(prepared);
      if (step % 3 !== 0) continue;
      finish({ registry, apply }, limit);
      expect(faults(registry).wrong).toEqual([]);
      if (limit !== UNLIMITED && step < 60) continue;
      finish({ registry, apply }, UNLIMITED);
      expect(checkDefinitions(definedState('', registry))).toEqual([]);
    }
  },
);

test('entries of 0.3.0 give the state hash that they gave in that version', () => {
  const hashes = [50, 500].map((limit) => {
    const random = seededRandom(limit);
    const { registry, apply } = newSession(LEGACY_LEVEL);
    for (let step = 0; step < 400; step++)
      apply(drawCommand(random, registry, 12, limit), { requestId: `r${step}` });
    return registry.meta().hash;
  });
  expect(hashes).toEqual(['fbb1f988a5a39bd0', '74ed8360ebcd714b']);
});
