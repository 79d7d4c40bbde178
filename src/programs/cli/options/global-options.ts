// Global options may precede the command, as in `alias rc='rollcall --endpoints a:7400 --namespace
// prod'`.
import type { Command } from 'commander';

/** Maps each global option to whether it takes a value. */
const GLOBAL_OPTIONS: ReadonlyMap<string, boolean> = new Map([
  ['--endpoints', true],
  ['--namespace', true],
  ['--timeout-ms', true],
  ['--tls-ca', true],
  ['--tls-cert', true],
  ['--tls-key', true],
  ['--token-file', true],
  ['--json', false],
  ['--output', true],
  ['--all-namespaces', false],
  ['-n', true],
  ['-o', true],
  ['-A', false],
]);

/**
 * Moves global options to just after the command. If the user also gave the same option after the
 * command, that occurrence takes precedence.
 */
export function moveGlobalOptions(args: readonly string[], program: Command): readonly string[] {
  const path: string[] = [];
  const options: (readonly string[])[] = [];
  let command = program;
  let at = 0;
  while (at < args.length && (command === program || command.commands.length > 0)) {
    const arg = args[at] ?? '';
    const end = at + optionLength(arg);
    if (end === at) {
      const next = command.commands.find((known) => known.name() === arg);
      if (next === undefined) break;
      command = next;
      path.push(arg);
      at += 1;
    } else {
      // Only the short form means the output format in every command.
      options.push([arg.replace(/^--output/, '-o'), ...args.slice(at + 1, end)]);
      at = end;
    }
  }
  // Drop the options if the command is incomplete, so that help or the command error is shown.
  const isComplete = command !== program && command.commands.length === 0;
  const kept = isComplete ? options.filter((option) => appliesTo(command, option)) : [];
  return [...path, ...kept.flat(), ...args.slice(at)];
}

/** The first argument that is neither a global option nor its value. */
export function commandName(args: readonly string[]): string | undefined {
  let at = 0;
  while (optionLength(args[at]) > 0) at += optionLength(args[at]);
  return args[at];
}

/** The number of arguments of the global option that starts with `arg`, or 0 if it is none. */
function optionLength(arg = ''): number {
  const takesValue = GLOBAL_OPTIONS.get(flagOf(arg));
  if (takesValue === undefined) return 0;
  return takesValue && arg === flagOf(arg) ? 2 : 1;
}

/** The flag without an attached value, as in `--namespace=prod` or `-nprod`. */
const flagOf = (arg: string): string => /^(?:--[^=]*|-.)/.exec(arg)?.[0] ?? '';

/**
 * True if the global option should be passed to the command. Connection options are dropped if the
 * command does not support them. The output options and -A are always passed, so that they are
 * reported if unsupported.
 */
function appliesTo(command: Command, [arg = '']: readonly string[]): boolean {
  const flag = flagOf(arg);
  if (['--json', '-o', '--all-namespaces', '-A'].includes(flag)) return true;
  return command.options.some(({ long, short }) => long === flag || short === flag);
}
