// Random failures, crashes, probes, recoveries, definitions and operator commands, compared with a
// recomputing checker (G27), and with a replica that restarts (G12).
import { expect } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../../../src/shared/lib/random.ts';
import {
  CANDIDATE_PROBE,
  type CommandBody,
  CONNECTION_CHANGE,
  createRegistry,
  decodeCommand,
  decodeInstance,
  encodeCommand,
  hasMissedTtl,
  type InstanceRecord,
  ownStatus,
  type Registry,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import {
  CONNECTION_LEVEL,
  NEWEST_LEVEL,
} from '../../../../../src/shared/model/levels/command-levels.ts';
import { definedState } from '../../../../sim/ledgers/definitions.ts';
import {
  CandidateModel,
  type ModelCandidate,
} from '../../../../support/checkers/candidate-model.ts';
import { resolveAll } from '../../../../support/checkers/definition-checker.ts';
import { ProtectionChecker } from '../../../../support/checkers/protection-checker.ts';
import {
  drawAttributes,
  drawDefinition,
  selectorFrom,
} from '../../../../support/definition-draws.ts';
import { newSession, put, undefine } from '../definitions/definition-fixture.ts';
import { commandOf, deregister, register, selectorOf, setStatus } from '../fixtures.ts';
import { checked, Protected, TTL_MS } from './protection-fixture.ts';

const SOURCES = ['a', 'b', 'c'];
const SERVICES = [...SOURCES, 'd', 'e'];
const IDS = Array.from({ length: 8 }, (_, at) => `i${at}`);
const LIMIT_MS = 3 * TTL_MS;
const STEPS = 200;
const FINDINGS = { healthy: 'accepts', warning: 'unknown', unhealthy: 'refuses' } as const;

/** A crash, or a change of connections, alone or in one command with a probe. */
function drawConnections(random: Random, world: Protected, ids: readonly string[]): CommandBody {
  const some = ids.filter(() => random.next() < 0.8);
  if (random.next() < 0.2) return world.crashes(some.slice(0, 1));
  const probed = ids.filter(() => random.next() < 0.2);
  const items = [...world.connections(some).items, ...world.findings(probed, 'accepts').items];
  return { kind: 'recordChecks', items };
}

/**
 * Returns the command, and whether it is an operator's that must not empty a service. An
 * outage has one large service, and mostly failures and probes.
 */
function draw(
  random: Random,
  world: Protected,
  isOutage: boolean,
): readonly [CommandBody, boolean] {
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
    serviceName: isOutage ? 'a' : pick(SOURCES),
    port: 1 + IDS.indexOf(instanceId),
    metadata: new Map(Object.entries(metadata)),
    // Now and then, this is a port of another instance.
    ports: new Map([[pick(['p0', 'p1']), random.integer(1, 50)]]),
  });
  const isFree = world.registry.get('default', instanceId) === undefined;
  const aliveAtMs = Math.max(0, world.nowMs - random.integer(TTL_MS, 10 * TTL_MS));
  const miss = world.missedTtl(
    some.filter((id) => !hasMissed(id)),
    true,
    aliveAtMs,
  );
  const probe = world.findings(some, pick(['accepts', 'accepts', 'unknown', 'refuses']));
  const beat = world.missedTtl([instanceId], false);
  if (random.next() < 0.1) return [drawConnections(random, world, IDS), false];
  if (isOutage && random.next() < 0.8)
    return [isFree ? add : pick([miss, miss, probe, probe, beat]), false];
  return pick<readonly [CommandBody, boolean]>([
    [isFree ? add : miss, false],
    [isFree ? add : beat, false],
    [isFree ? add : world.missedTtl(some, false), false],
    [miss, false],
    [probe, false],
    [define, true],
    [{ ...define, force: true }, false],
    [undefine(name), true],
    [deregister(instanceId), false],
    [{ ...deregister(instanceId), isGuarded: true } as CommandBody, true],
    [setStatus(instanceId, { maintenance: pick([true, false]) }), true],
    [setStatus(instanceId, { lifecycle: pick(['serving', 'serving', 'draining']) }), false],
  ]);
}

