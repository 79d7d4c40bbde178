// A plan lists everything that a run does. It is generated from the seed in advance, so it can be
// shrunk action by action and saved to a file. The node name 'leader' means the leader at that
// time.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Consistency } from '../../../src/core/ports/registry-node.ts';
import type { Lifecycle } from '../../../src/core/registry/index.ts';
import type { GenerationChoice } from '../../support/known-generations.ts';
import type { Condition } from '../../support/instance-fixture.ts';
import type { WriteAction } from '../../support/write-action.ts';
import { type AccessAction, drawAccess } from './access-plan.ts';
import { drawAgents, type SendAction } from './agent-plan.ts';
import type { LifeAction } from './crash-plan.ts';
import { drawDamages } from './damage-plan.ts';
import { type DefinitionAction, drawDefinitions } from './definition-plan.ts';
import {
  drawFault,
  drawForgetfulDisks,
  drawHeldNotes,
  drawShortage,
  drawSlowDisks,
  drawThrottling,
  type FaultAction,
} from './fault-plan.ts';
import { drawParameters, type OperationKind, type Parameters } from './parameters.ts';

/** Where a keeper sends heartbeats: to all nodes, a random one each time, or the initial leader. */
export type KeepTarget = 'all' | 'any' | 'leader';

export type ClientAction =
  | WriteAction
  | DefinitionAction
  | SendAction
  /** Turns off the cluster's protection, as soon as the cluster accepts that. */
  | { readonly kind: 'unprotect' }
  /** Repeats the last acknowledged registration. */
  | { readonly kind: 'registerAgain'; readonly id: string }
  | { readonly kind: 'beat'; readonly id: string; readonly generation: GenerationChoice }
  /** Sends heartbeats for `forMs`, then stops. */
  | {
      readonly kind: 'keep';
      readonly id: string;
      readonly to: KeepTarget;
      readonly forMs: number;
    }
  /** A well-behaved service: registers, sends heartbeats, then stops. */
  | {
      readonly kind: 'serve';
      readonly id: string;
      readonly service: string;
      readonly ttlMs: number;
      readonly to: KeepTarget;
      readonly forMs: number;
    }
  | { readonly kind: 'get'; readonly id: string; readonly consistency: Consistency }
  | { readonly kind: 'list'; readonly service: string; readonly consistency: Consistency }
  | { readonly kind: 'walk'; readonly pageSize: number }
  /** Sets the condition of a checked instance's host. */
  | { readonly kind: 'fare'; readonly id: string; readonly condition: Condition };

/** An operator action. */
export interface Operation {
  readonly kind: OperationKind;
  /** 'leader' or a machine name. For a transfer, '' lets the leader choose. */
  readonly node: string;
  /**
   * How long a removed machine keeps running, whether or not it knows of its removal; undefined
   * means until the end.
   */
  readonly lingersMs: number | undefined;
}

/**
 * A watcher of all services or of one, for the rest of the run. A slow one pauses up to `slowMs`
 * between messages.
 */
interface Watching {
  readonly kind: 'watch';
  readonly slowMs: number;
  readonly service: string;
  /** If set, the watcher acknowledges each message, after taking up to this long to apply it. */
  readonly applyMs?: number;
}

export interface Planned {
  readonly atMs: number;
  /** Identifies the action's writes and seeds its random choices. */
  readonly number: number;
  /** '' for a fault. */
  readonly client: string;
  readonly action:
    | ClientAction
    | Watching
    | LifeAction
    | { readonly kind: 'fault'; readonly fault: FaultAction }
    | { readonly kind: 'operate'; readonly operation: Operation }
    | { readonly kind: 'access'; readonly does: AccessAction };
}

export interface Plan {
  readonly seed: number;
  readonly parameters: Parameters;
  readonly actions: readonly Planned[];
  /** The run of a second cluster, which is restored from a backup of the first. */
  readonly restore?: { readonly backupAtMs: number; readonly plan: Plan };
}

