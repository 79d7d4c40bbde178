// Mutants of membership changes, learners and leadership transfer.
import { inArea, patch, type Mutant, scenario, simulation, tests } from '../mutant.ts';

const membership = inArea('membership');
const learners = inArea('learners');
const bootstrapOrJoin = inArea('bootstrap or join');
const autopilot = inArea('autopilot');
const transfer = inArea('transfer');

export const memberMutants: readonly Mutant[] = [
  membership(
    'a new leader changes the membership before it has committed in its term',
    scenario('a new leader changes no membership before it has committed in its term'),
    'core/raft/conf-change.ts',
    "if (!leader.committedInTerm) return 'termNotCommitted';",
    '',
  ),
  membership(
    'a second change is appended while the first is not committed',
    scenario('a second change waits until the first one is committed'),
    'core/raft/conf-change.ts',
    "if (state.latestConfiguration.configuration.index > state.commitIndex) return 'changePending';",
    '',
  ),
  membership(
    'a configuration survives the truncation of its entry',
    scenario('truncating a configuration entry rolls it back'),
    'core/raft/membership.ts',
    'setHistory(state, truncateHistory(state.history, after));',
    '{}',
  ),
  membership(
    'a configuration acts on followers only after a restart',
    simulation,
    'core/raft/membership.ts',
    'if (configuration === undefined) return;',
    "if (configuration === undefined || state.role.kind === 'follower') return;",
  ),
  membership(
    'a leader that removes itself still counts for the quorum',
    scenario('a leader that removes itself is not in the quorum, and steps down'),
    'core/raft/membership.ts',
    'if (isVoter(state, state.id)) values[filled++] = own;',
    'values[isVoter(state, state.id) ? filled++ : filled - 1] = own;',
  ),
  membership(
    'pre-vote and leader stickiness are disabled',
    scenario('a removed node does not disrupt the leader'),
    'core/raft/election.ts',
    "return startPreVote(state, timer.failoverTicks > 0 ? 'the leader is gone' : 'election timeout');",
    "return startElection(state, { kind: 'preCandidate', ballot: new Map(), timer });",
    patch(
      'core/raft/receive.ts',
      'return !request.transfer && hasLeaderContact(state);',
      'return false;',
    ),
  ),
  bootstrapOrJoin(
    'a majority of empty nodes bootstraps without the member that it cannot reach',
    scenario('empty nodes never form a second cluster beside a member'),
    'core/node/members/formation.ts',
    'emptyCount() === others.length ?',
    'emptyCount() === hellos.size && hellos.size >= Math.max(1, others.length - 1) ?',
    patch(
      'core/node/members/formation.ts',
      'const agreed = others.every(',
      // Only after a wait, so that a first boot with all nodes up is unaffected.
      'const agreed = (hellos.size === others.length || ++waits > 3) && [...hellos.keys()].every(',
    ),
    patch(
      'core/node/members/formation.ts',
      'const members = ()',
      'let waits = 0;\n  const members = ()',
    ),
  ),
  bootstrapOrJoin(
    'an initial member joins instead of copying the bootstrap record',
    tests('unit/core/node/members/bootstrap-or-join.thorough.test.ts'),
    'core/node/lifecycle/bootstrap-or-join.ts',
    'nodeId === self.nodeId && learner',
    'nodeId === self.nodeId',
  ),
  bootstrapOrJoin(
    'a node that leaves the bootstrap keeps its outdated handshakes',
    tests('unit/core/node/members/bootstrap-or-join.thorough.test.ts'),
    'core/node/lifecycle/supervisor.ts',
    'streams.closeAll();',
    'void streams;',
  ),
  autopilot(
    'a voter is removed as soon as it is unreachable',
    scenario('autopilot replaces a dead voter under partitions and flapping nodes'),
    'core/node/members/autopilot.ts',
    'forMs >= this.#options.deadMs',
    'forMs >= 0',
  ),
  autopilot(
    'a learner is promoted before the dead voter is removed',
    scenario('autopilot replaces a dead voter under partitions and flapping nodes'),
    'core/node/members/autopilot-plan.ts',
    'if (ready !== undefined && isEven && (surplus < 0 || allRespond))',
    'if (ready !== undefined)',
  ),
  autopilot(
    'a dead voter is removed without a replacement',
    scenario('autopilot replaces a dead voter under partitions and flapping nodes'),
    'core/node/members/autopilot-plan.ts',
    'dead !== undefined && isEven && !isFilling',
    'dead !== undefined && !isFilling',
  ),
  autopilot(
    'a voter that is down keeps its seat until it is dead',
    scenario('a rolling replacement keeps the quorum and the number of voters'),
    'core/node/members/autopilot-plan.ts',
    "voters.filter(is('down', 'dead'))",
    "voters.filter(is('dead'))",
  ),
  autopilot(
    'a number of voters counts as intended at once',
    scenario('a rolling replacement keeps the quorum and the number of voters'),
    'core/node/members/autopilot.ts',
    'hasSettled ? undefined : record.intendedVoters',
    'hasSettled ? undefined : undefined',
  ),
  autopilot(
    'a voter is demoted as soon as it is unreachable',
    scenario('a rolling replacement keeps the quorum and the number of voters'),
    'core/node/members/autopilot.ts',
    'forMs >= DOWN_MS',
    'forMs >= 0',
  ),
  autopilot(
    'a pause of the leader counts towards the timeout',
    tests('unit/core/node/members/autopilot.thorough.test.ts'),
    'core/node/members/autopilot.ts',
    'Math.min(MAX_GAP_MS, nowMs - this.#observedAtMs)',
    'nowMs - this.#observedAtMs',
  ),
  learners(
    'a learner counts for the commit quorum',
    simulation,
    'core/raft/membership.ts',
    'new Float64Array(voters.length)',
    'new Float64Array(leader.progress.length + 1)',
    patch(
      'core/raft/membership.ts',
      'if (progress.voter) values[filled++] = valueOf(progress);',
      'values[filled++] = valueOf(progress);',
    ),
    patch(
      'core/raft/membership.ts',
      "assert(filled === voters.length, 'there is one value for each voter');",
      '',
    ),
    patch(
      'core/raft/quorum.ts',
      'values[values.length - quorumSize(values.length)]',
      'values[values.length - Math.min(2, values.length)]',
    ),
    patch(
      'core/raft/replication.ts',
      "assert(isReachedByMajority(values, reached), 'a quorum stores the commit index');",
      '',
    ),
  ),
  learners(
    'a learner campaigns',
    scenario('a learner never campaigns'),
    'core/raft/election.ts',
    "return mayCampaign ? undefined : 'this node is not a voter';",
    'return undefined;',
  ),
  learners(
    'a learner with an empty log is made a voter',
    scenario('a learner becomes a voter once it holds the log, not before'),
    'core/raft/conf-change.ts',
    "return 'notCaughtUp';",
    'void added;',
  ),
  transfer(
    'a failed transfer blocks writes forever',
    scenario('a failed transfer blocks no writes afterwards, nor in a later term'),
    'core/raft/transfer.ts',
    '  leader.transfer = undefined;\n',
    '',
  ),
  transfer(
    'the transferee campaigns before it has caught up',
    scenario('the transferee gets TimeoutNow only after it has caught up'),
    'core/raft/transfer.ts',
    'if (progress?.matchIndex !== state.log.lastIndex) return;',
    'if (progress === undefined) return;',
  ),
];
