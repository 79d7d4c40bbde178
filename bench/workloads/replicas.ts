// Watch scale-out: the leader's CPU for a change with and without watchers on two read replicas,
// and what those watchers cost the replicas.
import { defined } from '../../src/shared/lib/assert.ts';
import { residentMegabytes } from '../load/process-memory.ts';
import { publishChanges } from '../load/watchers.ts';
import type { Replica, Target } from '../targets/target.ts';
import { updatesOf } from './watch.ts';
import { figure, generatorLoadName, type Workload } from './workload.ts';

const PER_SECOND = 10;
const started = new WeakMap<Target, readonly Replica[]>();

async function replicasOf(target: Target): Promise<readonly Replica[]> {
  const add = (): Promise<Replica> => defined(target.addReplica?.(), 'the system has replicas');
  const replicas = started.get(target) ?? [await add(), await add()];
  started.set(target, replicas);
  return replicas;
}

export const replicas: Workload = {
  name: 'replicas',
  summary: `the leader's CPU for a change with watchers on two replicas, ${PER_SECOND} changes/s`,
  inFlight: [1000, 10_000],
  peers: [],
  warm: true,
  async run(target, { seconds, inFlight, round }) {
    const leader = defined(target.pids()[(await target.leader()) ?? 0], 'a leader');
    const both = await replicasOf(target);
    const pids = both.map(({ pid }) => pid);
    const measure = async (watchers: number) => {
      const service = `replicas-${round}-${watchers}`;
      const change = await updatesOf(target, service);
      const watchAt = both.map(({ address }) => address);
      const load = { service, watchers, watchAt, perSecond: PER_SECOND, seconds, change };
      return publishChanges({ ...target, pids: () => [leader, ...pids] }, load);
    };
    const [unwatched, watched] = [await measure(0), await measure(inFlight)];
    const [leaderMs = 0, first = 0, second = 0] = watched.cpuMsByProcess;
    const [unwatchedMs = 0] = unwatched.cpuMsByProcess;
    const at = `${inFlight} watchers`;
    return {
      void: watched.errors > 0 ? `${watched.errors} changes missed a watcher` : undefined,
      figures: [
        figure('leader CPU for a change, no watchers', unwatchedMs, 'ms', 'lower'),
        figure(`leader CPU with ${at}, relative to none`, leaderMs / unwatchedMs, 'times', 'lower'),
        figure(`CPU of a replica for a change, ${at}`, (first + second) / 2, 'ms', 'lower'),
        figure(`memory of a replica, ${at}`, residentMegabytes(pids) / 2, 'MB', 'lower'),
        figure(`change to the last of ${at}, p50`, watched.p50Ms, 'ms', 'lower'),
        figure(`${generatorLoadName}, ${at}`, watched.generatorLoad, '', 'lower'),
      ],
    };
  },
};
