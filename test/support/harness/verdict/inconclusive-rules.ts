// The rules for an inconclusive run: too little load, or no observations during a fault.
import { blocksWrites, impactOf } from './availability.ts';
import type { FaultRecord } from './evidence.ts';
import type { LoadedRun } from './load-history.ts';
import { without } from './times.ts';

/** The minimum load, measured over the time in which the cluster could respond. */
const MIN_WRITES_PER_SECOND = 5;
const MIN_WRITES = 100;
/** If all nodes are down, watchers get messages only after they recover. */
const RECOVERY_MS = 3000;
/** The fraction of instances that the linearizability search may leave undecided. */
const MAX_UNDECIDED_RATIO = 0.1;

/** The operation counts of a run. */
export interface Counts {
  readonly acknowledged: number;
  readonly rejected: number;
  readonly unknown: number;
  readonly reads: number;
  readonly failedReads: number;
  readonly messages: number;
  readonly resumes: number;
  readonly beats: number;
  /** DNS queries that got a response. */
  readonly lookups: number;
  /** Drains that completed with no pending watchers. */
  readonly drained: number;
  /** Checked reads of defined services that returned copies. */
  readonly resolved: number;
  /** Instances that became a last resort, and those of them that lost their address. */
  readonly lastResorts: number;
  readonly reusedAddresses: number;
  /** Instances that were marked as crashed, and kills to which the time limit of G30 applied. */
  readonly crashes: number;
  readonly timedCrashes: number;
  /** Revisions that watchers observed individually. */
  readonly witnessed: number;
  /**
   * Revisions that no watcher or acknowledged write reported individually, as after a full crash.
   */
  readonly hidden: number;
  /** Instances whose history had too much concurrency for the linearizability search. */
  readonly undecided: number;
  /** Acknowledged writes per second of the chaos phase. */
  readonly writesPerSecond: number;
}

/** Returns the reasons why the run is inconclusive, if any. */
export function inconclusiveReasons(loaded: LoadedRun, counts: Counts): readonly string[] {
  return [
    ...loaded.cutShort.map((file) => `${file} was cut short: its process was killed`),
    ...lowLoad(loaded, counts),
    ...withoutEffect(loaded),
    ...watchGaps(loaded),
    ...accessGaps(loaded),
    ...drainGaps(loaded, counts),
    ...searchGaps(loaded, counts),
    ...protectionGaps(loaded, counts),
    ...crashGaps(loaded, counts),
  ];
}

function lowLoad(
  { run, reads, lookups }: LoadedRun,
  { acknowledged, lookups: answered }: Counts,
): readonly string[] {
  const found: string[] = [];
  const outages = run.faults.filter(blocksWrites).map(impactOf);
  const times = without({ fromMs: run.beganAtMs, toMs: run.healedAtMs }, outages);
  const seconds = times.reduce((sum, { fromMs, toMs }) => sum + (toMs - fromMs) / 1000, 0);
  const min = Math.max(MIN_WRITES, seconds * MIN_WRITES_PER_SECOND);
  if (acknowledged < min) {
    found.push(`too few acknowledged writes: ${acknowledged} of at least ${min.toFixed(0)}`);
  }
  if (!reads.some(({ consistency }) => consistency === 'linearizable')) {
    found.push('no linearizable read succeeded');
  }
  if (lookups.length > 0 && answered === 0) found.push('no DNS query got a response');
  if (run.finals.length === 0) found.push('no final list was read');
  if (Object.keys(run.hashes).length < 2) found.push('state hashes of fewer than two nodes');
  return found;
}

function withoutEffect({ run }: LoadedRun): readonly string[] {
  if (run.faults.length === 0) return ['no fault was injected'];
  return run.faults
    .filter(({ effect }) => effect === undefined)
    .map(({ kind, what }) => `${kind} had no effect: ${what}`);
}

function accessGaps({ run: { access } }: LoadedRun): readonly string[] {
  if (access === undefined) return [];
  const covered = [
    access.uses.some(({ denied }) => denied.length > 0),
    access.uses.some(({ denied }) => denied.length === 0),
  ];
  return covered.includes(false) ? ['no call was denied, or none was allowed'] : [];
}

function watchGaps({ run, watches, resumes }: LoadedRun): readonly string[] {
  const found: string[] = [];
  if (resumes.length === 0) found.push('no watcher resumed');
  if (!watches.some(({ service }) => service === undefined)) found.push('no unfiltered watcher');
  const seen = run.faults.some((fault) =>
    watches.some(({ messages }) =>
      messages.some(({ atMs }) => atMs >= fault.atMs && atMs <= endMsOf(fault)),
    ),
  );
  if (run.faults.length > 0 && !seen) found.push('no watch message during a fault');
  return found;
}

const drainGaps = ({ drains }: LoadedRun, { drained }: Counts): readonly string[] =>
  drains.length > 0 && drained === 0 ? ['no drain returned without pending watchers'] : [];

const protectionGaps = ({ run }: LoadedRun, { reusedAddresses }: Counts): readonly string[] =>
  run.hasIncidents === true && reusedAddresses === 0 ? ['no last resort lost its address'] : [];

const crashGaps = ({ kills }: LoadedRun, { crashes }: Counts): readonly string[] =>
  kills.length > 0 && crashes === 0 ? ['no killed instance was marked as crashed'] : [];

const endMsOf = (fault: FaultRecord): number =>
  fault.healedAtMs + (blocksWrites(fault) ? RECOVERY_MS : 0);

function searchGaps({ writes }: LoadedRun, { undecided }: Counts): readonly string[] {
  const instances = new Set(writes.map(({ instanceId }) => instanceId)).size;
  if (undecided <= instances * MAX_UNDECIDED_RATIO) return [];
  return [`${undecided} of ${instances} instances had too much concurrency to search`];
}
