// Computes a run's verdict: the checkers of test/support/checkers, plus the checks specific to real
// processes: equal hashes (G12), availability (G15), elections (G16) and failover gaps.
import { checkAccess } from '../../checkers/access-checker.ts';
import { checkHistory, type Verdict as Checked } from '../../checkers/check-history.ts';
import { checkHealthReports } from '../../checkers/check-checker.ts';
import { checkCrashDetection } from '../../checkers/crash-checker.ts';
import { checkDrains, checkDnsDrains } from '../../checkers/drain-checker.ts';
import { firstReported } from '../../checkers/first-reported.ts';
import type { History, LeaseHistory, LookupHistory, Violation } from '../../checkers/history.ts';
import { checkLastResorts } from '../../checkers/last-resort-checker.ts';
import { REMOVED_AFTER_MS } from '../clients/checked-services.ts';
import { INCIDENT_PREFIX, ROUTED_PREFIX } from '../clients/targets.ts';
import { faultFreeTimes, checkHealthyTimes } from './availability.ts';
import { checkElections } from './election-bound.ts';
import { gapsOf, type Gap } from './fail-over.ts';
import { hostStalls, isExcused, longestStallFree } from './host-stalls.ts';
import type { LoadedRun } from './load-history.ts';
import { type Counts, inconclusiveReasons } from './inconclusive-rules.ts';

export interface Verdict {
  /** `void` means inconclusive: too little happened. `violation` takes precedence. */
  readonly outcome: 'clean' | 'void' | 'violation';
  readonly violations: readonly Violation[];
  /** Why the run is inconclusive. */
  readonly voids: readonly string[];
  readonly gaps: readonly Gap[];
  readonly counts: Counts;
}

export function judge(loaded: LoadedRun): Verdict {
  const history = historyOf(loaded);
  const checked = checkHistory(history);
  const stalls = hostStalls(loaded);
  const { broken, access } = loaded.run;
  const found = broken.filter((finding) => !isExcused(finding, stalls));
  const { order, holes } = checked.filled;
  const { violations: unprotected, ...incidents } = checkLastResorts(
    order,
    new Set(holes),
    isIncident,
  );
  const { violations: undetected, ...crashes } = checkCrashDetection({
    kills: loaded.kills,
    order,
    appliedAtMs: history.leases?.appliedAtMs ?? [],
    calm: faultFreeTimes(loaded),
  });
  const violations = [
    ...checked.violations,
    ...unprotected,
    ...undetected,
    ...checkDrained(loaded),
    ...checkResolved(loaded),
    ...checkHealthChecks(loaded),
    ...checkHashes(loaded),
    ...(access === undefined ? [] : checkAccess(access)),
    ...checkHealthyTimes(loaded),
    ...checkElections(loaded),
    ...found.map(({ guarantee, evidence }) => ({ guarantee, evidence, checker: 'harness' })),
  ];
  const counts = { ...countsOf(loaded, checked), ...incidents, ...crashes };
  const excused = broken.filter((finding) => !found.includes(finding));
  const voids = [
    ...excused.map(({ evidence }) => `inconclusive on a stalled host: ${evidence}`),
    ...inconclusiveReasons(loaded, counts),
  ];
  const empty = voids.length > 0 ? 'void' : 'clean';
  const outcome = violations.length > 0 ? 'violation' : empty;
  return { outcome, violations, voids, gaps: gapsOf(loaded), counts };
}

const isRouted = (instanceId: string): boolean => instanceId.startsWith(ROUTED_PREFIX);
const isIncident = (instanceId: string): boolean => instanceId.startsWith(INCIDENT_PREFIX);

export function historyOf(loaded: LoadedRun): History {
  const { writes, reads, watches, finals } = loaded;
  const { grants: empty = [] } = loaded.run;
  const history: History = { writes, reads, watches, finals, empty, isRouted };
  return { ...history, leases: leasesOf(loaded, history), lookups: lookupsOf(loaded) };
}

function lookupsOf(loaded: LoadedRun): LookupHistory {
  const held = new Map<string, { readonly atMs: number; readonly revision: number }[]>();
  for (const { node, atMs, revision = 0 } of loaded.run.samples) {
    const own = held.get(node) ?? [];
    held.set(node, own);
    own.push({ atMs, revision });
  }
  return { answers: loaded.lookups, held, calm: faultFreeTimes(loaded) };
}

