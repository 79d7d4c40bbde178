// The final phase of a scenario: all faults are healed and the cores must converge.
import { raftDefaults } from '../../../src/core/raft/index.ts';
import type { Cores } from './cores.ts';

/** Number of election timeouts allowed for convergence. */
const ROUNDS = 20;
const FINAL_ENTRY = 'the end';

/** Requires a leader, agreement between all nodes, and one newly committed entry. */
export function converge(cores: Cores, ids: readonly string[] = cores.ids): void {
  cores.network.heal();
  for (const id of ids) {
    cores.node(id).diskMode = 'prompt';
    cores.node(id).persist();
  }
  for (let round = 0; round < ROUNDS; round++) {
    cores.run(raftDefaults.electionTicks, ids);
    for (const id of ids) {
      const { pullFrom } = cores.node(id);
      if (pullFrom !== undefined) cores.node(id).receiveSnapshot(cores.node(pullFrom).state);
    }
    const leader = ids.find((id) => cores.view(id).role === 'leader');
    if (leader !== undefined && round === ROUNDS / 2) cores.proposeAt(leader, FINAL_ENTRY);
  }
  const views = ids.map((id) => cores.view(id));
  const [first] = views;
  const agreed =
    first?.leader !== undefined &&
    views.every(
      (view) =>
        view.leader === first.leader &&
        view.appliedIndex === first.appliedIndex &&
        view.lastIndex === first.lastIndex &&
        view.configurationIndex === first.configurationIndex,
    );
  cores.demand(agreed, 'G6', `the nodes do not converge: ${JSON.stringify(views)}`);
  cores.demand(cores.hasCommitted(FINAL_ENTRY), 'G15', 'nothing can be written any more');
}
