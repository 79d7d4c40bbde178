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
    const takesValue = GLOBAL_OPTIONS.get(arg.split('=')[0] ?? '');
    if (takesValue === undefined) {
      const next = command.commands.find((known) => known.name() === arg);
      if (next === undefined) break;
      command = next;
      path.push(arg);
      at += 1;
    } else {
      const end = at + (takesValue && !arg.includes('=') ? 2 : 1);
      options.push(args.slice(at, end));
      at = end;
    }
  }
  // Drop the options if the command is incomplete, so that help or the command error is shown.
  const isComplete = command !== program && command.commands.length === 0;
  const kept = isComplete ? options.filter((option) => appliesTo(command, option)) : [];
  return [...path, ...kept.flat(), ...args.slice(at)];
}

/**
 * True if the global option should be passed to the command. Connection options are dropped if the
 * command does not support them. --json is always passed, so that an unsupported --json is
 * reported.
 */
function appliesTo(command: Command, [arg = '']: readonly string[]): boolean {
  const name = arg.split('=')[0];
  return name === '--json' || command.options.some((option) => option.long === name);
}
