// Finds the flags that were set explicitly on the command line.
import type { Command } from 'commander';

/** Maps flag names such as `node-id` to their values. Defaults are excluded. */
export function explicitFlags(command: Command): ReadonlyMap<string, string | boolean> {
  const given = new Map<string, string | boolean>();
  for (const option of command.options) {
    const name = option.attributeName();
    if (command.getOptionValueSource(name) !== 'cli') continue;
    given.set(option.name(), command.getOptionValue(name) as string | boolean);
  }
  return given;
}
