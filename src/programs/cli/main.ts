#!/usr/bin/env node
// The program's entry point. Only the modules in this directory access the process's environment
// and arguments; lower layers get them injected.
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { softwareVersion } from '../../shared/package/software-version.ts';

// An older Node must be able to load the imports above, to get this far.
const MIN_NODE = { major: 26, minor: 1 };
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < MIN_NODE.major || (major === MIN_NODE.major && minor < MIN_NODE.minor)) {
  process.stderr.write(
    `rollcall needs Node ${MIN_NODE.major}.${MIN_NODE.minor} or newer, but ${process.execPath} is ${process.version}: upgrade Node\n`,
  );
  // After this code, the systemd unit does not restart a node.
  process.exit(EXIT.usage);
}

// By default SIGUSR1 opens Node's inspector, which runs any code for any local user, and SIGUSR2
// terminates the process. Log rotation scripts send both. `rollcall run` adds listeners that
// forward them to its program.
for (const signal of ['SIGUSR1', 'SIGUSR2']) process.on(signal, () => undefined);
// These commands reload on SIGHUP. While they are still loading, it would terminate them, which
// systemd takes for a clean exit.
if (['server', 'proxy', 'agent', 'mirror'].includes(process.argv[2] ?? ''))
  process.on('SIGHUP', () => undefined);

const args = process.argv.slice(2);

async function run(): Promise<void> {
  const { processContext } = await import('./process-context.ts');
  const { runProgram } = await import('./program.ts');
  const code = await runProgram(args, processContext(), softwareVersion());
  // Flush stdout and exit without waiting for in-flight work, such as a closing stream.
  process.stdout.write('', () => process.exit(code));
}

// The version needs no command parser.
if (['--version', '-V'].includes(args.join(' ')))
  process.stdout.on('error', () => undefined).write(`${softwareVersion()}\n`);
else void run();
