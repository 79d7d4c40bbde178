// Kills, freezes and isolates holders and registry leaders.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { until } from '../../../support/poll.ts';
import { isGone } from '../../../support/process-state.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import type { Interval } from '../../../support/work-log.ts';
import { dropping, VOTERS } from '../chaos/traffic/incidents/hosts.ts';
import { Election, type Site, TTL_MS } from './election.ts';
import { observe } from './observers.ts';

async function leaderOf({ cluster }: Site): Promise<string> {
  let leader: string | undefined;
  await until('a leader', async () => {
    const node = /^n(\d) .* leader /im.exec((await cluster.attempt('status')).output)?.[1];
    leader = VOTERS[Number(node) - 1];
    return leader !== undefined;
  });
  return defined(leader, 'there is a leader');
}

export async function killLeader(site: Site): Promise<void> {
  const leader = await leaderOf(site);
  await site.cluster.stop([leader], 'SIGKILL');
  await site.cluster.start([leader]);
}

/** Callers can still reach the host. */
export const cutOff = (host: string, action: () => Promise<unknown>): Promise<void> =>
  dropping([host], [`INPUT -s ${VOTERS.join()}`, `OUTPUT -d ${VOTERS.join()}`], action);

type HolderFault = (election: Election, holder: Interval) => Promise<unknown>;

const HOLDER_FAULTS: Readonly<Record<string, HolderFault>> = {
  async 'host crash'(election, holder) {
    election.candidateOf(holder).killTree();
    election.launch(holder.name);
    await election.log.next(holder);
  },
  async 'frozen run'(election, holder) {
    election.candidateOf(holder).kill('SIGSTOP');
    await election.log.next(holder);
    election.candidateOf(holder).kill('SIGCONT');
  },
  'isolated holder': (election, holder) => cutOff(holder.name, () => election.log.next(holder)),
  async 'killed run'(election, holder) {
    election.candidateOf(holder).kill('SIGKILL');
    await election.log.next(holder);
    election.launch(holder.name);
  },
  'frozen host': (election, holder) =>
    election.log.next(holder).finally(election.freezeHost(holder)),
};

const LEADER_FAULTS: Readonly<Record<string, (site: Site) => Promise<void>>> = {
  'healthy leader': () => Promise.resolve(),
  'killed leader': killLeader,
  async 'frozen leader'(site) {
    const leader = await leaderOf(site);
    site.cluster.signal(leader, 'SIGSTOP');
    await delay(TTL_MS);
    site.cluster.signal(leader, 'SIGCONT');
  },
  'isolated leader': async (site) => cutOff(await leaderOf(site), () => delay(TTL_MS)),
};

/** The numbers of faults are coprime, so consecutive rounds go through every pair. */
function faultOf<T>(faults: Readonly<Record<string, T>>, round: number): readonly [string, T] {
  const all = Object.entries(faults);
  return defined(all[(TEST_SEED + round) % all.length], 'the index is in range');
}

export async function campaign(site: Site, durationMs: number): Promise<string> {
  await using election = new Election(site, 'payment');
  let holder = await election.start(3);
  using observers = await observe(site, election);
  await observers.verify(holder);
  let round = 0;
  for (const endMs = performance.now() + durationMs; performance.now() < endMs; round++) {
    const [first, ofHolder] = faultOf(HOLDER_FAULTS, round);
    const [second, ofLeader] = faultOf(LEADER_FAULTS, round);
    site.workspace.note(`${first} at ${holder.name}, ${second}`);
    await Promise.all([ofHolder(election, holder), ofLeader(site)]);
    await site.cluster.untilCurrent(VOTERS);
    do holder = await election.log.next(holder);
    while (isGone(holder.pid));
    await election.resolvesTo(holder.name);
  }
  const all = election.log.read();
  const late = all.filter(({ isLate }) => isLate).length;
  return `${round} rounds, ${all.length} holders, ${late} late; ${await observers.verify(holder)}`;
}
