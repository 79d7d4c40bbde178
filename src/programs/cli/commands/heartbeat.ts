// `rollcall heartbeat`: renews leases once, for scripts and external heartbeat senders.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeNames,
  withClient,
} from '../options/client-options.ts';
import { referenceOf } from '../options/qualified-id.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { generationOption } from '../options/generation-option.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../../shared/text/printable.ts';

interface HeartbeatFlags extends ClientFlags {
  readonly generation?: string;
}

export function addHeartbeat(program: Command, context: CliContext): void {
  const command = program
    .command('heartbeat')
    .summary('send one heartbeat to renew the TTLs of instances')
    .argument('<id...>', 'instance ids, each optionally as NAMESPACE/ID', normalizeNames)
    .addOption(generationOption());
  addClientOptions(command, { namespace: true }).action(
    (ids: readonly string[], flags: HeartbeatFlags) => heartbeat(ids, flags, context),
  );
}

async function heartbeat(
  ids: readonly string[],
  flags: HeartbeatFlags,
  context: CliContext,
): Promise<void> {
  if (flags.generation !== undefined && ids.length > 1) {
    throw new ConfigError('--generation: requires a single instance id');
  }
  const beats = ids.map((id) => ({
    ...referenceOf(id, flags),
    generation: flags.generation ?? '0',
  }));
  await withClient(flags, context, 'idempotent', async (client) => {
    const result = await client.heartbeat({ beats });
    if (flags.json === true) context.print(jsonLine(result));
    else if (result.failures.length < ids.length) {
      const renewed = ids.length - result.failures.length;
      const leases = renewed === 1 ? 'lease' : 'leases';
      context.print(
        `renewed ${renewed} ${leases}; send the next heartbeat within ${result.heartbeat_interval_ms} ms`,
      );
    }
    if (result.failures.length === 0) return;
    const current = await currentGeneration(client, ids, flags);
    const errors = result.failures.map(({ instance_id: id }) =>
      current === undefined
        ? `${printable(id)} is not registered`
        : `--generation: ${flags.generation} does not match the current generation of ${printable(id)}, which is ${current}`,
    );
    throw new CommandFailed(errors.join(', '), EXIT.failed);
  });
}

/**
 * Looks up the generation after a failed heartbeat. Returns undefined if the instance does not
 * exist. Without --generation, that is the only possible cause, so the lookup is skipped.
 */
async function currentGeneration(
  client: RegistryClient,
  [id = '']: readonly string[],
  flags: HeartbeatFlags,
): Promise<string | undefined> {
  if (flags.generation === undefined) return undefined;
  try {
    const result = await client.getInstance(referenceOf(id, flags));
    return result.instance?.generation;
  } catch (error) {
    if (error instanceof ClientError && error.status === 'NOT_FOUND') return undefined;
    throw error;
  }
}
