// The liveness check after a schedule. Once all faults are healed, the cluster must elect a leader,
// converge on one log, commit a proposal, serve reads on every node and complete every read not
// lost in a crash.
import { check } from './check.ts';
import type { Member } from './member.ts';
import { serveFetch, runAll, propose, read, restart } from './perform.ts';
import type { Simulation } from './simulation.ts';

/** Twenty election timeouts, enough for several split votes. */
const RECOVERY_TICKS = 120;

/** Heals and drives the cluster until it has recovered. Returns how many ticks that took. */
export function recover(sim: Simulation): number {
  heal(sim);
  let ticks = driveUntil(sim, 'agrees under one leader', 0, () => hasConverged(sim));
  const leader = sim.members.find((member) => member.view().role === 'leader');
  let proposal = leader ? propose(sim, leader, 1, 10) : 0;
  const reads = new Map(sim.members.map((member) => [member, read(sim, member)]));
  ticks = driveUntil(sim, 'commits a proposal and confirms a read on each node', ticks, () => {
    proposal = proposeAgain(sim, proposal);
    readAgain(sim, reads);
    const served = isCommitted(sim, proposal) && areConfirmed(sim, reads);
    return served && hasConverged(sim) && pendingToken(sim) === undefined;
  });
  checkSettled(sim);
  return ticks;
}

function heal(sim: Simulation): void {
  sim.trace?.('healing all faults');
  const { network } = sim;
  network.heal();
  // Finally deliver the delayed packets.
  network.packets.push(...sim.late.packets.splice(0));
  for (const member of sim.members) {
    member.diskMode = 'prompt';
    member.slowApply = false;
    member.batching = 0;
    if (member.raft) member.settle();
    else restart(sim, member);
  }
}

function driveUntil(
  sim: Simulation,
  goal: string,
  startTicks: number,
  isReached: () => boolean,
): number {
  let ticks = startTicks;
  while (!isReached()) {
    check(ticks < RECOVERY_TICKS, 'liveness', () => {
      const views = sim.members.map((member) => `${member.id} ${JSON.stringify(member.view())}`);
      return `after ${ticks} ticks without a fault no cluster that ${goal}, token ${pendingToken(sim)} open: ${views.join('; ')}`;
    });
    runAll(sim, 1);
    for (const member of sim.members) {
      while (member.fetches.length > 0) serveFetch(member);
    }
    ticks += 1;
  }
  return ticks;
}

function hasConverged(sim: Simulation): boolean {
  const views = sim.members.map((member) => member.view());
  const leader = views.find(({ role }) => role === 'leader');
  return (
    leader !== undefined &&
    leader.committedInTerm &&
    views.every(
      (view) =>
        view.leader === leader.leader &&
        view.term === leader.term &&
        view.lastIndex === leader.lastIndex &&
        view.appliedIndex === leader.lastIndex,
    )
  );
}

/** Retries as a client would, because old messages can still cause a leader change. */
function proposeAgain(sim: Simulation, proposal: number): number {
  const result = sim.ledger.proposals.get(proposal)?.result;
  const leader = sim.members.find((member) => member.view().role === 'leader');
  const settled = hasConverged(sim) && !isCommitted(sim, proposal);
  if (!leader || (result === 'appended' && !settled)) return proposal;
  return isCommitted(sim, proposal) ? proposal : propose(sim, leader, 1, 10);
}

function isCommitted(sim: Simulation, proposal: number): boolean {
  return sim.ledger.proposals.get(proposal)?.committed ?? false;
}

function readAgain(sim: Simulation, reads: Map<Member, number>): void {
  for (const [member, token] of reads) {
    if (sim.ledger.reads.get(token)?.result === 'rejected') reads.set(member, read(sim, member));
  }
}

function areConfirmed(sim: Simulation, reads: ReadonlyMap<Member, number>): boolean {
  return [...reads.values()].every((token) => sim.ledger.reads.get(token)?.result === 'confirmed');
}

/** Finds a token that a node has not answered although it has not restarted since. */
function pendingToken({ members, ledger }: Simulation): number | undefined {
  for (const records of [ledger.proposals, ledger.reads]) {
    for (const [token, { member, starts, result }] of records) {
      if (result === 'none' && members[member]?.starts === starts) return token;
    }
  }
  return undefined;
}

function checkSettled({ members, ledger }: Simulation): void {
  const { committed } = ledger;
  for (const { id, witness } of members) {
    const { log } = witness;
    const matches = log.length === committed.length && log.at(-1)?.term === committed.at(-1);
    check(matches, 'state machine safety', () => `${id} settled on another log`);
  }
}
