// `rollcall run`: keeps a program registered while it runs, and drains it before stopping it.
import { constants } from 'node:os';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { advertisedHost, type RegistryClient, type InstanceSpec } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import {
  addClientOptions,
  type ClientFlags,
  durationArg,
  spreadOf,
  withClient,
} from '../options/client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { groupOptions, RUN_GROUPS } from '../options/help-groups.ts';
import { withDefaultTtl } from '../options/instance-input.ts';
import {
  addInstanceOptions,
  readInstances,
  type InstanceSourceFlags,
} from '../options/instance-options.ts';
import { rejectIfElected } from '../run/election-warning.ts';
import { ServiceLifecycle } from '../run/service.ts';
import { checkSingle, runSingle } from '../run/single.ts';
import { Supervisor } from '../run/supervisor.ts';

const EXAMPLE = 'rollcall run --service payment --port 8080 -- node server.js';

interface RunFlags extends ClientFlags, InstanceSourceFlags {
  readonly restart: boolean;
  readonly ifAbsent?: true;
  readonly drainMs: number;
  readonly minDrain: number;
  readonly waitForSuccessor?: number;
  readonly portWait?: number;
  readonly stopSignal?: NodeJS.Signals;
  readonly killAfter?: number;
}

/**
 * Default of --drain-ms. Container engines send SIGKILL 10 s after SIGTERM, and the program needs
 * part of that time to shut down. A disconnected watcher delays the drain for 5 s.
 */
const DRAIN_MS = 7000;
const MAX_TIMEOUT_MS = 3_600_000;
/** Signals that suspend or resume a process, and so are invalid for --stop-signal. */
const JOB_CONTROL = new Set(['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU', 'SIGCONT']);

export function addRun(rootCommand: Command, context: CliContext): void {
  const command = rootCommand
    .command('run')
    .summary('run a program and keep it registered while it runs')
    .usage('[options] -- <program> [arguments...]')
    .description(
      'Start a program and register it once it accepts connections, or immediately if --check ' +
        'is set.\n' +
        'On SIGTERM, SIGINT or SIGQUIT, deregister the instance, wait for it to drain, ' +
        'then forward the signal. A second signal is forwarded immediately. Exits with the ' +
        "program's exit code.",
    )
    .argument('[program...]', 'program to run, followed by its arguments');
  addInstanceOptions(
    command,
    'IP address or host name (default: the local address used to reach the registry)',
  );
  addLifecycleOptions(command);
  groupOptions(command, RUN_GROUPS);
  addClientOptions(command, { namespace: true }).action(
    (args: readonly string[], flags: RunFlags) => run(args, flags, context),
  );
}

function addLifecycleOptions(command: Command): void {
  const duration = durationArg('milliseconds', 0, MAX_TIMEOUT_MS);
  command
    .addOption(
      new Option(
        '--single',
        'keep one instance of the service active: start this command on several hosts, and one runs the program while the others stand by. The program gets ROLLCALL_FENCING_TOKEN. If it exits, this process becomes a standby. --port is optional, and the default TTL is 10s',
      ).conflicts(['ifAbsent', 'waitForSuccessor']),
    )
    .option(
      '--no-restart',
      "with --single, exit instead of becoming a standby. The exit code is the program's, or 1 if its check has failed",
    )
    .option('--if-absent', 'exit if the id is already in use, instead of taking it over')
    .addOption(
      new Option(
        '--drain-ms <n>',
        'maximum time to wait for watchers to stop using the instance; 0 disables draining',
      )
        .argParser(duration)
        .default(DRAIN_MS),
    )
    .option(
      '--port-wait <time>',
      'make the instance healthy after this long even if its local port refuses connections, as behind a port redirect; with --single and --check, the time for the check to pass',
      duration,
    )
    .option(
      '--min-drain <time>',
      'keep the program running at least this long after deregistering, for clients that poll',
      duration,
      0,
    )
    .option(
      '--wait-for-successor <time>',
      'as the last instance of a protected service, keep serving up to this long after a stop signal, and exit with 1 if no other instance is healthy by then',
      duration,
    )
    .option(
      '--stop-signal <signal>',
      'signal that stops the program, such as SIGQUIT (default: the signal received)',
      signalName,
    )
    .option(
      '--kill-after <time>',
      'send SIGKILL if the program is still running this long after the stop signal',
      duration,
    );
}

/** Accepts a name with or without SIG, in any case, or a number. */
function signalName(text: string): NodeJS.Signals {
  const wanted = text.trim().toUpperCase();
  const [name] =
    Object.entries(constants.signals).find(([fullName, number]) =>
      [fullName, fullName.slice(3), String(number)].includes(wanted),
    ) ?? [];
  if (name !== undefined && !JOB_CONTROL.has(name)) return name as NodeJS.Signals;
  throw new InvalidArgumentError('It must be a signal that stops a program, such as SIGTERM.');
}

async function run(args: readonly string[], flags: RunFlags, context: CliContext): Promise<void> {
  if ((args[0] ?? '') === '') {
    throw new ConfigError(`no program to run: put it after --, as in ${EXAMPLE}`);
  }
  if (flags.json === true) {
    throw new ConfigError('--json: not supported by run, because the program uses standard output');
  }
  if (!flags.restart && !flags.single) {
    throw new ConfigError('--no-restart: needs --single; without it, run exits with its program');
  }
  if (flags.file === '-') {
    throw new ConfigError('--file: run cannot read standard input, because the program uses it');
  }
  // Standard output belongs to the program, so a closed pipe must not stop this process.
  context.ignoreClosedOutput();
  const log = (line: string): void => context.warn(`rollcall: ${line}`);
  const { file, host } = flags;
  const instancesFor = (ownHost: string): readonly InstanceSpec[] =>
    readInstances((file ?? host) ? flags : { ...flags, host: ownHost }, context).map((one) =>
      flags.single ? one : withDefaultTtl(one),
    );
  // Validate the instances before starting anything.
  const initial = instancesFor('localhost');
  if (flags.single) checkSingle(initial, args);
  const work = async (client: RegistryClient): Promise<number> => {
    // Default to the local address used to reach the registry, so that the registry's other clients
    // can reach this host too.
    const instances = async (): Promise<readonly InstanceSpec[]> =>
      (file ?? host) ? initial : instancesFor(await advertisedHost('::', client));
    const ifAbsent = flags.ifAbsent === true;
    const service = {
      client,
      instances,
      ifAbsent,
      portWaitMs: flags.portWait,
      context,
      log,
    };
    const { drainMs, minDrain: minDrainMs, stopSignal, killAfter: killAfterMs } = flags;
    const options = {
      drainMs,
      minDrainMs,
      stopSignal,
      killAfterMs,
      successorMs: flags.waitForSuccessor,
    };
    if (flags.single) return runSingle(args, service, { ...options, once: !flags.restart });
    await rejectIfElected(client, initial);
    const supervisor = new Supervisor(new ServiceLifecycle(service), options, context, log);
    context.host.onSignal((signal) => supervisor.onSignal(signal));
    return supervisor.run(args, initial[0]?.service_name);
  };
  let spread: number | undefined;
  try {
    spread = spreadOf(undefined, context);
  } catch (error) {
    // The variable may be meant for the program.
    log(messageOf(error));
  }
  const exitCode = await withClient({ ...flags, spread }, context, 'write', work, log);
  // No message: the program reports its own errors.
  if (exitCode !== 0) throw new CommandFailed('', exitCode);
}