/**
 * A revision's apply time is only known to lie between the start of its write and its first
 * observation. Each check uses the bound that favours the registry.
 */
function leasesOf(loaded: LoadedRun, history: History): LeaseHistory {
  const { beats, keeps, kills, run } = loaded;
  const stalls = hostStalls(loaded);
  const observed = firstReported(history);
  const appliedAtMs: number[] = [];
  observed.revisions.forEach((revision, at) => {
    const atMs = observed.atMs[at] ?? 0;
    while (appliedAtMs.length < revision) appliedAtMs.push(atMs);
  });
  const notBeforeMs = appliedAtMs.map(() => 0);
  for (const { outcome, changed, revision, invokedAtMs } of history.writes) {
    if (outcome !== 'acknowledged' || !changed || revision > notBeforeMs.length) continue;
    notBeforeMs[revision - 1] = invokedAtMs;
  }
  let latest = 0;
  notBeforeMs.forEach((atMs, at) => (notBeforeMs[at] = latest = Math.max(latest, atMs)));
  // A stalled leader extends all deadlines by the stall, so it does not count as stable.
  const stable = run.stable === undefined ? undefined : longestStallFree(run.stable, stalls);
  return { beats, keeps, kills, appliedAtMs, notBeforeMs, stable, clockDrift: 0 };
}

function checkDrained({ drains, watches, lookups }: LoadedRun): readonly Violation[] {
  const watchers = watches.flatMap(({ watcher, messages, absences }) =>
    absences === undefined ? [] : [{ watcher, messages, absences: absences.all }],
  );
  const contents = new Map(drains.map(({ instanceId }) => [instanceId, '']));
  for (const { instanceId, content } of watches.flatMap(({ messages }) =>
    messages.flatMap(({ changes }) => changes),
  )) {
    if (content !== '' && contents.has(instanceId)) contents.set(instanceId, content);
  }
  const found = [...checkDrains(drains, watchers), ...checkDnsDrains(drains, lookups, contents)];
  return found.map((violation) => ({ ...violation, checker: 'drains' }));
}

/** Reports only the first wrong read, because later ones repeat its differences. */
function checkResolved({ resolved }: LoadedRun): readonly Violation[] {
  const first = resolved.find(({ differences }) => differences.length > 0);
  return (first?.differences ?? []).map((evidence) => ({
    guarantee: 'G22',
    evidence,
    checker: 'definitions',
  }));
}

function checkHealthChecks(loaded: LoadedRun): readonly Violation[] {
  const { served, watches } = loaded;
  const reader = watches.find(({ service }) => service === undefined);
  if (reader === undefined) return [];
  const { messages } = reader;
  const times = { calm: faultFreeTimes(loaded), removedAfterMs: REMOVED_AFTER_MS };
  const found = checkHealthReports({ served, messages, ...times });
  return found.map((violation) => ({ ...violation, checker: 'checks' }));
}

function checkHashes({ run }: LoadedRun): readonly Violation[] {
  const hashes = Object.entries(run.hashes);
  const [first] = hashes;
  const other = hashes.find(([, hash]) => hash !== first?.[1]);
  if (first === undefined || other === undefined) return [];
  const evidence = `at one applied index ${first[0]} has the hash ${first[1]} and ${other[0]} has ${other[1]}`;
  return [{ guarantee: 'G12', evidence, checker: 'hashes' }];
}

function countsOf(
  loaded: LoadedRun,
  { witnessed, hidden, undecided }: Checked,
): Omit<Counts, 'lastResorts' | 'reusedAddresses' | 'crashes' | 'timedCrashes'> {
  const { writes, reads, failedReads, watches, resumes, beats, drains, lookups, run } = loaded;
  const counts = { acknowledged: 0, rejected: 0, unknown: 0 };
  for (const { outcome } of writes) counts[outcome]++;
  const seconds = Math.max(1, (run.healedAtMs - run.beganAtMs) / 1000);
  return {
    ...counts,
    reads: reads.length,
    failedReads: failedReads.length,
    messages: watches.reduce((sum, { messages }) => sum + messages.length, 0),
    resumes: resumes.length,
    beats: beats.length,
    lookups: lookups.filter(({ code }) => code !== '').length,
    drained: drains.filter(({ pending }) => pending === 0).length,
    resolved: loaded.resolved.filter(({ copies }) => copies > 0).length,
    witnessed,
    hidden,
    undecided: undecided.length,
    writesPerSecond: counts.acknowledged / seconds,
  };
}
