// Where the time of a change goes, from the request to the last watcher, and the floor that the disk
// and the network of this host set.
import { readFileSync } from 'node:fs';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from '../../test/support/poll.ts';
import { percentile } from '../load/closed-loop.ts';
import { publishChanges } from '../load/watchers.ts';
import type { Target } from '../targets/target.ts';
import { diskWriteMs, loopbackHopMs } from '../trace/floor.ts';
import { markerOf, monotonicMs, type TraceEvent } from '../trace/marker.ts';
import { updatesOf } from './watch.ts';
import { figure, type Workload } from './workload.ts';

const PER_SECOND = 20;
/** Request, forwarding, entry, acknowledgement, commit notification and delivery. */
const HOPS = 6;

type Trace = readonly TraceEvent[];

/** Returns the events of a node since the previous call. */
async function takeTrace(target: Target, node: number): Promise<Trace> {
  const log = defined(target.logFile?.(node), 'a log');
  const dumps = (): readonly string[] => readFileSync(log, 'utf8').match(/^.*"trace".*\n/gm) ?? [];
  const before = dumps().length;
  target.signal?.(node, 'SIGUSR2');
  await pollUntil(() => dumps().length > before, { what: 'a trace', timeoutMs: 10_000 });
  return (JSON.parse(dumps().at(-1) ?? '') as { readonly events: Trace }).events;
}

/** The time at which each stage of the change ended. */
function stagesOf(change: number, leader: Trace, followers: readonly Trace[]) {
  const all = [leader, ...followers];
  const times = (traces: readonly Trace[], kind: TraceEvent['kind']): readonly number[] =>
    traces
      .flatMap((trace) => trace.filter((one) => one.kind === kind && one.change === change))
      .map(({ atMs }) => atMs)
      .toSorted((a, b) => a - b);
  const durable = times(all, 'diskEnded')[1] ?? Number.NaN;
  const notified = leader.find(({ kind, atMs }) => kind === 'sentToPeer' && atMs > durable);
  return {
    'request: client to follower': times(all, 'received')[0],
    'forwarding: validation, follower to leader': times([leader], 'received')[0],
    'proposal: until the entry is sent': times([leader], 'sentToPeer')[0],
    'replication: until a follower starts its write': times(followers, 'diskStarted')[0],
    'disk: until a quorum has synced': durable,
    'commit: until the leader notifies': notified?.atMs,
    'apply: until the last socket write': times(all, 'sentToClient').at(-1),
  };
}

export const watchTrace: Workload = {
  name: 'watch-trace',
  summary: 'the time of each stage of a change that a follower receives, and the floor',
  inFlight: [10],
  nodeFlags: ['--import', new URL('../trace/programs/probe.js', import.meta.url).href],
  peers: [],
  warm: true,
  async run(target, { seconds, inFlight: watchers, round }) {
    const service = `trace-${round}`;
    const update = await updatesOf(target, service);
    const leader = defined(await target.leader(), 'a leader');
    const takeTraces = () => Promise.all(target.addresses.map((_, at) => takeTrace(target, at)));
    await takeTraces();
    const [startedMs, endedMs] = [new Map<number, number>(), new Map<number, number>()];
    const { errors } = await publishChanges(target, {
      service,
      watchers,
      perSecond: PER_SECOND,
      seconds,
      change(n) {
        startedMs.set(n, monotonicMs());
        return { ...update(n), version: markerOf(n) };
      },
      onDelivered: (n) => endedMs.set(n, monotonicMs()),
    });
    const traces = await takeTraces();
    const followers = traces.filter((_, at) => at !== leader);
    const changes = [...startedMs]
      .filter(([n]) => n % traces.length !== leader)
      .map(([n, fromMs]) => {
        const stages = stagesOf(n, defined(traces[leader], 'its trace'), followers);
        const ends = Object.entries({ ...stages, 'delivery: to the last watcher': endedMs.get(n) });
        return ends.map(([name, atMs = Number.NaN]) => ({ name, ms: atMs - fromMs }));
      });
    // The differences of the medians add up to the median of the total.
    const medians = (changes[0] ?? []).map(({ name }, stage) => {
      const values = changes.map((ends) => ends[stage]?.ms ?? 0).filter(Number.isFinite);
      return {
        name,
        ms: percentile(
          values.toSorted((a, b) => a - b),
          0.5,
        ),
      };
    });
    const [diskMs, hopMs] = [
      await diskWriteMs(1000 / PER_SECOND),
      await loopbackHopMs(1000 / PER_SECOND),
    ];
    return {
      void: errors > 0 ? `${errors} changes did not reach every watcher` : undefined,
      figures: [
        ...medians.map(({ name, ms }, at) =>
          figure(name, ms - (medians[at - 1]?.ms ?? 0), 'ms', 'lower'),
        ),
        figure('total', medians.at(-1)?.ms ?? Number.NaN, 'ms', 'lower'),
        figure('floor: one disk write', diskMs, 'ms', 'lower'),
        figure('floor: one loopback hop', hopMs, 'ms', 'lower'),
        figure(`floor: one disk write and ${HOPS} hops`, diskMs + HOPS * hopMs, 'ms', 'lower'),
      ],
    };
  },
};