const CLIENTS = ['a', 'b', 'c', 'd', 'e'];
/** Ids that several writers contend for. They never go without heartbeats long enough to expire. */
const CONTENDED = ['c1', 'c2', 'c3'];
const LEASED = ['t1', 't2', 't3', 't4', 't5', 't6'];
/** Ids that other writers leave alone, so that only expiry removes them. */
const SERVED = ['s1', 's2', 's3', 's4'];
const BATCHED = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6', 'b7', 'b8'];
export const SERVICES = ['orders', 'invoices'];
/** Ids with active checks, and the conditions that their hosts alternate between. */
export const CHECKED = ['k1', 'k2', 'k3', 'k4'];
const CONDITIONS = [200, 200, 200, 503, 'gone', 'hangs'] as const satisfies Condition[];
const LONG_TTL_MS = 3_600_000;
const LEASES_MS = [800, 1200, 2000];

function pick<T>(random: Random, choices: readonly [T, ...T[]] | readonly T[]): T {
  const chosen = choices[random.integer(0, choices.length)];
  if (chosen === undefined) throw new Error('nothing to choose from');
  return chosen;
}

/**
 * A fault-free initial period, so that all members are reachable and the operator can enable access
 * control.
 */
const HEAD_START_MS = 1000;

/** The seed's plan with access control: the same actions slightly later, plus tenants. */
export function drawGuardedPlan(seed: number, chaosMs: number): Plan {
  const open = drawPlan(seed, chaosMs);
  const parameters = { ...forMoreWrites(open), chaosMs: chaosMs + HEAD_START_MS };
  const later = open.actions.map((one) => ({ ...one, atMs: one.atMs + HEAD_START_MS }));
  const added = drawAccess(seed, parameters.chaosMs).map(
    ([atMs, client, does], position): Planned => ({
      atMs: Math.round(atMs),
      number: later.length + position,
      client,
      action: { kind: 'access', does },
    }),
  );
  const actions = [...later, ...added].toSorted((a, b) => a.atMs - b.atMs);
  return { seed, parameters, actions };
}

/** The same plan with service definitions and drains. */
export function withDefinitions(plan: Plan): Plan {
  const { seed, parameters, actions } = plan;
  if (parameters.definitions === true) return plan;
  const { drawn, holdLevelUntilMs } = drawDefinitions(seed, parameters, isGuarded(plan));
  return withActions(
    {
      seed,
      parameters: { ...forLargerStates(plan), definitions: true, holdLevelUntilMs },
      actions,
    },
    drawn,
  );
}

export const hasAgents = ({ actions }: Plan): boolean =>
  actions.some(({ client }) => client === 'agent');

/** The same plan with an agent, which has no token and so needs a plan without access control. */
export const withAgents = (plan: Plan): Plan =>
  hasAgents(plan) || isGuarded(plan)
    ? plan
    : withActions(
        { ...plan, parameters: forLargerStates(plan) },
        drawAgents(plan.seed, plan.parameters.chaosMs),
      );

export function withActions(
  { seed, parameters, actions }: Plan,
  drawn: readonly (readonly [atMs: number, client: string, action: Planned['action']])[],
): Plan {
  const added = drawn.map(
    ([atMs, client, action], position): Planned => ({
      atMs: Math.round(atMs),
      number: actions.length + position,
      client,
      action,
    }),
  );
  return {
    seed,
    parameters,
    actions: [...actions, ...added].toSorted((a, b) => a.atMs - b.atMs),
  };
}

/** Copies and agents make snapshots larger, so that they have more than one large chunk. */
export function forLargerStates(plan: Plan): Parameters {
  const parameters = forMoreWrites(plan);
  const { network } = parameters;
  if (network.bytesPerMs === undefined) return parameters;
  return { ...parameters, network: { ...network, bytesPerMs: 2 * network.bytesPerMs } };
}

/** With further clients, each sync of a slow disk must carry the entries of its duration. */
function forMoreWrites({ seed, parameters }: Plan): Parameters {
  if (drawSlowDisks(seed, parameters).length === 0) return parameters;
  const window = { maxInflightMessages: 256, maxInflightBytes: 8 << 20 };
  return { ...parameters, raftLimits: { ...parameters.raftLimits, ...window } };
}

/** No transfer can finish if its snapshot is closed as idle while the link carries a chunk. */
function forNarrowLinks(parameters: Parameters): Parameters {
  const { network, retention } = parameters;
  if (network.bytesPerMs === undefined) return parameters;
  const idleSnapshotMs = Math.max(retention.idleSnapshotMs ?? 0, 2000);
  return { ...parameters, retention: { ...retention, idleSnapshotMs } };
}

