// Mutants of ReadIndex, peer and client sessions, and node identity.
import {
  chaos,
  inArea,
  patch,
  type Mutant,
  scenario,
  schedules,
  simulation,
  tests,
} from '../mutant.ts';

const reads = inArea('ReadIndex');
const sessions = inArea('sessions');
const bootstrapIdentity = inArea('bootstrap identity');

export const readMutants: readonly Mutant[] = [
  reads(
    'a read is confirmed without a quorum',
    [simulation, schedules, chaos(['wakeCutOff'])],
    'core/raft/read-index.ts',
    'const confirmed = majorityValue(values);',
    'const confirmed = Math.max(majorityValue(values), reads.lastRound);',
  ),
  reads(
    'a new leader serves reads before it has committed in its term',
    [simulation, schedules],
    'core/raft/read-index.ts',
    'return role.committedInTerm && role.reads.queued.length > 0;',
    'return role.reads.queued.length > 0;',
  ),
  reads(
    'a leader confirms a follower read without a quorum',
    tests('unit/core/raft/read-index.test.ts'),
    'core/raft/read-index.ts',
    'return agreeing.length >= quorumSize(voters.length);',
    'return agreeing.length > 0;',
  ),
  reads(
    'a new leader confirms follower reads before it has committed in its term',
    [simulation, schedules],
    'core/raft/read-index.ts',
    'role.committedInTerm && formsQuorum',
    'formsQuorum',
  ),
  reads(
    'a read does not wait until its index is applied',
    simulation,
    'core/node/runtime/rounds.ts',
    'if (index <= this.#appliedIndex) this',
    'if (index >= 0) this',
  ),
  reads(
    'a read joins a round that began before it',
    simulation,
    'core/node/runtime/rounds.ts',
    'this.#nextRound.push(done);\n',
    'const under = [...this.#inFlight.values()].at(-1);\n    if (under !== undefined) {\n      (under.waiting as Done[]).push(done);\n      return;\n    }\n    this.#nextRound.push(done);\n',
  ),
  reads(
    'a round reuses the number of a pending one',
    scenario('a response to an earlier round confirms no later read'),
    'core/raft/read-index.ts',
    'reads.lastRound += 1;',
    'if (reads.rounds.length === 0) reads.lastRound += 1;',
  ),
  reads(
    'a bounded read exceeds its staleness bound',
    simulation,
    'core/node/requests/reads.ts',
    "'bounded' && ageMs <= maxStalenessMs",
    "'bounded' && ageMs >= 0",
  ),
  reads(
    'a restarted node reuses its read contexts',
    [
      scenario('a response from before a restart confirms no read'),
      tests('unit/core/raft/read-index.test.ts'),
    ],
    'core/raft/state.ts',
    'random.integer(0, 2 ** 31) * 2 ** 20',
    '0',
  ),
  reads(
    'a response slower than the election timeout is dropped',
    scenario('a delayed response confirms its own read and no later one'),
    'core/raft/read-index.ts',
    'state.config.readTimeoutTicks',
    'state.config.electionTicks',
  ),
  reads(
    'a response also confirms later reads',
    scenario('a delayed response confirms its own read and no later one'),
    'core/raft/read-index.ts',
    'if (earlier > context) break;',
    '',
  ),
  reads(
    'a response from before a restart confirms a read',
    schedules,
    'core/raft/follower.ts',
    'const session = NO_SESSION;',
    'const { session } = request;',
    patch(
      'core/raft/follower.ts',
      "kind: 'heartbeatResponse', term: current, session, round: 0 }",
      "kind: 'heartbeatResponse', term: current, session, round: 'round' in request ? request.round : 0 }",
    ),
  ),
  sessions(
    'a response from an earlier session counts',
    [scenario('a response from an earlier membership is ignored'), schedules],
    'core/raft/receive.ts',
    'if (progress?.session !== reply.session) {',
    'if (progress === undefined) {',
  ),
  sessions(
    'a client is shown an older revision than it has seen',
    [simulation, chaos(['isolateLeader'])],
    'core/node/requests/reads.ts',
    'if (this.#node.registry.revision < read.options.minRevision) {',
    'if (this.#node.registry.revision < 0) {',
  ),
  bootstrapIdentity(
    'a node that lost its disk is admitted as its old incarnation',
    [simulation, chaos(['wipe'])],
    'core/node/peers/admission.ts',
    'return member.nodeId === hello.nodeId && member.incarnation === hello.incarnation;',
    'return member.nodeId === hello.nodeId;',
    patch(
      'core/node/runtime/membership.ts',
      'members.find((one) => one.nodeId === nodeId && one.incarnation === incarnation)',
      'members.find((one) => one.nodeId === nodeId)',
    ),
    patch(
      'core/node/runtime/membership.ts',
      'return members.some((one) => one.nodeId === nodeId && one.incarnation === incarnation);',
      'return members.some((one) => one.nodeId === nodeId);',
    ),
    patch(
      'core/node/runtime/membership.ts',
      'members.some((one) => one.nodeId === nodeId && one.incarnation === incarnation) &&',
      'members.some((one) => one.nodeId === nodeId) &&',
    ),
    patch(
      'core/ports/cluster-record.ts',
      'id === self.nodeId && incarnation !== self.incarnation',
      "id === self.nodeId && self.incarnation === ''",
    ),
    patch(
      'core/node/members/formation.ts',
      'isValid && local?.incarnation === self.incarnation',
      'isValid && local',
    ),
  ),
  bootstrapIdentity(
    'a node bootstraps with the first peer that it reaches',
    simulation,
    'core/node/members/formation.ts',
    'emptyCount() === others.length ?',
    'emptyCount() > 0 ?',
    patch(
      'core/node/members/formation.ts',
      'others.every((peer) => received.get(peer)?.proposedUuid === draft.clusterUuid)',
      "draft.clusterUuid !== ''",
    ),
  ),
];
