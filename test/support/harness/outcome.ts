// Formats the verdict of each run and the summary of all runs.
import type { FaultKind } from './faults/consequences.ts';
import type { RunRecord } from './verdict/evidence.ts';
import { distributionOf, type Gap, type GapKind } from './verdict/fail-over.ts';
import type { Verdict } from './verdict/judge.ts';

export interface RunResult {
  readonly run: RunRecord;
  readonly verdict: Verdict;
  /** The directory of the histories, if they were kept. */
  readonly kept: string | undefined;
}

const maxViolations = 20;
const evidenceLimit = 400;

const truncate = (text: string): string =>
  text.length <= evidenceLimit ? text : `${text.slice(0, evidenceLimit)} ...`;

/** The output for one run. */
export function linesOf({ run, verdict, kept }: RunResult): readonly string[] {
  const { counts, violations, voids, outcome } = verdict;
  const { acknowledged, rejected, unknown, reads, messages, resumes, beats, lookups } = counts;
  const { drained, resolved, witnessed } = counts;
  const lines = [
    `seed ${run.seed}: ${outcome}; ${acknowledged} writes acknowledged, ${rejected} rejected, ${unknown} unknown; ` +
      `${reads} reads, ${beats} heartbeats, ${lookups} DNS responses, ${drained} drains, ${resolved} reads of copies, ${witnessed} revisions witnessed, ${messages} watch messages, ${resumes} resumes, ` +
      (run.hasIncidents
        ? `${counts.lastResorts} last resorts, ${counts.reusedAddresses} reused addresses, `
        : '') +
      (counts.crashes > 0 ? `${counts.crashes} crashes, ${counts.timedCrashes} timed, ` : '') +
      `${run.faults.length} faults`,
    ...violations
      .slice(0, maxViolations)
      .map(({ guarantee, evidence }) => `VIOLATION ${guarantee}: ${truncate(evidence)}`),
    ...voids.map((reason) => `INCONCLUSIVE: ${truncate(reason)}`),
    ...verdict.gaps.flatMap(longGapLines),
  ];
  if (violations.length > maxViolations)
    lines.push(`and ${violations.length - maxViolations} more`);
  if (kept !== undefined) lines.push(`kept in ${kept}`);
  if (outcome !== 'clean') lines.push(`replay: ${run.replay}`);
  return lines;
}

/** Explains what happened during a long gap. */
function longGapLines({ fault, firstAckMs, account }: Gap): readonly string[] {
  if (account.length === 0) return [];
  const long = firstAckMs === undefined ? 'permanently' : `for ${firstAckMs.toFixed(0)} ms`;
  return [`writes stopped ${long} after ${fault.what}`, ...account.map((line) => `  ${line}`)];
}

const gapKinds: readonly GapKind[] = ['kill', 'pause', 'partition', 'powerCutAll'];

/** How long writes stopped across all runs, for faults that did not overlap. */
function gapLines(results: readonly RunResult[]): readonly string[] {
  const gaps = results.flatMap(({ verdict }) => verdict.gaps).filter(({ mixed }) => !mixed);
  return gapKinds.flatMap((kind) => {
    const own = gaps.filter((gap) => gap.kind === kind);
    const found = distributionOf(own.flatMap(({ firstAckMs }) => firstAckMs ?? []));
    if (found === undefined) return [];
    const { count, p50Ms, p99Ms, maxMs } = found;
    const [p50, p99, max] = [p50Ms, p99Ms, maxMs].map((ms) => ms.toFixed(0));
    return `fail-over gap after ${kind}: p50 ${p50} ms, p99 ${p99} ms, max ${max} ms (${count})`;
  });
}

/** Fault kind -> number of injections across all runs. */
export function injectionsOf(results: readonly RunResult[]): ReadonlyMap<FaultKind, number> {
  const injections = new Map<FaultKind, number>();
  for (const { run } of results) {
    for (const { kind } of run.faults) injections.set(kind, (injections.get(kind) ?? 0) + 1);
  }
  return injections;
}

/** The worst outcome of all runs. */
export function outcomeOf(results: readonly RunResult[]): Verdict['outcome'] {
  const outcomes = results.map(({ verdict }) => verdict.outcome);
  if (outcomes.includes('violation')) return 'violation';
  return outcomes.includes('void') ? 'void' : 'clean';
}

/** One row per single-fault run. */
export function tableOf(results: readonly RunResult[]): readonly string[] {
  const rows = results.map(({ run, verdict }) => {
    const { counts, violations, voids, gaps } = verdict;
    const operations = counts.acknowledged + counts.reads + counts.beats;
    const found = distributionOf(gaps.flatMap(({ firstAckMs }) => firstAckMs ?? []));
    const gap =
      found === undefined ? '' : `${found.p50Ms.toFixed(0)} / ${found.maxMs.toFixed(0)} ms`;
    const rounds = `${run.faults.length}${voids.length > 0 ? ' (inconclusive)' : ''}`;
    const name = run.kinds.join() || run.skipped.map(({ kind }) => `${kind} (skipped)`).join();
    return `| ${name} | ${rounds} | ${operations} | ${violations.length} | ${gap} |`;
  });
  return [
    '| fault | rounds | operations | violations | gap p50 / max |',
    '|---|---|---|---|---|',
    ...rows,
  ];
}

/** The summary of all runs. CI looks for the last line. */
export function summaryOf(results: readonly RunResult[]): readonly string[] {
  const injections = [...injectionsOf(results)].map(([kind, count]) => `${kind} ${count}`);
  const clean = results.filter(({ verdict }) => verdict.outcome === 'clean').length;
  return [
    `faults: ${injections.join(', ') || 'none'}`,
    ...gapLines(results),
    `${clean} passed, ${results.length - clean} failed`,
  ];
}