export const isGuarded = ({ actions }: Plan): boolean =>
  actions.some(({ action }) => action.kind === 'access');

export function drawPlan(seed: number, chaosMs: number): Plan {
  const drawn = forNarrowLinks(drawParameters(seed, chaosMs));
  const slowDisks = drawSlowDisks(seed, drawn);
  const parameters = slowDisks.length > 0 ? withWholeBatches(drawn) : drawn;
  const random = seededRandom(seed ^ 0x2545f491);
  const actions: Planned[] = [];
  const add = (atMs: number, client: string, action: Planned['action']): void => {
    actions.push({ atMs: Math.round(atMs), number: actions.length, client, action });
  };
  for (const [position] of parameters.nodes.entries()) {
    add(0, `w${position}`, { kind: 'watch', slowMs: 0, service: '' });
  }
  add(200, 'slow', { kind: 'watch', slowMs: 400, service: '' });
  add(100, 'some', { kind: 'watch', slowMs: random.integer(0, 2) * 50, service: 'orders' });
  const betweenMs = 1000 / parameters.operationsPerSecond;
  for (let atMs = 100; atMs < chaosMs; atMs += betweenMs * 2 * random.next()) {
    add(atMs, pick(random, CLIENTS), drawCall(random));
  }
  const faultGapMs = 1000 / parameters.faultsPerSecond;
  if (parameters.faults.length > 0) {
    for (let atMs = 300; atMs < chaosMs - 300; atMs += faultGapMs * 2 * random.next()) {
      add(atMs, '', { kind: 'fault', fault: drawFault(random, parameters) });
    }
  }
  const operationMs = 1000 / parameters.operationsOfOperatorPerSecond;
  if (parameters.operations.length > 0) {
    for (let atMs = 800; atMs < chaosMs - 300; atMs += operationMs * 2 * random.next()) {
      add(atMs, 'oper', { kind: 'operate', operation: drawOperation(random, parameters) });
    }
  }
  const shortage = drawShortage(seed, parameters);
  if (shortage !== undefined) add(shortage.atMs, '', { kind: 'fault', fault: shortage.fault });
  for (const { atMs, damage } of drawDamages(seed, parameters)) {
    add(atMs, '', { kind: 'fault', fault: damage });
  }
  for (const { atMs, fault } of drawForgetfulDisks(seed, parameters)) {
    add(atMs, '', { kind: 'fault', fault });
  }
  for (const { atMs, fault } of drawHeldNotes(seed, parameters)) {
    add(atMs, '', { kind: 'fault', fault });
  }
  for (const { atMs, fault } of [...slowDisks, ...drawThrottling(seed, parameters)]) {
    add(atMs, '', { kind: 'fault', fault });
  }
  for (const [atMs, action] of drawChecks(seed, chaosMs)) add(atMs, 'checked', action);
  return { seed, parameters, actions: actions.toSorted((a, b) => a.atMs - b.atMs) };
}

/** In half of the clusters, adds instances with active checks and the conditions of their hosts. */
function drawChecks(seed: number, chaosMs: number): readonly (readonly [number, ClientAction])[] {
  const random = seededRandom(seed ^ 0x5be0cd19);
  const drawn: (readonly [number, ClientAction])[] = [];
  if (random.next() < 0.5) return drawn;
  for (let atMs = 500; atMs < chaosMs; atMs += 600 * random.next()) {
    const id = pick(random, CHECKED);
    const isRegistered = random.next() < 0.5;
    const condition = pick(random, CONDITIONS);
    drawn.push([
      atMs,
      isRegistered ? drawRegister(random, [id], 0) : { kind: 'fare', id, condition },
    ]);
  }
  return drawn;
}

/**
 * Makes a batch one write. With the small frames and segments of other seeds it would be a dozen
 * slow ones.
 */
function withWholeBatches(parameters: Parameters): Parameters {
  return {
    ...parameters,
    maxFrameBytes: 1 << 20,
    segmentBytes: 64 << 10,
    raftLimits: { ...parameters.raftLimits, diskStallTicks: 100 },
  };
}

