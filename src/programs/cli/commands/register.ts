// `rollcall register`: registers one instance or a file of instances. With --keep, it sends
// heartbeats until stopped.
import { type Command, Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import {
  advertisedHost,
  register as registerOnce,
  type RegisterResult,
  type InstanceSpec,
} from '../../../client/index.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import {
  addClientOptions,
  type ClientFlags,
  newRequestId,
  withClient,
} from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { needsNoHeartbeat, stableIds, withDefaultTtl } from '../options/instance-input.ts';
import {
  addInstanceOptions,
  readInstances,
  type InstanceSourceFlags,
} from '../options/instance-options.ts';
import { jsonLine } from '../output/json-output.ts';
import { keepRegistered } from '../keep-registered.ts';
import { untilReachable } from '../until-reachable.ts';
import { printable } from '../../../shared/text/printable.ts';

interface RegisterFlags extends ClientFlags, InstanceSourceFlags {
  readonly keep?: true;
  readonly ifAbsent?: true;
}

export function addRegister(program: Command, context: CliContext): void {
  const command = program
    .command('register')
    .summary('register an instance, or all instances in a file')
    .description(
      'Register an instance. Registering it again updates it, or only renews its TTL if ' +
        'nothing changed.\n' +
        'Without heartbeats, the instance is removed when its TTL expires; ' +
        '--keep keeps running and sends them.\n' +
        'With --check, health checks replace heartbeats, unless --ttl-ms is also set.',
    );
  addInstanceOptions(
    command,
    'IP address or host name (default with --keep: the local address used to reach the registry)',
  )
    .addOption(
      new Option('--permanent', 'no TTL: stay registered until deregistered').conflicts('ttlMs'),
    )
    .option('--keep', 'keep running and send heartbeats; deregister on SIGINT or SIGTERM')
    .option('--if-absent', 'fail if the id is already in use, instead of taking it over');
  addClientOptions(command, { namespace: true }).action((flags: RegisterFlags) =>
    register(flags, context),
  );
}

async function register(flags: RegisterFlags, context: CliContext): Promise<void> {
  // Without --keep, the command often runs on another host than the instance.
  const detectsHost = flags.keep === true && (flags.file ?? flags.host) === undefined;
  const keptAt = (host: string): readonly InstanceSpec[] =>
    readInstances(detectsHost ? { ...flags, host } : flags, context).map(withDefaultTtl);
  let instances =
    flags.keep === true ? keptAt('localhost') : readInstances(flags, context, stableIds(context));
  const ifAbsent = flags.ifAbsent === true;
  if (ifAbsent && instances.length > 1) {
    throw new ConfigError(
      `--if-absent: requires a single instance, but --file has ${instances.length}`,
    );
  }
  const onRegistered = (registered: RegisterResult): void => {
    const json = flags.json === true;
    context.print(
      json
        ? jsonLine({ ...registered.response, ...idFields(instances) })
        : describeResult(instances, registered, flags),
    );
    for (const line of replacedWarnings(registered, flags.ifAbsent === true)) context.warn(line);
  };
  await withClient(flags, context, 'write', async (client) => {
    if (flags.keep === true) {
      context.ignoreClosedOutput();
      if (detectsHost) {
        const host = await untilReachable(
          () => advertisedHost('::', client),
          context.runtime,
          context.interruption(),
          (error) => {
            if (error.fate === 'final') throw error;
            context.warn(`not registered yet, waiting: ${error.message}`);
          },
        );
        if (host === undefined) return;
        instances = keptAt(host);
      }
      await keepRegistered(client, instances, context, {
        json: flags.json === true,
        ifAbsent,
        onRegistered,
      });
    } else {
      using _ = context.progress('registering');
      onRegistered(await registerOnce(client, instances, newRequestId(context), { ifAbsent }));
    }
  });
}

/** The ids for --json output. The response omits them, and the CLI may have generated them. */
function idFields(instances: readonly InstanceSpec[]): object {
  const ids = instances.map((instance) => instance.instance_id);
  return ids.length === 1 ? { instance_id: ids[0] } : { instance_ids: ids };
}

/** The output names this many instances and counts the rest; --json lists them all. */
const MAX_LISTED = 10;

function describeResult(
  instances: readonly InstanceSpec[],
  { response, generations, intervalMs }: RegisterResult,
  flags: RegisterFlags,
): string {
  const named = instances.slice(0, MAX_LISTED).map(({ instance_id: id }) => printable(id));
  const next = heartbeatHint(instances, flags, intervalMs);
  if (instances.length === 1) {
    return `registered ${named.join()}, generation ${generations.join()}; ${next}`;
  }
  const more = instances.length - named.length;
  const ids = `${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  return `registered ${instances.length} instances at revision ${response.revision} (${ids}); ${next}`;
}

/**
 * Returns a warning for each replaced instance. That instance's process may still be running, and
 * learns of the replacement at its next heartbeat.
 */
function replacedWarnings(
  { response, replaced }: RegisterResult,
  ifAbsent: boolean,
): readonly string[] {
  const outcome = ifAbsent
    ? 'had missed its TTL'
    : 'has been replaced; use --if-absent to prevent this';
  const lines = replaced.slice(0, MAX_LISTED).map((previous) => {
    const { instance_id: id, service_name: service } = previous;
    return `${printable(id)} was in use by ${printable(service)} at ${printable(formatAddress(previous))}, which ${outcome}`;
  });
  const all = 'replaced_count' in response ? response.replaced_count : replaced.length;
  return all > lines.length ? [...lines, `${all - lines.length} more were replaced`] : lines;
}

function heartbeatHint(
  instances: readonly InstanceSpec[],
  flags: RegisterFlags,
  intervalMs: number,
): string {
  if (flags.keep === true) return `heartbeating every ${intervalMs} ms until stopped`;
  if (instances.every(({ permanent }) => permanent))
    return 'permanent, so no heartbeats are needed';
  return instances.every(needsNoHeartbeat)
    ? 'health checks determine its status, so no heartbeats are needed'
    : `send a heartbeat every ${intervalMs} ms, or use --keep`;
}
