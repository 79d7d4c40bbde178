// Lets a command recognize its removed options, so that an error can name the upgrade step.
import { type Command, Option } from 'commander';
import {
  checkRemovedOption,
  type RemovedOption,
  removedOptionsOf,
} from '../../../shared/config/removed-options.ts';
import type { CliContext } from '../context.ts';

export function addRemovedOptions(
  command: Command,
  owner: RemovedOption['command'],
  context: CliContext,
): void {
  for (const removed of removedOptionsOf(owner)) {
    const option = new Option(`${removed.flag} [value]`).hideHelp();
    command.addOption(option).hook('preAction', () => {
      const value: unknown = command.getOptionValue(option.attributeName());
      if (value !== undefined) context.warn(checkRemovedOption(removed, removed.flag, value));
    });
  }
}
