// Tests the verdict on a synthetic run: it is clean, and each alteration is reported.
import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { GrantUse } from '../../checkers/access-checker.ts';
import type { WriteRecord } from '../../checkers/history.ts';
import { tempDirForAll } from '../../hooks.ts';
import { historySuffix, runFile, type FaultRecord, type NodeObservation } from './evidence.ts';
import { distributionOf, gapsOf } from './fail-over.ts';
import { historyOf, judge } from './judge.ts';
import { loadHistory, type LoadedRun } from './load-history.ts';
import { writeSyntheticRun } from './synthetic-run.ts';

let loaded: LoadedRun;

const directory = tempDirForAll('verdict');
beforeAll(async () => {
  await writeSyntheticRun({
    directory,
    seed: 3,
    seconds: 50,
    operationsPerSecond: 60,
    watchers: 3,
    instances: 20,
    faultEveryMs: 6000,
  });
  loaded = await loadHistory(directory);
});

const withRun = (more: Partial<LoadedRun['run']>): LoadedRun => ({
  ...loaded,
  run: { ...loaded.run, ...more },
});
const guaranteesOf = (run: LoadedRun): readonly string[] => [
  ...new Set(judge(run).violations.map(({ guarantee }) => guarantee)),
];
/** The sampled terms, increased by `by` from `fromMs` on. */
const raised = (fromMs: number, by: number): readonly NodeObservation[] =>
  loaded.run.samples.map((sample) =>
    sample.term === undefined || sample.atMs < fromMs
      ? sample
      : { ...sample, term: sample.term + by },
  );
const without = <T extends { readonly returnedAtMs: number }>(
  all: readonly T[],
  fromMs: number,
  toMs: number,
): readonly T[] => all.filter(({ returnedAtMs }) => returnedAtMs < fromMs || returnedAtMs > toMs);

/** From the last noticeable fault to the end of the chaos phase. */
function faultFreeTime(): { readonly fromMs: number; readonly toMs: number } {
  const { faults, healedAtMs } = loaded.run;
  const herd = faults.findIndex(({ kind }) => kind === 'herd');
  return { fromMs: (faults[herd - 1]?.healedAtMs ?? healedAtMs) + 3000, toMs: healedAtMs };
}

const stableIn = (run: LoadedRun): unknown => historyOf(run).leases?.stable;
const reasonsOf = (run: LoadedRun): string => {
  const { outcome, voids } = judge(run);
  expect(outcome).not.toBe('clean');
  return voids.join('; ');
};

