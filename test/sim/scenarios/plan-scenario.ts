// Helper for defining whole-system scenarios: a fault-free three-node cluster and a timed script of
// actions.
import type { Violation } from '../../support/checkers/history.ts';
import type { NetworkParameters } from '../network/network.ts';
import { drawParameters, type Parameters } from '../plan/parameters.ts';
import type { Planned } from '../plan/plan.ts';
import { type RunReport, runPlan } from '../run-plan.ts';
import type { Scenario } from './scenario.ts';

export interface Script {
  readonly forMs: number;
  readonly parameters?: Partial<Parameters>;
  readonly steps: readonly (readonly [atMs: number, action: Planned['action']])[];
  /** Final assertions, in addition to the standard guarantees. */
  readonly demand?: (report: RunReport) => readonly Violation[];
}

export const reliableNetwork: NetworkParameters = {
  minDelayMs: 0.5,
  meanExtraMs: 0.2,
  retransmitted: 0,
  retransmitMs: 30,
  lost: 0,
  duplicated: 0,
  pingTimeoutMs: 800,
};

/** Parameters without message loss, delays or small limits. */
export function faultFree(chaosMs: number): Parameters {
  const drawn = drawParameters(1, chaosMs);
  return {
    ...drawn,
    nodes: ['n1', 'n2', 'n3'],
    spares: [],
    faults: [],
    operations: [],
    network: reliableNetwork,
    writeMs: 1,
    stateWriteMs: 10,
    maxDrift: 0,
    limits: { ...drawn.limits, maxInstances: 1000, maxPendingWrites: 1000, ringChanges: 10_000 },
    raftLimits: {},
    retention: {},
  };
}

export function planScenario(name: string, seenIn: string, script: Script): Scenario {
  const { forMs, parameters = {}, steps, demand } = script;
  return {
    name,
    seenIn,
    run: async () => {
      const watch: Planned['action'] = { kind: 'watch', slowMs: 0, service: '' };
      const all = [[0, watch] as const, ...steps];
      const actions = all.map(([atMs, action], number) => {
        return { atMs, number, client: action.kind === 'fault' ? '' : `c${number}`, action };
      });
      const report = await runPlan({
        seed: 1,
        parameters: { ...faultFree(forMs), ...parameters },
        actions: actions.toSorted((a, b) => a.atMs - b.atMs),
      });
      return [...report.violations, ...(demand?.(report) ?? [])];
    },
  };
}
