// Builds the command tree, runs a command line and reports errors.
import { Command, CommanderError } from 'commander';
import { ConfigError } from '../../shared/config/config-error.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import type { AddCommands } from './commands/all.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { ALIAS_HELP, resolveAliases } from './options/flag-aliases.ts';
import { commandName, moveGlobalOptions } from './options/global-options.ts';
import { expandArgs } from './options/home-expansion.ts';
import { applyDefaultNamespace } from './options/default-namespace.ts';
import { separateProgramArguments } from './run/program-arguments.ts';
import { rejectTokenArguments } from './options/token-arguments.ts';
import { nearestWord } from '../../shared/text/nearest-word.ts';
import { printable } from '../../shared/text/printable.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import { useLocalNode } from './options/local-node.ts';
import { rejectOnWindows } from './windows.ts';

function createProgram(context: CliContext, version: string, addCommands: AddCommands): Command {
  const program = new Command('rollcall');
  program
    .description(
      'A service registry with health checks and streaming watches, replicated with Raft.',
    )
    .version(version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .addHelpCommand(
      new Command('help')
        .argument('[command]')
        .description('show help for a command')
        .helpGroup('Shell:'),
    )
    .usage('[command] [options]')
    .addHelpText(
      'after',
      `\n--endpoints, --timeout-ms, -n, -A, -o and --json may also precede the command.\n${ALIAS_HELP}`,
    )
    .exitOverride()
    .configureHelp({ showGlobalOptions: false, helpWidth: 110 })
    .configureOutput({
      writeOut: (text) => context.print(text.trimEnd()),
      // Discard Commander's error output: runProgram reports every error itself, in one line.
      writeErr: () => undefined,
    });
  program.hook('preAction', (_program, command) => rejectOnWindows(command, context));
  addCommands(program, context);
  // After the hooks of the commands, which may set the namespace.
  program.hook('preAction', (_program, command) => applyDefaultNamespace(command, context));
  program.hook('preAction', (_program, command) => useLocalNode(command, context));
  applyDefaults(program.commands);
  return program;
}

/** Applies the common settings to every command, recursively. */
function applyDefaults(commands: readonly Command[]): void {
  for (const command of commands) {
    command.helpOption('-h, --help', 'show help').helpCommand(false).exitOverride();
    applyDefaults(command.commands);
  }
}

/**
 * Runs a command line (argv without executable and script) and resolves to the exit code. Every
 * failure is reported in one line.
 */
export async function runProgram(
  args: readonly string[],
  context: CliContext,
  version: string,
): Promise<number> {
  const program = createProgram(context, version, await commandsFor(args));
  try {
    rejectInvalidEncoding(args);
    const ordered = moveGlobalOptions(helpTopic(args, program), program);
    const paths = expandArgs(
      resolveAliases(separateProgramArguments(ordered, program), program),
      context.environment['HOME'],
    );
    rejectTokenArguments(paths);
    await program.parseAsync([...paths], { from: 'user' });
    return EXIT.done;
  } catch (error) {
    return reportFailure(withAdvice(error, program, args), context);
  }
}

/**
 * Loads only the command that runs. `server` and `agent` also omit the hooks that they do not use,
 * so that the process does not keep that code in memory for its lifetime.
 */
async function commandsFor(args: readonly string[]): Promise<AddCommands> {
  const [first] = args;
  if (first === 'server') return (await import('./commands/server.ts')).addServer;
  if (first === 'agent') return (await import('./commands/agent.ts')).addOnlyAgent;
  return (await import('./commands/all.ts')).loadCommands(commandName(args));
}

function withAdvice(error: unknown, program: Command, args: readonly string[]): unknown {
  if (!(error instanceof CommanderError)) return error;
  if (error.code === 'commander.missingMandatoryOptionValue')
    return misspelledOptionError(program, args) ?? error;
  if (error.code === 'commander.unknownCommand') return withSynonymHint(error, program, args);
  if (error.code !== 'commander.excessArguments') return error;
  // Commander lists the arguments, and one of them may be a secret.
  error.message = error.message.replace(/(?<=but got \d+): .*/s, '.');
  return withServiceHint(error, program);
}

/** Command names used by other tools, which are too different from ours for typo matching. */
const COMMAND_SYNONYMS: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(?:delete|del|rm|remove|drop)$/, ['revoke', 'remove', 'deregister']],
  [/^(?:add|new|make|issue|grant|create)$/, ['create', 'issue', 'add', 'register']],
  [/^(?:ls|list|show|ps)$/, ['list', 'services']],
  [/^(?:update|edit|set|renew)$/, ['change', 'set-status']],
  [/^(?:log|logs|audit|journal|events)$/, ['history']],
  [/^(?:why|describe)$/, ['explain']],
  [/^(?:health|info|cluster)$/, ['status']],
];