describe('the verdict', () => {
  test('is clean for a valid run, with all counts from the histories', () => {
    const verdict = judge(loaded);
    expect(verdict.violations).toEqual([]);
    expect(verdict.voids).toEqual([]);
    expect(verdict.outcome).toBe('clean');
    expect(verdict.counts.acknowledged).toBeGreaterThan(500);
    expect(verdict.counts.witnessed).toBeGreaterThan(400);
    expect(verdict.counts.resumes).toBeGreaterThan(0);
    expect(verdict.gaps.map(({ kind }) => kind)).toEqual([
      'kill',
      'pause',
      'partition',
      'powerCutAll',
    ]);
  });

  test('reports differing state hashes (G12)', () => {
    expect(guaranteesOf(withRun({ hashes: { n1: 'a', n2: 'a', n3: 'b' } }))).toEqual(['G12']);
  });

  test('reports a call allowed after revocation (G20), and a run without any denial', () => {
    const made = { grant: 'a', invokedAtMs: 1, returnedAtMs: 2, outcome: 'acknowledged' } as const;
    const rights = [
      { ...made, may: ['call', 'register'], revision: 1 },
      { ...made, may: ['call'], invokedAtMs: 10, returnedAtMs: 12, revision: 2 },
    ];
    const call = { grant: 'a', what: 'register', allowed: ['register'], denied: [] };
    const early = { ...call, fromMs: 5, toMs: 6 };
    const late = { ...call, fromMs: 13, toMs: 14 };
    const denied = { ...late, allowed: [], denied: ['register'] };
    const withUses = (...uses: readonly GrantUse[]) => withRun({ access: { rights, uses } });
    expect(judge(withUses(early, denied)).outcome).toBe('clean');
    expect(guaranteesOf(withUses(early, denied, late))).toEqual(['G20']);
    expect(reasonsOf(withUses(early))).toContain('no call was denied');
  });

  test('reports five seconds without a write while a majority was healthy (G15)', () => {
    const { fromMs } = faultFreeTime();
    const writes = loaded.writes.map((write): WriteRecord => {
      if (write.returnedAtMs < fromMs || write.returnedAtMs > fromMs + 5500) return write;
      return { ...write, outcome: 'unknown', revision: 0, changed: false, answers: [] };
    });
    expect(guaranteesOf({ ...loaded, writes })).toEqual(['G15']);
  });

  test('reports five seconds without a linearizable read (G15)', () => {
    const { fromMs } = faultFreeTime();
    const reads = without(loaded.reads, fromMs, fromMs + 5500);
    expect(guaranteesOf({ ...loaded, reads })).toEqual(['G15']);
  });

  test('ignores intervals in which a client was stalled', () => {
    const { fromMs } = faultFreeTime();
    const reads = without(loaded.reads, fromMs, fromMs + 5500);
    const stalls = [{ fromMs: fromMs + 2000, toMs: fromMs + 3000 }];
    expect(guaranteesOf({ ...loaded, reads, stalls })).toEqual([]);
  });

  test('reports a new term in a fault-free interval (G16)', () => {
    const { fromMs } = faultFreeTime();
    expect(guaranteesOf(withRun({ samples: raised(fromMs + 2000, 1) }))).toEqual(['G16']);
  });

  test('reports more terms than the faults allow, even during faults (G16)', () => {
    const [fault] = loaded.run.faults;
    const duringMs = (fault?.atMs ?? 0) + 800;
    expect(guaranteesOf(withRun({ samples: raised(duringMs, 2) }))).toEqual([]);
    expect(guaranteesOf(withRun({ samples: raised(duringMs, 40) }))).toEqual(['G16']);
  });

  test('includes violations that the harness observed', () => {
    const broken = [{ guarantee: 'G14', evidence: 'a wiped node voted' }];
    expect(guaranteesOf(withRun({ broken }))).toEqual(['G14']);
  });

  test("excuses a node's timeout during a host stall (G15)", () => {
    const waited = { fromMs: loaded.run.beganAtMs, toMs: loaded.run.beganAtMs + 40_000 };
    const broken = [{ guarantee: 'G15', evidence: 'n2 was not healthy', waited }];
    expect(guaranteesOf(withRun({ broken }))).toContain('G15');
    const starved = loaded.run.samples.map((sample) => ({ ...sample, waitedMs: 60_000 }));
    const run = withRun({ broken, samples: starved });
    expect(guaranteesOf(run)).toEqual([]);
    expect(reasonsOf(run)).toContain('inconclusive on a stalled host: n2 was not healthy');
  });

  test('does not require timely expiry from a stalled leader (G8)', () => {
    const { healedAtMs, endedAtMs, samples } = loaded.run;
    const stable = { fromMs: healedAtMs, toMs: endedAtMs + 10_000 };
    expect(stableIn(withRun({ stable }))).toEqual(stable);
    const starved = { atMs: endedAtMs + 9000, node: samples.at(-1)?.node ?? '', waitedMs: 9000 };
    const lastMs = samples.findLast(({ node }) => node === starved.node)?.atMs;
    expect(stableIn(withRun({ stable, samples: [...samples, starved] }))).toEqual({
      fromMs: healedAtMs,
      toMs: lastMs,
    });
  });
});

describe('a run is inconclusive', () => {
  test('if a fault had no effect', () => {
    const faults = loaded.run.faults.map(
      (fault, at): FaultRecord => (at === 1 ? { ...fault, effect: undefined } : fault),
    );
    expect(reasonsOf(withRun({ faults }))).toContain('killFollower had no effect');
  });

  test('if no watcher resumed', () => {
    expect(reasonsOf({ ...loaded, resumes: [] })).toContain('no watcher resumed');
  });

  test('if too few writes were acknowledged', () => {
    const writes = loaded.writes.slice(0, 60);
    expect(reasonsOf({ ...loaded, writes })).toContain('too few acknowledged writes');
  });

  test('if watchers received nothing during a fault', () => {
    const faults = loaded.run.faults.map((fault) => ({ ...fault, atMs: 1e9, healedAtMs: 1e9 + 1 }));
    expect(reasonsOf(withRun({ faults }))).toContain('no watch message during a fault');
  });
});

const pulled = (size: string): string => `receiving a snapshot from n2: ${size} MiB so far`;

