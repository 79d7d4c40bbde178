// Mutants of snapshots and log compaction.
import { chaos, inArea, patch, type Mutant, scenario, simulation, tests } from '../mutant.ts';

const snapshots = inArea('snapshots');
const compaction = inArea('compaction');

export const snapshotMutants: readonly Mutant[] = [
  snapshots(
    'a log that conflicts with a snapshot keeps its suffix',
    scenario('a log that conflicts with a snapshot is dropped whole'),
    'core/raft/compaction.ts',
    'const matches = termAt(log, index) === term;',
    'const matches = termAt(log, index) !== undefined;',
  ),
  snapshots(
    'a configuration that was never committed survives a snapshot',
    scenario('a configuration that was never committed does not outlive a snapshot'),
    'core/raft/membership.ts',
    'if (logKeptAfter !== undefined && index > logKeptAfter)',
    'if (index > configuration.index)',
  ),
  snapshots(
    'a snapshot is acknowledged before the log reset is durable',
    scenario('a snapshot is acknowledged only after the log reset is durable'),
    'core/raft/snapshot.ts',
    'import { sendAfterPersist, sendNow }',
    'import { sendNow }',
    patch(
      'core/raft/snapshot.ts',
      'sendAfterPersist(state.outbox, leader, {',
      'sendNow(state.outbox, leader, {',
    ),
  ),
  snapshots(
    'watchers are not reset after a snapshot is installed',
    simulation,
    'core/node/watches/watch-publisher.ts',
    'for (const watcher of this.#watchers.keys()) watcher.restart();',
    '',
  ),
  snapshots(
    'the state in memory stays when a snapshot is installed',
    [simulation, chaos(['leaveBehind'])],
    'core/node/snapshots/snapshot-install.ts',
    'registry.replace(loaded);',
    '',
  ),
  snapshots(
    'a snapshot is awaited from a dead node despite a new leader',
    tests('unit/core/node/snapshots/lost-source.thorough.test.ts'),
    'core/node/snapshots/snapshot-pull.ts',
    'pull.isSourceDown || now',
    'now',
  ),
  snapshots(
    'a node campaigns although its state is missing',
    scenario('a node that lost its state asks for it, and does not lead before it has it'),
    'core/raft/election.ts',
    "if (isStateMissing(state)) return 'this node needs a snapshot';",
    '',
  ),
  compaction(
    'a follower that needs compacted entries gets no snapshot',
    scenario('a slow follower whose entries were compacted gets a snapshot'),
    'core/raft/compaction.ts',
    "if (progress.flow.kind === 'snapshot' || progress.nextIndex > compactedIndex) return;",
    'if (compactedIndex >= 0) return;',
  ),
  compaction(
    'the log is compacted before the state is durable',
    simulation,
    'core/node/snapshots/log-retention.ts',
    'Math.min(this.#targetIndex(), durable, this.#retainedIndex())',
    'Math.min(this.#targetIndex(), this.#retainedIndex())',
  ),
  compaction(
    'compaction ignores the byte limit',
    scenario('a log below the entry limit is repeatedly compacted by size'),
    'core/node/snapshots/log-retention.ts',
    'const tooLarge = logStore.bytes > limits.logBytes;',
    'const tooLarge = logStore.bytes < 0;',
  ),
  compaction(
    'a snapshot below the compaction point is treated as sufficient',
    scenario('a snapshot that is out of date when it arrives is followed by another'),
    'core/raft/snapshot.ts',
    'if (progress.matchIndex < state.log.compactedIndex) becomeSnapshot(state, progress);\n  else becomeProbing',
    'becomeProbing',
  ),
];