function withSynonymHint(
  error: CommanderError,
  program: Command,
  args: readonly string[],
): CommanderError {
  const [, typed = ''] = /'(.*?)'$/.exec(error.message) ?? [];
  const group = program.commands.find((one) => one.name() === args[0]) ?? program;
  const names = group.commands.map((one) => one.name());
  const [, known = []] =
    COMMAND_SYNONYMS.find(([pattern]) => pattern.test(typed.toLowerCase())) ?? [];
  const match = known.find((name) => names.includes(name));
  if (match === undefined) return error;
  return new CommanderError(
    error.exitCode,
    error.code,
    `${error.message} (Did you mean ${match}?)`,
  );
}

/** Commander reports a missing required option before an unknown one, which hides typos. */
function misspelledOptionError(program: Command, args: readonly string[]): ConfigError | undefined {
  const command = args.reduce(
    (found, arg) => found.commands.find((one) => one.name() === arg) ?? found,
    program,
  );
  const known = command.options.flatMap(({ long }) => long ?? []);
  const typed = args.map((arg) => arg.split('=')[0] ?? '').filter((arg) => /^--\w/.test(arg));
  const typo = typed.find((arg) => !known.includes(arg));
  const match = typo === undefined ? undefined : nearestWord(typo, known);
  if (match === undefined) return undefined;
  return new ConfigError(`unknown option '${typo}' (Did you mean ${match}?)`);
}

/**
 * Adds a hint to a "too many arguments" error, because some commands take the service name as an
 * argument and others as --service.
 */
function withServiceHint(error: CommanderError, program: Command): CommanderError {
  const [, name = ''] = /'(.*?)'/.exec(error.message) ?? [];
  const command = program.commands.find((known) => known.name() === name);
  if (name === 'services') {
    const hint = 'Use rollcall instances NAME to list the instances of one service.';
    return new CommanderError(error.exitCode, error.code, `${error.message} ${hint}`);
  }
  if (!command?.options.some(({ long }) => long === '--service')) return error;
  return new CommanderError(
    error.exitCode,
    error.code,
    `${error.message} Pass the service name with --service.`,
  );
}

/** Makes `help UNKNOWN` fail with the same error as the unknown command itself. */
function helpTopic(args: readonly string[], program: Command): readonly string[] {
  const [first, topic = ''] = args;
  const isUnknown = /^\w/.test(topic) && !program.commands.some((known) => known.name() === topic);
  return first === 'help' && isUnknown ? [topic] : args;
}

/**
 * Arguments that are not UTF-8 arrive with U+FFFD replacement characters, and would be stored that
 * way.
 */
function rejectInvalidEncoding(args: readonly string[]): void {
  const garbled = args.find((arg) => arg.includes('\u{fffd}'));
  if (garbled !== undefined)
    throw new ConfigError(`"${garbled}" is not valid UTF-8: set the terminal encoding to UTF-8`);
}

function reportFailure(error: unknown, context: CliContext): number {
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return EXIT.done;
    if (error.code !== 'commander.help') context.warn(`rollcall: ${oneLine(error.message)}`);
    else context.warn('rollcall: no command given, see rollcall --help');
    return EXIT.usage;
  }
  if (error instanceof ConfigError) {
    context.warn(`rollcall: ${oneLine(error.message)}`);
    return EXIT.usage;
  }
  if (error instanceof CommandFailed) {
    if (error.message !== '') context.warn(`rollcall: ${oneLine(error.message)}`);
    return error.exitCode;
  }
  const message = messageOf(error);
  context.warn(`rollcall: ${oneLine(message)}`);
  return EXIT.failed;
}

function oneLine(message: string): string {
  return printable(
    maskTokens(message)
      .replace(/^error: /, '')
      .replaceAll(/\s*\n\s*/g, ' '),
  );
}
