// One chaos run: starts the testbed and clients, runs the fault rounds, lets the cluster settle,
// reads the final states and writes run.json.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ANY_TIME, Certificates } from '../certificates.ts';
import { setClientCert } from '../client-credentials.ts';
import { definitionsClient, rpc } from '../grpc-client.ts';
import { monotonicMs } from '../monotonic-clock.ts';
import { repositoryRoot } from '../repository-root.ts';
import type { Testbed, TestbedNode, TestbedSettings } from './environments/testbed.ts';
import { openTestbed } from './environments/open-testbed.ts';
import { Nemesis, findingOf } from './nemesis.ts';
import { findLeader, readFinals, untilHealthy } from './cluster-view.ts';
import { Workload } from './workload.ts';
import { faults } from './faults/catalog.ts';
import type { FaultKind } from './faults/consequences.ts';
import { ViolationError } from './faults/fault.ts';
import { AccessWorkload } from './access-workload.ts';
import type { GrpcServers } from './options.ts';
import { Observer } from './observer.ts';
import { restoreCluster } from './restore.ts';
import type { Schedule } from './schedule.ts';
import { historySuffix, type RunRecord, runFile } from './verdict/evidence.ts';

export interface CampaignSettings {
  readonly seed: number;
  readonly nodes: number;
  /** The requested faults. Those that the host does not support are reported as skipped. */
  readonly kinds: readonly FaultKind[];
  readonly schedule: Schedule;
  /** No round starts after this time. Infinity runs the whole schedule. */
  readonly durationMs: number;
  /** Ends the run after this many leader kills. Default: when the time is over. */
  readonly kills: number | undefined;
  /** An empty directory for the histories and run.json. */
  readonly directory: string;
  /** The program to run. */
  readonly main?: string;
  /** Default: processes of this host. */
  readonly open?: (settings: TestbedSettings) => Promise<Testbed>;
  /** Nodes and clients use TLS. */
  readonly secure: boolean;
  /** Default: builtin. */
  readonly grpcServer?: GrpcServers;
  readonly replay: string;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
  /** Called a few times per second. */
  readonly progress: (now: Progress) => void;
}

export interface Progress {
  readonly elapsedMs: number;
  readonly acknowledged: number;
  readonly unknown: number;
  readonly resumes: number;
  readonly injected: number;
  readonly leader: string;
  readonly active: readonly string[];
}

/** Small limits, so that compaction, snapshots and virtual address collisions are frequent. */
const smallLimits = {
  ROLLCALL_LIMIT_LOG_ENTRIES: '300',
  ROLLCALL_LIMIT_SNAPSHOT_CHUNK_BYTES: '65536',
  // Longer than a starting node may stall on a busy host, which would restart its snapshot.
  ROLLCALL_LIMIT_SNAPSHOT_IDLE_MS: '5000',
  ROLLCALL_VIRTUAL_CIDR: '127.64.7.0/24',
};

/** The settings that `rollcall init` writes for services. */
const reservedShares = { ROLLCALL_RESERVE_SHARES: 'true' };

/** Other releases may lack access control and protection. */
const isOwnBuild = ({ main, open }: CampaignSettings): boolean =>
  main === undefined && open === undefined;

/** Two of four seeds, one of them with access control. */
const hasIncidents = (settings: CampaignSettings): boolean =>
  isOwnBuild(settings) && settings.seed % 4 >= 2;

/** One of four seeds. The others keep the default. */
const isUnprotected = (settings: CampaignSettings): boolean =>
  isOwnBuild(settings) && settings.seed % 4 === 0;

/** Resolves with the revision of the change. */
async function turnProtectionOff(testbed: Testbed): Promise<number> {
  using client = definitionsClient((await findLeader(testbed)).clientAddress);
  return Number((await rpc(client, 'setProtection', { protect: 'OFF' }, 30_000)).revision);
}

