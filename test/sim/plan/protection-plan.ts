// The plan of a seed with or without protection, and of the cluster that is restored from its backup.
import { seededRandom } from '../../../src/shared/lib/random.ts';
import { mayExpire } from '../../support/write-action.ts';
import { drawFault } from './fault-plan.ts';
import type { FaultKind } from './parameters.ts';
import { forLargerStates, isGuarded, type Plan, type Planned, withActions } from './plan.ts';
import { drawProtection, drawRestoredIncidents, WINDOW_MS } from './incident-plan.ts';

/** A share counts large instances several times, so that the workload reaches this one. */
const MIN_INSTANCES = 60;
const RESTORED_CHAOS_MS = 5000;
/** The restored node is the only voter at first, so its data must stay intact. */
const RESTORED_FAULTS: readonly FaultKind[] = ['crash', 'power', 'stop', 'pause', 'cut', 'reset'];

export function withProtection(plan: Plan): Plan {
  if (plan.parameters.protection === true) return plan;
  const { seed, actions } = plan;
  const parameters = forLargerStates(plan);
  const { limits, chaosMs, holdLevelUntilMs = 0, definitions } = parameters;
  const maxInstances = Math.max(limits.maxInstances, MIN_INSTANCES);
  const protectedPlan = withActions(
    {
      seed,
      parameters: {
        ...parameters,
        protection: true,
        limits: { ...limits, maxInstances, reserveShares: true },
      },
      actions: actions.map(withOneWindow),
    },
    drawProtection(seed, holdLevelUntilMs).filter(([atMs]) => atMs < chaosMs),
  );
  // The checker has no model of a suspended split, and the clients' tokens belong to one cluster.
  if (definitions === true || isGuarded(plan)) return protectedPlan;
  return { ...protectedPlan, restore: drawRestore(protectedPlan) };
}

/** The reference model predicts every result only without protection. */
export const withProtectionSetting = (plan: Plan): Plan =>
  plan.parameters.protection ? plan : withActions(plan, [[0, 'fleet', { kind: 'unprotect' }]]);

/** The protection checker needs one window for all instances of a service. */
function withOneWindow(planned: Planned): Planned {
  const { action } = planned;
  const isLease = 'ttlMs' in action && mayExpire(action.ttlMs);
  return isLease ? { ...planned, action: { ...action, ttlMs: WINDOW_MS } } : planned;
}

/** Follows docs/operations/recovery.md: one node is restored, and the others join it. */
function drawRestore({ seed, parameters: lost }: Plan): NonNullable<Plan['restore']> {
  const random = seededRandom(seed ^ 0x71374491);
  const spares = ['n2', 'n3'];
  const chaosMs = RESTORED_CHAOS_MS;
  const parameters = { ...lost, nodes: ['n1'], spares, faults: RESTORED_FAULTS, chaosMs };
  const drawn: (readonly [number, string, Planned['action']])[] = [
    [0, 'w0', { kind: 'watch', slowMs: 0, service: '' }],
    ...drawRestoredIncidents(random),
  ];
  for (const [position, node] of spares.entries()) {
    const operation = { kind: 'join', node, lingersMs: undefined } as const;
    drawn.push([400 + 1500 * position, 'oper', { kind: 'operate', operation }]);
  }
  const all = { ...parameters, nodes: ['n1', ...spares] };
  for (let atMs = 500; atMs < chaosMs - 300; atMs += 2000 * random.next())
    drawn.push([atMs, '', { kind: 'fault', fault: drawFault(random, all) }]);
  return {
    backupAtMs: Math.round(lost.chaosMs * (0.2 + 0.7 * random.next())),
    plan: withActions(
      { seed, parameters, actions: [] },
      drawn.filter(([atMs]) => atMs < chaosMs),
    ),
  };
}
