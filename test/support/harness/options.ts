// Parses the command line of a fault suite.
import { Command, InvalidArgumentError, Option } from 'commander';
import { integerArg } from '../../../src/programs/cli/options/client-options.ts';
import type { Capability } from './environments/testbed.ts';
import { missingInContainers } from './environments/container-testbed.ts';
import { faultKinds, faults } from './faults/catalog.ts';
import type { FaultKind } from './faults/consequences.ts';

/** The definition of a fault suite. */
export interface Suite {
  /** The command as typed, including any separator before its options. */
  readonly command: string;
  readonly about: string;
  /** `drawn`: random faults for a given time. `inTurn`: each fault once. */
  readonly schedule: 'drawn' | 'inTurn';
  /** The settings for `--quick`: the most important faults. */
  readonly quick: { readonly kinds: readonly FaultKind[]; readonly minutes: number };
}

const GRPC_SERVERS = ['builtin', 'grpc-js', 'mixed'] as const;
export type GrpcServers = (typeof GRPC_SERVERS)[number];

export interface FaultOptions {
  readonly suite: Suite;
  readonly minutes: number;
  readonly kinds: readonly FaultKind[];
  readonly seed: number;
  readonly nodes: number;
  readonly kills: number | undefined;
  readonly report: string | undefined;
  readonly keep: string | undefined;
  readonly main: string | undefined;
  /** A separate run for each fault. */
  readonly each: boolean;
  /** Nodes in containers instead of processes. */
  readonly compose: boolean;
  /** Nodes and clients use TLS. */
  readonly secure: boolean;
  readonly grpcServer: GrpcServers;
  readonly json: boolean;
}

/** One run of the command. */
export interface Plan {
  readonly seed: number;
  /** undefined: until every fault has been injected. */
  readonly minutes: number | undefined;
  readonly kinds: readonly FaultKind[];
}

const composeQuick = [
  'killLeader',
  'pauseLeader',
  'disconnectLeader',
  'rollingUpgrade',
] as const satisfies readonly FaultKind[];

const longMinutes = 4;

/** What each kind of testbed never supports. Faults that the host lacks are skipped at run time. */
const unsupported = {
  processes: new Set<Capability>(['cable', 'release']),
  containers: new Set<Capability>(missingInContainers.keys()),
};

/** All faults that this kind of testbed supports. */
function supportedKinds(compose: boolean): readonly FaultKind[] {
  const lacks = compose ? unsupported.containers : unsupported.processes;
  return faultKinds.filter(
    (kind) => !faults[kind].needs.some((capability) => lacks.has(capability)),
  );
}

function positive(text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new InvalidArgumentError('must be a number above 0.');
  return value;
}

const anyNumber = integerArg(0, Number.MAX_SAFE_INTEGER);

function parseKinds(text: string): readonly FaultKind[] {
  const names = text.split(',').map((name) => name.trim());
  const kinds = names.map((name) => {
    const kind = faultKinds.find((known) => known === name);
    if (kind === undefined) {
      throw new InvalidArgumentError(`"${name}" is not one of ${faultKinds.join(', ')}.`);
    }
    return kind;
  });
  return [...new Set(kinds)];
}

interface Parsed {
  readonly quick?: boolean;
  readonly minutes?: number;
  readonly faults?: readonly FaultKind[];
  readonly seed: number;
  readonly nodes: string;
  readonly kills?: number;
  readonly report?: string;
  readonly keep?: string;
  readonly main?: string;
  readonly each?: boolean;
  readonly compose?: boolean;
  readonly secure?: boolean;
  readonly grpcServer: GrpcServers;
  readonly json?: boolean;
}