/** The default server is not named, because an earlier release (--main) lacks the setting. */
function environmentsOf(
  settings: CampaignSettings,
): Pick<TestbedSettings, 'environment' | 'ownEnvironment'> {
  const { grpcServer } = settings;
  const common = hasIncidents(settings) ? { ...smallLimits, ...reservedShares } : smallLimits;
  const grpcJs = { ROLLCALL_GRPC_SERVER: 'grpc-js' };
  return {
    environment: grpcServer === 'grpc-js' ? { ...common, ...grpcJs } : common,
    ownEnvironment: (id) => (grpcServer === 'mixed' && Number(id.slice(1)) % 2 === 1 ? grpcJs : {}),
  };
}

/**
 * Long enough for an instance without heartbeats to expire (G8) despite one host stall, and for
 * every watcher to catch up (G6).
 */
const settleMs = 6000;
const progressEveryMs = 250;

/** Rejects only if the harness fails. Registry failures are in the record. */
export async function runCampaign(settings: CampaignSettings): Promise<RunRecord> {
  const { directory, nodes } = settings;
  mkdirSync(directory, { recursive: true });
  const main = settings.main ?? join(repositoryRoot(), 'dist', 'cli', 'main.js');
  const open = settings.open ?? openTestbed;
  using certificates = settings.secure ? new Certificates(ANY_TIME) : undefined;
  const testbed = await open({ nodes, directory, main, ...environmentsOf(settings), certificates });
  try {
    certificates?.issue('client', { kind: 'client' });
    setClientCert(certificates?.directory, 'client');
    for (const node of testbed.nodes) node.start();
    await untilHealthy(testbed, settings.signal);
    // Access control is on with TLS, otherwise for every other seed.
    const usesAuth = isOwnBuild(settings) && (settings.secure || settings.seed % 2 === 0);
    const tls = certificates?.files('client');
    const gate = usesAuth ? await AccessWorkload.enable(testbed, settings.seed, tls) : undefined;
    if (gate !== undefined) settings.log('access control is on, and permissions change');
    const unchecked = testbed.missing.get('checks');
    if (unchecked !== undefined)
      settings.log(`skipped: checked and self-registered services, as ${unchecked}`);
    if (hasIncidents(settings)) settings.log('services fail entirely, and shares are reserved');
    const exemption = isUnprotected(settings) ? [await turnProtectionOff(testbed)] : [];
    if (exemption.length > 0) settings.log('protection is off');
    const run = { ...(await runWorkload(settings, testbed, gate)), ...gate?.record };
    const result = { ...run, grants: [...(run.grants ?? []), ...exemption] };
    const record = hasIncidents(settings) ? await withRestore(settings, testbed, result) : result;
    writeFileSync(join(directory, runFile), `${JSON.stringify(record)}\n`);
    return record;
  } finally {
    await testbed.close();
    setClientCert(undefined);
    AccessWorkload.clearToken();
  }
}

async function runWorkload(
  settings: CampaignSettings,
  testbed: Testbed,
  gate: AccessWorkload | undefined,
): Promise<RunRecord> {
  const historyOf = (name: string): string => join(settings.directory, `${name}${historySuffix}`);
  const workload = await Workload.start(testbed, settings.seed, historyOf, hasIncidents(settings));
  const observer = new Observer(testbed);
  try {
    return await runAndSettle(settings, testbed, workload, observer, gate);
  } finally {
    observer.stop();
    await workload.end();
  }
}

async function withRestore(
  settings: CampaignSettings,
  testbed: Testbed,
  run: RunRecord,
): Promise<RunRecord> {
  const [final] = run.finals;
  if (final === undefined || run.broken.length > 0) return { ...run, hasIncidents: true };
  const broken = await restoreCluster(testbed, final, settings).catch((error: unknown) => [
    { guarantee: 'G15', evidence: `the restore failed: ${String(error)}` },
  ]);
  settings.log('the cluster was restored from a backup');
  return { ...run, hasIncidents: true, broken };
}

