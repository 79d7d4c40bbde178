// Executes the actions of a schedule.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import type { Network, Packet } from '../../../../support/raft/network.ts';
import { type Action, LEADER } from './action.ts';
import { count } from './branch-counts.ts';
import { payloadOf } from './log.ts';
import type { Member } from './member.ts';
import { deliver, type Simulation, step } from './simulation.ts';

export function perform(sim: Simulation, action: Action): void {
  const { network, late } = sim;
  sim.trace?.(JSON.stringify(action));
  if ('member' in action) return performAt(sim, pick(sim, action.member), action);
  switch (action.kind) {
    case 'calm':
      return runAll(sim, action.ticks);
    case 'deliver':
      return deliverAll(sim, takeAt(network, action.packet));
    case 'deliverLate':
      return deliverAll(sim, takeAt(late, action.packet));
    case 'delay':
      for (const packet of takeAt(network, action.packet)) late.send(packet);
      return undefined;
    case 'flush': {
      const packets = takeDeliverable(network);
      return deliverAll(sim, action.backwards ? packets.toReversed() : packets);
    }
    case 'duplicate': {
      const packet = network.packets[action.packet % Math.max(1, network.packets.length)];
      if (packet) (action.late ? late : network).send(packet);
      return undefined;
    }
    case 'lose':
      takeAt(network, action.packet);
      return undefined;
    case 'cut':
      return partition(sim, action.sides, action.oneWay);
    case 'heal':
      return network.heal();
    case 'proposeToLeaders':
      for (const member of sim.members) {
        if (member.raft?.view().role === 'leader') {
          propose(sim, member, action.count, action.size);
        }
      }
      return undefined;
  }
}

/** Removes one packet, even from a cut link: a packet may outlive a partition. */
function takeAt({ packets }: Network, position: number): readonly Packet[] {
  return packets.splice(position % Math.max(1, packets.length), 1);
}

/** Removes the packets on intact links, optionally only those to one member. The rest wait. */
function takeDeliverable(network: Network, to?: Member): readonly Packet[] {
  return network.take((packet) => (!to || packet.to === to.id) && !network.isBlocked(packet));
}

function deliverAll(sim: Simulation, packets: readonly Packet[]): void {
  for (const packet of packets) deliver(sim, packet);
}

/** Bit i of `sides` is the side of member i. `oneWay` blocks only packets from side 0 to side 1. */
function partition({ network, members }: Simulation, sides: number, oneWay = false): void {
  const side = (bit: number): readonly string[] =>
    members.filter(({ at }) => ((sides >> at) & 1) === bit).map(({ id }) => id);
  network.heal();
  network.cut(side(0), side(1));
  if (!oneWay) network.cut(side(1), side(0));
}

type MemberAction = Extract<Action, { readonly member: number }>;

function performAt(sim: Simulation, member: Member, action: MemberAction): void {
  switch (action.kind) {
    case 'tick':
      for (let done = 0; done < action.ticks; done++) step(member, { kind: 'tick' });
      return undefined;
    case 'pause':
      return pause(sim, member, action.ticks);
    case 'isolate':
      return partition(sim, (1 << member.at) | (1 << pick(sim, action.partner).at));
    case 'deliverTo':
      return deliverAll(sim, takeDeliverable(sim.network, member));
    case 'loseTo':
      takeDeliverable(sim.network, member);
      return undefined;
    case 'crash':
      return crash(sim, member, action.late);
    case 'restart':
      return restart(sim, member);
    case 'pace':
      member.diskMode = action.disk;
      member.slowApply = action.slowApply;
      return settleUnlessBatching(member);
    case 'write':
      return member.completeWrites(action.count);
    case 'release':
      return member.releaseMessages(action.count);
    case 'report':
      member.reportWrites(action.count);
      return settleUnlessBatching(member);
    case 'apply':
      for (let done = 0; done < action.count; done++) member.applyNext();
      return settleUnlessBatching(member);
    case 'flushState':
      return flushState(member);
    case 'answerFetch':
      return serveFetch(member);
    case 'unreachable':
      return step(member, { kind: 'peerUnreachable', peer: pick(sim, action.peer).id });
    case 'disconnected':
      return step(member, { kind: 'peerDisconnected', peer: pick(sim, action.peer).id });
    case 'clockGap':
      return step(member, { kind: 'clockGap', ticks: action.ticks });
    case 'propose':
      propose(sim, member, action.count, action.size);
      return undefined;
    case 'read':
      read(sim, member);
      return undefined;
    case 'gather':
      member.batching = action.inputs;
      return undefined;
  }
}