/** A small service with checks, whose instances fail them, change roles and refuse connections. */
function drawChecked(random: Random, world: Protected): readonly [CommandBody, boolean] {
  const pick = <T>(choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const ids = IDS.slice(0, 3);
  const [instanceId, some] = [pick(ids), ids.filter(() => random.next() < 0.6)];
  const record = world.registry.get('default', instanceId);
  const port = 1 + random.integer(0, 20);
  if (record === undefined)
    return [register({ ...checked, instanceId, serviceName: 'a', port }), false];
  const aliveAtMs = Math.max(0, world.nowMs - TTL_MS);
  const respond = (output: string): CommandBody => world.responses([instanceId], output, aliveAtMs);
  const finding = pick(['accepts', 'accepts', 'unknown', 'refuses'] as const);
  const command = pick([
    ...['200', '200', '200', '503', '503', '503', pick(['429', '404', 'connection refused'])].map(
      respond,
    ),
    world.responses(some, pick(['200', '404']), aliveAtMs),
    world.findings(some, finding),
    world.registry.level < CONNECTION_LEVEL
      ? world.findings(some, finding, world.nowMs)
      : drawConnections(random, world, ids),
    world.missedTtl(some, false),
    world.missedTtl(some, false),
    pick([
      deregister(instanceId),
      world.missedTtl(hasMissedTtl(record) ? [] : [instanceId], true, aliveAtMs),
    ]),
  ]);
  return [command, false];
}

/** A registry whose every command also goes, encoded, to a replica that restarts now and then. */
function replicated(random: Random, level: number): Protected {
  const session = newSession(level);
  const restart = (): Registry => {
    const registry = createRegistry(registryDefaults, session.contents());
    registry.raiseLevel(level);
    return registry;
  };
  let replica = restart();
  const world = new Protected({
    ...session,
    apply(body, header) {
      if (random.next() < 0.03) replica = restart();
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

const failsCheck = ({ health }: InstanceRecord): boolean =>
  health?.checks[0]?.result?.status === 'unhealthy';

/** Updates the model after a command. Returns the failures that have ended in a recovery. */
function observe(
  model: CandidateModel,
  world: Protected,
  command: CommandBody,
  before: readonly InstanceRecord[],
  checkers: ReadonlyMap<string, ProtectionChecker>,
): readonly ModelCandidate[] {
  const { registry, nowMs } = world;
  if (command.kind === 'register') {
    const { instanceId, serviceName: service } = command.item;
    const { port, ports } = decodeInstance(
      defined(registry.get('default', instanceId), 'a record').encoded,
    );
    model.register(instanceId, { service, ports: [port, ...ports.values()], atMs: nowMs });
  }
  const statuses = new Map(before.map(({ instanceId, status }) => [instanceId, status]));
  const results = command.kind === 'recordChecks' ? command.items : [];
  const ttls = command.kind === 'markMissedTtl' ? command.items : [];
  const running = model.running();
  const { aliveAtMs = 0, connection } = ttls[0] ?? results[0] ?? {};
  const link = connection === 'crashed' ? undefined : connection;
  for (const { instanceId, status, check, refusedAtMs } of results) {
    const checker = checkers.get(registry.get('default', instanceId)?.serviceName ?? '');
    const isCurrent = (atMs: number): boolean => checker?.isCurrent(atMs, nowMs) === true;
    const service = { statuses, running, isCurrent };
    if (check === CONNECTION_CHANGE) model.connect(instanceId, link);
    if (check === CANDIDATE_PROBE)
      model.probe(instanceId, FINDINGS[status], service, refusedAtMs !== undefined);
  }
  for (const { instanceId, removeAtMs } of ttls)
    if (removeAtMs === undefined) model.heartbeat(instanceId, nowMs);
  const recovered = before.flatMap((old) => {
    const { instanceId: id } = old;
    const [now, failure] = [registry.get('default', id), model.failures.get(id)];
    if (now === undefined) model.remove(id);
    else if (!hasMissedTtl(now) && !failsCheck(now)) model.failures.delete(id);
    else if (ownStatus(old) === 'healthy') model.fail(id, nowMs, aliveAtMs, link);
    const current = model.failures.get(id);
    if (current && now) current.isWithinTtl = !hasMissedTtl(now);
    return failure && now && ownStatus(now) === 'healthy' ? failure : [];
  });
  for (const { instanceId, status, check, output } of results)
    if (check !== CANDIDATE_PROBE && check !== CONNECTION_CHANGE)
      model.check(instanceId, status === 'healthy' ? undefined : output, nowMs, statuses);
  if (connection === 'crashed') for (const { instanceId } of ttls) model.crash(instanceId, nowMs);
  return recovered;
}

/** The situations that each kind of run must reach. Nodes report refused checks only at level 22. */
const SITUATIONS = {
  heartbeats: ['timeLimit', 'rejection', 'outranked', 'extended', 'lone', 'crashed', 'reconnected'],
  checks: ['demoted', 'lone', 'crashed', 'reconnected'],
  'refused checks': ['demoted', 'refusedCheck', 'revived'],
} as const;
type Kind = keyof typeof SITUATIONS;

/** Returns how often each situation was reached. */
function simulate(seed: number, kind: Kind): readonly Readonly<Record<string, number>>[] {
  const random = seededRandom(seed);
  const hasConnections = kind !== 'refused checks';
  const world = replicated(random, hasConnections ? NEWEST_LEVEL : CONNECTION_LEVEL - 1);
  const checkers = SERVICES.map((name) => new ProtectionChecker(name, TTL_MS, LIMIT_MS));
  const byService = new Map(SERVICES.map((name, at) => [name, defined(checkers[at], 'a checker')]));
  const model = new CandidateModel(TTL_MS, hasConnections);
  let rejection = 0;
  const check = (recovered: readonly ModelCandidate[] = []): void => {
    const failures = new Map(
      Array.from(model.failures, ([id, failure]) => {
        const record = world.registry.get('default', id);
        return [
          id,
          { ...failure, isOnlyCause: record?.lifecycle === 'serving' && !record.maintenance },
        ];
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
    world.isConnected = random.next() < (seed % 2 === 0 ? 0.5 : 0.95);
    world.wasReached = random.next() < 0.2;
    const [command, isGuarded] =
      kind === 'heartbeats' ? draw(random, world, seed % 3 === 0) : drawChecked(random, world);
    const before = [...world.registry.records()];
    const served = SERVICES.filter((name) => world.serving(name) !== '');
    if (world.apply(command).kind === 'wouldEmpty') rejection++;
    const emptied = served.filter((name) => isGuarded && world.serving(name) === '');
    expect(emptied, `seed ${seed}: emptied by ${command.kind}`).toEqual([]);
    check(observe(model, world, command, before, byService));
  }
  return [...checkers.map(({ seen }) => seen), model.seen, { rejection }];
}

/** Runs the seeds, and fails unless they reach every situation. */
export function simulateSeeds(first: number, count: number, kind: Kind): void {
  const seen = Array.from({ length: count }, (_, at) => simulate(first + at, kind)).flat();
  for (const situation of ['lastResort', 'recovery', ...SITUATIONS[kind]]) {
    const total = seen.reduce((sum, one) => sum + (one[situation] ?? 0), 0);
    expect(total, situation).toBeGreaterThan(count);
  }
}
