// The read consistency option of the lookup commands.
import { Option } from 'commander';
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import type { Consistency } from '../../../shared/schema/gen/rollcall/v1/Consistency.ts';
import { choiceArg, type ClientFlags, withClient } from './client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';

export interface ReadFlags extends ClientFlags {
  readonly consistency?: (typeof LEVELS)[number];
  /** Only `services`, `instances` and `get` have this flag. */
  readonly atRevision?: string;
}

const LEVELS = ['linearizable', 'bounded', 'stale'] as const;

export const consistencyOption = (byDefault = 'linearizable'): Option =>
  new Option(
    '--consistency <level>',
    `read consistency (default: ${byDefault}); stale works without a quorum`,
  )
    .choices(LEVELS)
    .argParser(choiceArg(LEVELS));

export const readOptions = ({
  consistency = 'linearizable',
  atRevision = '0',
}: ReadFlags): { readonly consistency: Consistency; readonly at_revision: string } => ({
  consistency: consistency.toUpperCase() as Consistency,
  at_revision: atRevision,
});

/** Like withClient, but suggests a stale read if there is no quorum. */
export async function withReadClient<T>(
  flags: ReadFlags,
  context: CliContext,
  work: (client: RegistryClient) => Promise<T>,
  warn?: (line: string) => void,
): Promise<T> {
  try {
    return await withClient(flags, context, 'idempotent', work, warn);
  } catch (error) {
    if (!(error instanceof CommandFailed) || !(error.cause instanceof ClientError)) throw error;
    if (error.cause.reason !== 'no_quorum') throw error;
    const hint = "use --consistency stale to read a node's local state";
    throw new CommandFailed(`${error.message}; ${hint}`, error.exitCode);
  }
}