function pick(sim: Simulation, number: number): Member {
  if (number >= LEADER) {
    const wanted = number === LEADER ? 'leader' : 'candidate';
    const found = sim.members.filter((member) => member.raft?.view().role === wanted);
    const latest = found.toSorted((a, b) => b.view().term - a.view().term)[0];
    if (latest) return latest;
  }
  return defined(sim.members[number % sim.members.length], 'there are members');
}

function settleUnlessBatching(member: Member): void {
  if (member.batching === 0) member.settle();
}

/** Pauses one process while the others run. Packets to it are queued. */
function pause(sim: Simulation, stopped: Member, ticks: number): void {
  const { cutLinks } = sim.network;
  partition(sim, 1 << stopped.at);
  for (let done = 0; done < ticks; done++) {
    for (const member of sim.members) {
      if (member !== stopped) step(member, { kind: 'tick' });
    }
    settleNetwork(sim);
  }
  sim.network.cutLinks = cutLinks;
}

/** On each tick, advances all members and delivers packets until none is deliverable. */
export function runAll(sim: Simulation, ticks: number): void {
  for (let done = 0; done < ticks; done++) {
    for (const member of sim.members) step(member, { kind: 'tick' });
    settleNetwork(sim);
  }
}

const MAX_WAVES = 12;

function settleNetwork(sim: Simulation): void {
  for (let wave = 0; wave < MAX_WAVES; wave++) {
    const packets = takeDeliverable(sim.network);
    if (packets.length === 0) return;
    deliverAll(sim, packets);
  }
}

/** With `holdBack`, the packets in flight to the member are delayed until after its restart. */
function crash({ network, late, hits }: Simulation, member: Member, holdBack: boolean): void {
  if (holdBack) for (const packet of network.take(({ to }) => to === member.id)) late.send(packet);
  if (member.pending.some(({ batch }) => batch)) {
    count(hits, 'Crash: a batch that was not durable is lost');
  }
  if (member.unreported.length > 0) count(hits, 'Crash: a durable batch was never reported');
  member.stop();
}

export function restart(sim: Simulation, member: Member): void {
  if (member.raft) return;
  const { hardState, log } = member.disk;
  if (hardState.votedFor !== undefined && log.length > 0) {
    count(sim.hits, 'State: term, vote and log outlive a restart');
  }
  member.boot(sim.schedule);
  sim.trace?.(`    ${member.id} starts with ${JSON.stringify(hardState)}`);
  member.settle();
}

/**
 * The state store never runs ahead of the core's persisted index, because the disk may still have
 * an entry there that the core has truncated.
 */
function flushState(member: Member): void {
  if (!member.raft) return;
  const { persistedIndex } = member.view();
  const flushed = Math.min(member.state.index, persistedIndex);
  if (flushed > member.flushedIndex) member.flushedIndex = flushed;
}

export function serveFetch(member: Member): void {
  const fetched = member.nextFetch();
  if (fetched) step(member, fetched);
}

export function propose(sim: Simulation, member: Member, times: number, size: number): number {
  const { ledger } = sim;
  if (!member.raft) return 0;
  const proposals = Array.from({ length: times }, () => {
    ledger.lastToken += 1;
    const token = ledger.lastToken;
    ledger.proposals.set(token, {
      member: member.at,
      starts: member.starts,
      result: 'none',
      index: 0,
      term: 0,
      committed: false,
    });
    return { token, payload: payloadOf(token, size) };
  });
  step(member, { kind: 'propose', proposals });
  return ledger.lastToken;
}

export function read(sim: Simulation, member: Member): number {
  const { ledger } = sim;
  if (!member.raft) return 0;
  ledger.lastToken += 1;
  const token = ledger.lastToken;
  ledger.reads.set(token, {
    member: member.at,
    starts: member.starts,
    startStep: ledger.now + 1,
    minIndex: ledger.highestCommit,
    result: 'none',
  });
  step(member, { kind: 'readIndex', token });
  return token;
}
