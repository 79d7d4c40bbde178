// A cluster of real cores whose network, disks, clocks and state machines advance only on request.
// All checks run after every step.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import type { Envelope, Input, LogEntry, Ready } from '../../../../../src/core/raft/index.ts';
import { logStart } from '../../../../support/raft/entries.ts';
import { Network, type Packet } from '../../../../support/raft/network.ts';
import type { Schedule } from './action.ts';
import { createLedger, type Ledger, noteEntry } from './ledger.ts';
import { applyBatch, tokenOf } from './log.ts';
import { Member, peerWitness } from './member.ts';
import { checkApply, checkSend, checkReady, checkWrite } from './ready-checks.ts';
import { checkStep } from './step-checks.ts';
import { count, type BranchCounts } from './branch-counts.ts';
import { countCommit, countReady, countStep } from './count-branches.ts';

const MAX_PACKETS = 300;

export interface Simulation {
  readonly schedule: Schedule;
  readonly members: readonly Member[];
  readonly ledger: Ledger;
  readonly network: Network;
  /** Packets that are held back until an action selects them. */
  readonly late: Network;
  readonly hits: BranchCounts;
  /** Logs every action and step when a failing schedule is replayed. */
  readonly trace: ((line: string) => void) | undefined;
}

export function createSimulation(
  schedule: Schedule,
  hits: BranchCounts,
  trace?: (line: string) => void,
): Simulation {
  const ledger = createLedger();
  const network = new Network(MAX_PACKETS);
  const voters = Array.from({ length: schedule.members }, (_, at) => nodeId(`n${at + 1}`));
  const compacted = logStart({ voters, learners: [] });
  // As on a first boot, the bootstrap entry is identical on every disk and implicitly committed.
  const { payload } = compacted.configuration;
  const first: LogEntry = { index: logIndex(1), term: term(1), kind: 'bootstrap', payload };
  const log = schedule.bootstrapped ? [first] : [];
  for (const entry of log) noteEntry(ledger, 0, entry);
  const content = { compacted, log, commitIndex: log.length };
  const members = voters.map((_, at) => new Member(at, network, content));
  const sim = { schedule, members, ledger, network, late: new Network(MAX_PACKETS), hits, trace };
  for (const member of members) {
    observe(sim, member);
    member.boot(schedule);
    member.settle();
  }
  return sim;
}

function observe(sim: Simulation, member: Member): void {
  member.observer = {
    step: (input, run) => onStep(sim, member, input, run),
    poll(ready) {
      if (ready) onReady(sim, member, ready);
      member.witness.stepsSinceReady = 0;
    },
    write: (batch) => checkWrite(member, batch),
    report(batch) {
      const { votedFor, term: voteTerm } = batch.hardState;
      applyBatch(member.witness.reported, batch);
      if (votedFor === member.id) member.witness.reportedOwnVoteTerm = voteTerm;
    },
    send: (envelope, afterPersist) => onSend(sim, member, envelope, afterPersist),
    apply: (entry) => onApply(sim, member, entry),
  };
}

/** Steps a running core with one input and does the host's immediate work. */
export function step(member: Member, input: Input): void {
  if (!member.raft) return;
  member.input(input);
  if (member.batching > 0) member.batching -= 1;
  if (member.batching === 0) member.settle();
}

/** Delivers a packet even across a partition, or drops it if the node is down. */
export function deliver({ members }: Simulation, { from, to, message }: Packet): void {
  const member = members.find(({ id }) => id === to);
  step(defined(member, 'packets go to members'), { kind: 'message', from, message });
}

function onStep(sim: Simulation, member: Member, input: Input, run: () => void): void {
  const { ledger, members, hits, trace } = sim;
  const { witness } = member;
  ledger.now += 1;
  const before = member.view();
  trace?.(`    ${member.id} <- ${describe(input)}`);
  run();
  const after = member.view();
  const done = { member, input, before, after };
  countStep(hits, done);
  if (input.kind === 'message' && input.message.kind === 'heartbeat') {
    if (input.message.term === after.term) member.lastContact.set(after.term, ledger.now);
  }
  checkStep(ledger, members, done);
  countCommit(hits, members.length, done);
  witness.stepsSinceReady += 1;
  witness.cause = witness.stepsSinceReady === 1 ? done : undefined;
}

function onReady(sim: Simulation, member: Member, ready: Ready): void {
  sim.trace?.(`    ${member.id} -> ${describe(ready)}`);
  countReady(sim.hits, member, ready);
  noteVoteGiven(member, ready);
  checkReady(sim.ledger, sim.members, member, ready);
  member.witness.cause = undefined;
  countResults(sim, member, ready);
}

/**
 * The first grant of a vote resets the election timer, which the observer sees only in sent
 * messages.
 */
function noteVoteGiven({ votes, witness }: Member, ready: Ready): void {
  if (!witness.cause) return;
  for (const { message } of ready.sendAfterPersist) {
    if (message.kind !== 'requestVoteResponse' || !message.voteGranted) continue;
    if (!votes.has(message.term) && witness.votedIn !== message.term) witness.timerTicks = 0;
    witness.votedIn = message.term;
  }
}

function countResults({ hits, ledger }: Simulation, member: Member, ready: Ready): void {
  for (const { token, reason } of ready.rejected) {
    const isRead = ledger.reads.has(token);
    if (reason === 'overloaded') {
      count(
        hits,
        isRead
          ? 'Limits: a read is refused as overloaded'
          : 'Limits: a proposal is refused as overloaded',
      );
    } else if (isRead) {
      count(hits, 'ReadIndex: abandoned');
    }
  }
  for (const _ of ready.reads) {
    const role = member.view().role === 'leader' ? 'leader' : 'follower';
    count(hits, `ReadIndex: confirmed on a ${role}`);
  }
}

function onSend(sim: Simulation, member: Member, envelope: Envelope, afterPersist: boolean): void {
  if (afterPersist) count(sim.hits, 'State: stable storage is updated before responding');
  checkSend(member, envelope);
  const { to, message } = envelope;
  if (message.kind === 'readIndexRequest') member.lastContact.set(message.term, sim.ledger.now);
  if (message.kind === 'appendEntries' || message.kind === 'heartbeat') {
    const peer = peerWitness(member.witness, to);
    if (message.session > peer.endedSession) peer.session = message.session;
  }
}

function onApply({ ledger, hits }: Simulation, member: Member, entry: LogEntry): void {
  checkApply(ledger, member, entry.index);
  count(hits, 'All servers: commitIndex > lastApplied, so log[lastApplied] is applied');
  const proposal = ledger.proposals.get(tokenOf(entry));
  if (proposal?.member === member.at && proposal.starts === member.starts) {
    count(hits, 'Leaders: the answer follows when the entry is applied');
  }
}

/** JSON without empty lists, and with the length of each payload instead of its bytes. */
function describe(value: Input | Ready): string {
  return JSON.stringify(value, (_key, field: unknown) => {
    if (field instanceof Uint8Array) return field.length;
    return Array.isArray(field) && field.length === 0 ? undefined : field;
  });
}
