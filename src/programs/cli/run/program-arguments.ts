// Splits `rollcall run … server --port 3000`: the first non-option argument is the program, and the
// rest are its arguments.
import type { Command } from 'commander';
import { optionOf } from '../options/flag-aliases.ts';

/** Inserts -- before the program if it is missing. Other commands are unchanged. */
export function separateProgramArguments(
  args: readonly string[],
  rootCommand: Command,
): readonly string[] {
  const run = rootCommand.commands.find((command) => command.name() === 'run');
  if (run === undefined || args[0] !== 'run') return args;
  let at = 1;
  while (at < args.length) {
    const arg = args[at] ?? '';
    if (arg === '--') return args;
    if (!arg.startsWith('-')) return [...args.slice(0, at), '--', ...args.slice(at)];
    at += optionOf(run, arg)?.required === true ? 2 : 1;
  }
  return args;
}