async function runAndSettle(
  settings: CampaignSettings,
  testbed: Testbed,
  workload: Workload,
  observer: Observer,
  gate: AccessWorkload | undefined,
): Promise<RunRecord> {
  const { seed, nodes, kinds, signal, log, replay } = settings;
  const herd = (count: number): Promise<void> => workload.herd(count);
  const expectExit = (node: TestbedNode, exitCode: number): void =>
    observer.expectExit(node, exitCode);
  const disconnect = workload.disconnect.bind(workload);
  const nemesis = new Nemesis({ testbed, herd, disconnect, expectExit, signal, log });
  const beganAtMs = monotonicMs();
  const timer = setInterval(
    () => settings.progress(progressOf(beganAtMs, workload, observer, nemesis)),
    progressEveryMs,
  );
  try {
    const changing = gate?.run();
    await runRounds(settings, testbed, nemesis, beganAtMs);
    const healedAtMs = monotonicMs();
    gate?.stop();
    const [final] = await Promise.all([quiesce(settings, testbed, workload, nemesis), changing]);
    const endedAtMs = monotonicMs();
    return {
      seed,
      nodes,
      kinds: kinds.filter((kind) => reasonToSkip(testbed, kind) === undefined),
      skipped: skippedOf(testbed, kinds),
      beganAtMs,
      healedAtMs,
      endedAtMs,
      stable: stableTime(observer, healedAtMs, endedAtMs),
      faults: nemesis.records,
      samples: observer.samples,
      broken: [...nemesis.broken, ...observer.violations],
      ...final,
      replay,
    };
  } finally {
    clearInterval(timer);
  }
}

async function runRounds(
  settings: CampaignSettings,
  testbed: Testbed,
  nemesis: Nemesis,
  beganAtMs: number,
): Promise<void> {
  const { seed, nodes, schedule, durationMs, signal, log } = settings;
  const skipped = skippedOf(testbed, settings.kinds);
  for (const { kind, reason } of skipped) log(`skipped: ${kind}, as ${reason}`);
  const kinds = settings.kinds.filter((kind) => reasonToSkip(testbed, kind) === undefined);
  if (kinds.length === 0) return;
  for (const round of schedule({ seed, nodes, kinds })) {
    if (signal.aborted) return;
    await nemesis.runRound(round);
    const kills = nemesis.records.filter(({ kind }) => kind === 'killLeader').length;
    const enough = settings.kills !== undefined && kills >= settings.kills;
    if (enough || nemesis.broken.length > 0) return;
    if (monotonicMs() - beganAtMs > durationMs) return;
  }
}

/** Waits until all writes resolve, abandoned instances expire and all watchers catch up. */
async function quiesce(
  { signal }: CampaignSettings,
  testbed: Testbed,
  workload: Workload,
  nemesis: Nemesis,
): Promise<Pick<RunRecord, 'finals' | 'hashes'>> {
  if (signal.aborted) return { finals: [], hashes: {} };
  try {
    await untilHealthy(testbed, signal);
    await workload.settle();
    await delay(settleMs);
    return await readFinals(testbed);
  } catch (error) {
    const broken =
      error instanceof ViolationError ? error : new ViolationError('G15', String(error));
    nemesis.broken.push(findingOf('settling', broken));
    return { finals: [], hashes: {} };
  }
}

function reasonToSkip(testbed: Testbed, kind: FaultKind): string | undefined {
  const missing = faults[kind].needs.find((capability) => testbed.missing.has(capability));
  return missing === undefined ? undefined : testbed.missing.get(missing);
}

function skippedOf(testbed: Testbed, kinds: readonly FaultKind[]): RunRecord['skipped'] {
  return kinds.flatMap((kind) => {
    const reason = reasonToSkip(testbed, kind);
    return reason === undefined ? [] : [{ kind, reason }];
  });
}

/** Returns undefined if the term changed in the interval or none was observed. */
function stableTime(observer: Observer, fromMs: number, toMs: number): RunRecord['stable'] {
  const terms = new Set(
    observer.samples.filter(({ atMs }) => atMs >= fromMs).flatMap(({ term }) => term ?? []),
  );
  return terms.size === 1 ? { fromMs, toMs } : undefined;
}

function progressOf(
  beganAtMs: number,
  workload: Workload,
  observer: Observer,
  nemesis: Nemesis,
): Progress {
  const { acknowledged, unknown, resumes } = workload.progress;
  const leaders = observer.samples.slice(-10).filter(({ role }) => role === 'LEADER');
  return {
    elapsedMs: monotonicMs() - beganAtMs,
    acknowledged,
    unknown,
    resumes,
    injected: nemesis.records.length,
    leader: leaders.at(-1)?.node ?? 'no node',
    active: nemesis.active,
  };
}
