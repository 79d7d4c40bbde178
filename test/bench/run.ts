// Runs benchmarks against real nodes on loopback:
// npm run bench -- register|watch|failover|… [--peer SYSTEM | --against COMMIT]
// A peer system or another commit runs the same workload in alternating rounds. Only the ratios are
// comparable across machines.
import { cpus } from 'node:os';
import { Command, Option } from 'commander';
import { warmUp } from './load/warm-up.ts';
import { report, type WorkloadReport } from './report.ts';
import { buildBaseline } from './targets/baseline.ts';
import { startConsulTarget } from './targets/consul.ts';
import { startEtcd } from './targets/etcd.ts';
import { type RollcallOptions, startRollcall } from './targets/rollcall.ts';
import type { Peer, Security, Target } from './targets/target.ts';
import { judge } from './verdict.ts';
import { bulk } from './workloads/bulk.ts';
import { client } from './workloads/client.ts';
import { consul, consulGo, consulWaiting } from './workloads/consul.ts';
import { crash } from './workloads/crash.ts';
import { fleet, fleetStarts, smallServices } from './workloads/fleet.ts';
import { overload, overloadHttp } from './workloads/overload.ts';
import { election } from './workloads/election.ts';
import { failover, handover, pausing } from './workloads/failover.ts';
import { hidden } from './workloads/hidden.ts';
import { massExpiry } from './workloads/mass-expiry.ts';
import { proxy } from './workloads/proxy.ts';
import { read } from './workloads/read.ts';
import { register } from './workloads/register.ts';
import { stalls } from './workloads/stalls.ts';
import { startup } from './workloads/startup.ts';
import { survival } from './workloads/survival.ts';
import { crowded, watch, watchWithGo } from './workloads/watch.ts';
import type { Round, Workload } from './workloads/workload.ts';

const workloads: readonly Workload[] = [
  register,
  watch,
  watchWithGo,
  crowded,
  failover,
  handover,
  pausing,
  survival,
  election,
  crash,
  bulk,
  read,
  startup,
  client,
  proxy,
  consul,
  consulGo,
  consulWaiting,
  hidden,
  stalls,
  fleet,
  smallServices,
  ...fleetStarts,
  overload,
  overloadHttp,
  massExpiry,
];

/** How the name of the target of `--against` begins. */
const BASELINE = 'commit ';

interface BenchOptions {
  readonly peer?: Peer;
  readonly against?: string;
  readonly againstNode?: string;
  readonly secure?: true;
  readonly security?: Security;
  readonly grpcJs?: true;
  readonly cold?: true;
  readonly seconds: string;
  readonly rounds?: string;
  readonly inFlight?: string;
  readonly json?: boolean;
  readonly verdict?: true;
}

async function measure(
  workload: Workload,
  targets: readonly Target[],
  options: {
    readonly seconds: number;
    readonly rounds: number;
    readonly inFlight: readonly number[];
    /** Replaces the targets with new clusters. If set, it runs before each round. */
    readonly restart: (() => Promise<void>) | undefined;
  },
): Promise<WorkloadReport> {
  const results = new Map<string, Round[]>(targets.map((target) => [target.name, []]));
  if (workload.warm === true && options.restart === undefined) {
    process.stderr.write(`${workload.name}: warming up\n`);
    // Together, so that no cluster is idle before its first round: V8 then shrinks its heap.
    await Promise.all(targets.map(warmUp));
  }
  for (let round = 0; round < options.rounds; round++) {
    for (const inFlight of options.inFlight) {
      await options.restart?.();
      for (const target of targets) {
        process.stderr.write(
          `${workload.name} ${inFlight}: round ${round + 1}/${options.rounds} on ${target.name}\n`,
        );
        const run = { seconds: options.seconds, inFlight, round: Date.now() % 1e9 };
        results.get(target.name)?.push(await workload.run(target, run));
      }
    }
  }
  const [, baseline = []] = [...results].find(([name]) => name.startsWith(BASELINE)) ?? [];
  const verdict = judge(workload.bounds ?? [], results.get('rollcall') ?? [], baseline);
  return { workload, results, targets: [...targets], verdict };
}