/** Exits with 0 after --help and with 2 on a usage error. */
export async function parseOptions(suite: Suite, argv: readonly string[]): Promise<FaultOptions> {
  const { quick, schedule } = suite;
  const isRandom = schedule === 'drawn';
  const quickHelp = `${isRandom ? `${quick.minutes} minutes of ` : ''}${quick.kinds.join(', ')}`;
  const command = new Command(suite.command).description(suite.about).option('--quick', quickHelp);
  if (isRandom) {
    command
      .option('--minutes <n>', `how long to inject faults (default: ${longMinutes})`, positive)
      .option('--each', 'run each fault separately for --minutes, then print a table')
      .option('--kills <n>', 'stop after this many leader kills', anyNumber);
  }
  command
    .option('--faults <names>', 'comma-separated faults to inject', parseKinds)
    .option('--seed <n>', 'seed for the fault schedule and the workload', anyNumber, 1)
    .addOption(new Option('--nodes <n>', 'cluster size').choices(['3', '5']).default('3'))
    .option('--compose', 'run the nodes in containers (docker-compose.cluster.yml)')
    .option('--secure', 'use mutual TLS for nodes and clients')
    .addOption(
      new Option('--grpc-server <name>', 'for client ports; mixed: grpc-js on n1, n3 and n5')
        .choices(GRPC_SERVERS)
        .default('builtin'),
    )
    .option('--report <file>', 'write the HTML report of the last run to this file')
    .option('--keep <dir>', 'keep all histories in this directory')
    .option('--main <file>', 'the program to run, instead of the one just built')
    .option('--json', 'print the result as JSON on stdout, everything else on stderr')
    .addHelpText(
      'after',
      `\nFaults: ${faultKinds.join(', ')}\n\nWith --compose: ${supportedKinds(true).join(', ')}\n\n${exitCodes}`,
    )
    .allowExcessArguments(false)
    .exitOverride((error) => {
      process.exit(error.exitCode === 0 ? 0 : 2);
    });
  await command.parseAsync([...argv]);
  const parsed = command.opts<Parsed>();
  const isQuick = parsed.quick === true;
  const compose = parsed.compose === true;
  if (compose && parsed.nodes !== '3') command.error('error: the compose file has 3 nodes');
  if (compose && parsed.main !== undefined) {
    command.error('error: --compose runs the image of this checkout, not --main');
  }
  if (compose && parsed.secure === true) {
    command.error('error: --secure is not supported with --compose');
  }
  if (compose && parsed.grpcServer === 'mixed') {
    command.error(
      'error: --compose runs the same gRPC server on all nodes: choose builtin or grpc-js',
    );
  }
  const quickKinds = compose ? composeQuick : quick.kinds;
  return {
    suite,
    minutes: parsed.minutes ?? (isQuick ? quick.minutes : longMinutes),
    kinds: parsed.faults ?? (isQuick ? quickKinds : supportedKinds(compose)),
    seed: parsed.seed,
    nodes: Number(parsed.nodes),
    kills: parsed.kills,
    report: parsed.report,
    keep: parsed.keep,
    main: parsed.main,
    each: parsed.each === true,
    compose,
    secure: parsed.secure === true,
    grpcServer: parsed.grpcServer,
    json: parsed.json === true,
  };
}

/** The command that replays only this run. */
export function replayLine(
  { suite, nodes, compose, secure, grpcServer }: FaultOptions,
  { seed, minutes, kinds }: Plan,
): string {
  const where = `${compose ? '--compose ' : ''}${secure ? '--secure ' : ''}`;
  const server = grpcServer === 'builtin' ? '' : `--grpc-server ${grpcServer} `;
  const base = `${suite.command} ${where}${server}--seed ${seed} --nodes ${nodes}`;
  const length = minutes === undefined ? '' : ` --minutes ${minutes}`;
  return `${base} --faults ${kinds.join(',')}${length}`;
}

const exitCodes = `Exit codes: 0 clean, 1 violation, 2 usage error, 3 inconclusive: too little happened, or a fault had no effect,
4 the harness failed or no cluster started (no verdict), 130 interrupted.
Network, power, slow disks and clocks need root and Linux: otherwise those faults are listed as skipped.
--compose needs Linux, root, a Docker engine with compose, and the ports 7400, 7410 and 7420 of loopback.`;