const weights: readonly (readonly [number, (random: Random) => ClientAction])[] = [
  [5, (random) => drawRegister(random, [pick(random, CONTENDED)], LONG_TTL_MS)],
  [4, (random) => drawRegister(random, [pick(random, LEASED)], pick(random, LEASES_MS))],
  [2, (random) => drawRegister(random, drawBatch(random), LONG_TTL_MS)],
  [3, drawDeregister],
  [2, drawStatus],
  [1, (random) => ({ kind: 'registerAgain', id: pick(random, [...CONTENDED, ...LEASED]) })],
  [2, (random) => ({ kind: 'beat', id: anyId(random), generation: drawGeneration(random) })],
  [2, drawKeep],
  [2, drawServe],
  [5, (random) => ({ kind: 'get', id: pick(random, CONTENDED), consistency: drawLevel(random) })],
  [3, (random) => ({ kind: 'list', service: drawService(random), consistency: drawLevel(random) })],
  [1, (random) => ({ kind: 'walk', pageSize: random.integer(1, 4) })],
];
const totalWeight = weights.reduce((sum, [weight]) => sum + weight, 0);

function drawCall(random: Random): ClientAction {
  let left = random.next() * totalWeight;
  for (const [weight, draw] of weights) {
    left -= weight;
    if (left < 0) return draw(random);
  }
  return { kind: 'list', service: '', consistency: 'linearizable' };
}

function drawOperation(random: Random, { operations, nodes, spares }: Parameters): Operation {
  const kind = pick(random, operations);
  const lingersMs = random.next() < 0.5 ? random.integer(0, 3000) : undefined;
  const member = random.next() < 0.4 ? 'leader' : pick(random, [...nodes, ...spares]);
  const spare = random.next() < 0.8 ? pick(random, spares) : pick(random, nodes);
  const node = kind === 'join' ? spare : kind === 'transfer' && member === 'leader' ? '' : member;
  return { kind, node, lingersMs };
}

const anyId = (random: Random): string => pick(random, [...CONTENDED, ...LEASED, ...BATCHED]);
const drawService = (random: Random): string => pick(random, ['', ...SERVICES]);
const drawRetries = (random: Random): boolean => random.next() < 0.6;

function drawGeneration(random: Random): GenerationChoice {
  return pick(random, ['any', 'any', 'current', 'stale']);
}

function drawLevel(random: Random): Consistency {
  return pick(random, ['linearizable', 'linearizable', 'linearizable', 'bounded', 'stale']);
}

function drawBatch(random: Random): readonly string[] {
  const left = [...BATCHED];
  return Array.from({ length: random.integer(2, 5) }, () =>
    left.splice(random.integer(0, left.length), 1),
  ).flat();
}

function drawRegister(random: Random, ids: readonly string[], ttlMs: number): ClientAction {
  const service = pick(random, SERVICES);
  const generation = ids.length === 1 && random.next() < 0.2 ? drawGeneration(random) : 'any';
  return { kind: 'register', ids, service, ttlMs, generation, retries: drawRetries(random) };
}

const drawTarget = (random: Random): KeepTarget =>
  pick(random, ['all', 'all', 'any', 'leader', 'leader']);

function drawKeep(random: Random): ClientAction {
  const to = drawTarget(random);
  return { kind: 'keep', id: pick(random, LEASED), to, forMs: random.integer(500, 4000) };
}

function drawServe(random: Random): ClientAction {
  return {
    kind: 'serve',
    id: pick(random, SERVED),
    service: pick(random, SERVICES),
    ttlMs: pick(random, LEASES_MS),
    to: drawTarget(random),
    forMs: random.integer(500, 6000),
  };
}

function drawDeregister(random: Random): ClientAction {
  const generation = drawGeneration(random);
  return { kind: 'deregister', id: anyId(random), generation, retries: drawRetries(random) };
}

function drawStatus(random: Random): ClientAction {
  const maintains = random.next() < 0.4;
  const lifecycle = pick<Lifecycle>(random, ['serving', 'starting', 'draining']);
  return {
    kind: 'setStatus',
    id: anyId(random),
    generation: drawGeneration(random),
    lifecycle: maintains ? undefined : lifecycle,
    maintenance: maintains ? random.next() < 0.6 : undefined,
    retries: drawRetries(random),
  };
}