describe('failover gaps', () => {
  test('last until the first acknowledgement of a write begun after the injection', () => {
    const [fault] = loaded.run.faults;
    const [begun, answered] = [
      [-30, -20, 50],
      [-10, 40, 180],
    ];
    const writes = loaded.writes.slice(0, 3).map((write, at) => ({
      ...write,
      outcome: 'acknowledged' as const,
      invokedAtMs: 1000 + (begun[at] ?? 0),
      returnedAtMs: 1000 + (answered[at] ?? 0),
    }));
    const faults = fault === undefined ? [] : [{ ...fault, atMs: 1000, healedAtMs: 2000 }];
    const [gap] = gapsOf({ ...withRun({ faults }), writes });
    expect(gap?.firstAckMs).toBe(180);
    expect(gap?.silenceMs).toBe(140);
    expect(gap?.mixed).toBe(false);
  });

  test('of more than a second include an explanation', () => {
    const [fault] = loaded.run.faults;
    const faults = fault === undefined ? [] : [{ ...fault, atMs: 1000, healedAtMs: 4000 }];
    const writes = loaded.writes.slice(0, 1).map((write) => ({
      ...write,
      outcome: 'acknowledged' as const,
      invokedAtMs: 1500,
      returnedAtMs: 3900,
    }));
    const follows = { node: 'n1', role: 'FOLLOWER', leader: 'n3', term: 8, appliedIndex: 70 };
    const leads = { node: 'n3', role: 'LEADER', leader: 'n3', term: 8, appliedIndex: 90 };
    const samples = [
      { ...leads, atMs: 950, role: 'FOLLOWER', leader: 'n2', term: 7 },
      { atMs: 1010, node: 'n2' },
      { ...leads, atMs: 1080, waitedMs: 300 },
      { ...follows, atMs: 1090, problems: [pulled('0.1')] },
      { ...follows, atMs: 1140, problems: [pulled('0.2')] },
      { ...leads, atMs: 3880, appliedIndex: 91 },
    ];
    const run = {
      ...withRun({ faults, samples }),
      writes,
      stalls: [{ fromMs: 1200, toMs: 1400 }],
    };
    expect(gapsOf(run)[0]?.account).toEqual([
      '10 ms: n2 does not respond',
      '80 ms: n3 leads in term 8',
      '90 ms: n1 follows n3 in term 8, receiving a snapshot from n2: 0.1 MiB so far',
      'no node applied anything new from 0 to 2880 ms',
      'n3 waited 300 ms for a CPU',
      'clients stalled for up to 200 ms',
    ]);
  });

  test('are marked if another fault overlapped', () => {
    const [one, two] = loaded.run.faults;
    const faults = [one, two].flatMap((fault) =>
      fault === undefined ? [] : [{ ...fault, atMs: 1000, healedAtMs: 2000 }],
    );
    expect(gapsOf(withRun({ faults }))[0]?.mixed).toBe(true);
  });

  test('are summarized as nearest-rank percentiles', () => {
    const values = Array.from({ length: 200 }, (_, at) => at + 1);
    expect(distributionOf(values)).toEqual({ count: 200, p50Ms: 100, p99Ms: 198, maxMs: 200 });
    expect(distributionOf([])).toBeUndefined();
  });
});

describe('the histories', () => {
  test('may end in a partial line, which is skipped and reported', async () => {
    const file = join(directory, `readers${historySuffix}`);
    const original = await readFile(file);
    await appendFile(file, '{"kind":"message","watcher":"w0","mess');
    const cut = await loadHistory(directory);
    await writeFile(file, original);
    expect(cut.cutShort).toEqual([`readers${historySuffix}`]);
    expect(cut.events).toBe(loaded.events);
    expect(judge(cut).voids).toContain(
      `readers${historySuffix} was cut short: its process was killed`,
    );
  });

  test('must not be corrupt anywhere else', async () => {
    const file = join(directory, `writers${historySuffix}`);
    const original = await readFile(file, 'utf8');
    await writeFile(file, original.replace('\n', '\n{"kind":"wri\n'));
    await expect(loadHistory(directory)).rejects.toThrow('line 2 is not a valid event');
    await writeFile(file, original);
  });

  test('are required, as is the run record', async () => {
    const empty = await mkdtemp(join(tmpdir(), 'rollcall-verdict-'));
    await expect(loadHistory(empty)).rejects.toThrow(runFile);
    await writeFile(join(empty, runFile), await readFile(join(directory, runFile)));
    await expect(loadHistory(empty)).rejects.toThrow(historySuffix);
    await rm(empty, { recursive: true });
  });
});