/** Appends to `targets` as they start: this build first, then the comparison target. */
async function startTargets(
  {
    nodes = 3,
    flags = [],
    nodeFlags = [],
    peers = ['etcd'],
    defaultPeer,
    ownPeers = [],
    name,
    secure: canBeSecure,
    tokens,
  }: Workload,
  options: BenchOptions,
  targets: Target[],
): Promise<void> {
  const { against, secure, security, grpcJs } = options;
  const { peer = against === undefined ? defaultPeer : undefined } = options;
  if (peer !== undefined && !peers.includes(peer)) {
    const others = peers.length === 0 ? 'no other system' : peers.join(' and ');
    throw new Error(`--peer ${peer}: ${name} runs on ${others}`);
  }
  if ((secure ?? security) !== undefined && canBeSecure !== true) {
    const supported = workloads.filter((workload) => workload.secure === true);
    throw new Error(`${name} does not support TLS: use ${supported.map((one) => one.name).join()}`);
  }
  // Build before anything is started or measured.
  const baseline = against === undefined ? undefined : buildBaseline(against);
  const start = async (own: RollcallOptions): Promise<void> =>
    void targets.push(await startRollcall({ nodes, flags, nodeFlags, tokens, security, ...own }));
  await start({});
  if (baseline !== undefined)
    await start({ name: BASELINE + against, checkout: baseline, execPath: options.againstNode });
  if (grpcJs === true) await start({ name: 'grpc-js', flags: [...flags, '--grpc-server=grpc-js'] });
  if (secure === true) {
    await start({ name: 'with TLS', security: 'mtls' });
    await start({ name: 'with TLS and tokens', security: 'mtls', tokens: true });
  }
  if (peer === 'etcd') targets.push(await startEtcd(security));
  if (peer === 'consul') targets.push(await startConsulTarget());
  for (const startPeer of against === undefined ? ownPeers : []) targets.push(await startPeer());
}

/**
 * Stops the servers if the run fails or is interrupted, so that they do not disturb the next run.
 */
function stopOnAbort(targets: readonly Target[]): void {
  const end = (exitCode: number): void => {
    void Promise.allSettled(targets.map((target) => target.stop())).then(() =>
      process.exit(exitCode),
    );
  };
  process.once('uncaughtException', (error) => {
    process.stderr.write(`${error.stack ?? error.message}\n`);
    end(1);
  });
  for (const [signal, exitCode] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const) {
    process.once(signal, () => {
      // Pending calls fail as the servers stop.
      process.removeAllListeners('uncaughtException').on('uncaughtException', () => undefined);
      end(exitCode);
    });
  }
}

async function main(names: readonly string[], options: BenchOptions): Promise<void> {
  const chosen = workloads.filter((workload) => names.includes(workload.name));
  if (chosen.length !== new Set(names).size) {
    throw new Error(
      `unknown benchmark; there are: ${workloads.map(({ name }) => name).join(', ')}`,
    );
  }
  const reports: WorkloadReport[] = [];
  const targets: Target[] = [];
  stopOnAbort(targets);
  for (const workload of chosen) {
    const stop = async (): Promise<void> => {
      for (const target of targets.splice(0)) await target.stop();
    };
    const restart = (): Promise<void> =>
      stop().then(() => startTargets(workload, options, targets));
    try {
      await restart();
      const inFlight = options.inFlight?.split(',').map(Number) ?? workload.inFlight;
      reports.push(
        await measure(workload, targets, {
          seconds: Number(options.seconds),
          rounds: Number(options.rounds ?? workload.rounds ?? 3),
          inFlight,
          restart: (options.cold ?? workload.cold) && restart,
        }),
      );
    } finally {
      await stop();
    }
  }
  const host = `${cpus().length} cores, ${cpus()[0]?.model ?? '?'}, Node ${process.versions.node}`;
  const args = process.argv.slice(2).filter((arg) => arg !== '--json');
  const command = `npm run bench -- ${args.join(' ')}`;
  process.stdout.write(report(reports, { host, command, json: options.json === true }));
  for (const { workload, results, verdict } of reports) {
    const isUnjudged = options.verdict === true && !verdict.isComplete;
    if (isUnjudged)
      process.stderr.write(`${workload.name} has no verdict: it needs bounds, or --against\n`);
    const isVoid = [...results.values()].flat().some((round) => round.void);
    if (isUnjudged || isVoid || verdict.failures.length > 0) process.exitCode = 1;
  }
}

await new Command('npm run bench --')
  .description(workloads.map(({ name, summary }) => `${name}: ${summary}`).join('\n'))
  .argument('<name...>', 'benchmarks to run')
  .addOption(
    new Option('--peer <system>', 'also run the workload on this system').choices([
      'etcd',
      'consul',
    ]),
  )
  .option('--against <commit>', 'also run the workload on a build of this commit')
  .option('--against-node <path>', 'the Node executable for that build')
  .option('--secure', 'also run the workload with TLS, and with TLS and access tokens')
  .addOption(
    new Option(
      '--security <kind>',
      'on all systems: mTLS, or TLS and tokens as after init',
    ).choices(['mtls', 'init']),
  )
  .option('--grpc-js', 'also run the workload with --grpc-server grpc-js')
  .option('--cold', 'start new clusters for each round, and do not warm them up')
  .option('--seconds <n>', 'length of one round', '5')
  .option(
    '--rounds <n>',
    'alternating rounds per system; the median is reported (default: 3; 1 for election)',
  )
  .option(
    '--in-flight <list>',
    'callers (watchers, kills, leases, runs) instead of the defaults, as 1,16',
  )
  .option('--verdict', 'also exit with 1 if a workload has no bounds, or cannot check one')
  .option('--json', 'print JSON')
  .action(main)
  .parseAsync();
