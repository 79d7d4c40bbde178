// `rollcall mirror` and `rollcall mirrors`: run a mirror of another cluster, and list the mirrors.
import type { Command } from 'commander';
import { watchGrantExpiry } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { jsonText } from '../../../shared/text/json-text.ts';
import { lagText, type MirrorStatus } from '../../../shared/model/mirror/mirror-status.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { listMirrors, purgeMirror } from '../../../integrations/mirror/administration.ts';
import { planSync } from '../../../integrations/mirror/dry-run.ts';
import { runMirror } from '../../../integrations/mirror/mirror.ts';
import type { MirrorOptions } from '../../../integrations/mirror/options.ts';
import { RollcallSource } from '../../../integrations/mirror/rollcall-source.ts';
import type { ServicePattern } from '../../../integrations/mirror/service-pattern.ts';
import { SourceError } from '../../../integrations/mirror/source.ts';
import type { CliContext } from '../context.ts';
import { addMirrorConsul } from '../mirror/consul-command.ts';
import { addMirrorKubernetes } from '../mirror/kubernetes-command.ts';
import { printPlan, processName } from '../mirror/shared-steps.ts';
import {
  addSourceOptions,
  forceOption,
  mirrorNameArg,
  sourceClient,
  sourceFailure,
  type SourceFlags,
  staleAfterOption,
} from '../mirror/source-options.ts';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
  newRequestId,
  type Warn,
  withClient,
} from '../options/client-options.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';
import { formatTable } from '../output/table.ts';
import { proxyLog } from '../proxy/proxy-log.ts';

interface MirrorFlags extends SourceFlags {
  readonly name: string;
  /** In seconds. */
  readonly staleAfter: number;
  readonly dryRun?: true;
  readonly force?: true;
}

export function addMirror(program: Command, context: CliContext): void {
  const mirror = program
    .command('mirror')
    .summary('copy instances from another datacenter, Consul or Kubernetes');
  addMirrorList(mirror.command('list'), context);
  const run = mirror
    .command('rollcall')
    .summary('mirror another Rollcall cluster')
    .description(
      'Keep the instances of another cluster registered in this one. With --name west, its ' +
        'service payment appears as payment-west. A second process with the same name is a ' +
        'standby. With --json, print one JSON line per event.',
    )
    .requiredOption('--name <name>', 'name of the source, such as west', mirrorNameArg);
  addSourceOptions(run)
    .addOption(staleAfterOption(30, '30s'))
    .addOption(forceOption())
    .option('--dry-run', 'print the changes of the first sync and exit');
  addClientOptions(run, { namespace: false }).action((flags: MirrorFlags) =>
    mirrorRollcall(flags, context),
  );

  addMirrorConsul(mirror, context);
  addMirrorKubernetes(mirror, context);

  const purge = mirror
    .command('purge')
    .summary('remove the records of a stopped mirror')
    .argument('<name>', 'name of the mirror', mirrorNameArg);
  addClientOptions(purge, { namespace: false }).action((name: string, flags: ClientFlags) =>
    withClient(flags, context, 'write', async (client) => {
      const removed = await purgeMirror(client, name, () => newRequestId(context));
      const text = `removed ${plural(removed, 'record')} of mirror ${name}`;
      context.print(flags.json === true ? jsonText({ name, removed }) : text);
    }),
  );
}

export function addMirrors(program: Command, context: CliContext): void {
  addMirrorList(program.command('mirrors'), context);
}

function addMirrorList(command: Command, context: CliContext): void {
  command
    .summary('list the active mirrors with their state and lag')
    .addOption(consistencyOption());
  addClientOptions(command, { namespace: false }).action((flags: ReadFlags) =>
    withReadClient(flags, context, async (client) => {
      const mirrors = await listMirrors(client, { read: readOptions(flags) });
      if (flags.json === true) return context.print(jsonText({ mirrors: mirrors.map(statusJson) }));
      if (mirrors.length === 0) return context.warn('no mirror is active');
      const headings = ['name', 'state', 'records', 'skipped', 'lag', 'process', 'source'];
      const rows = mirrors.map(({ name, state, records, skipped, lagMs, process, source }) => {
        return [name, state, records, skipped, lagText(lagMs), process, source];
      });
      context.print(formatTable(headings, rows));
      for (const { name, problem } of mirrors) {
        if (problem !== '') context.warn(printable(`${name}: ${problem}`));
      }
    }),
  );
}

const statusJson = ({ lagMs, ...status }: MirrorStatus): object => ({ ...status, lag_ms: lagMs });

async function mirrorRollcall(flags: MirrorFlags, context: CliContext): Promise<void> {
  const { name, only = [], json = false } = flags;
  const log = proxyLog(context, json);
  const warn: Warn = (line, category) => log.write('warn', category, line);
  const logEvent: MirrorOptions['log'] = (level, event, text) =>
    log.write(level, event, text, { mirror: name });
  const remote = sourceClient(flags, context, (line, category) =>
    warn(`source: ${line}`, category),
  );
  const onUnmatched = ({ namespace, service }: ServicePattern): void => {
    const problem = `--only ${namespace}/${service} matches no instance in the source`;
    const text = `${problem}: check the name and the token's permissions`;
    // A dry run with --json prints one document.
    if (flags.dryRun === true) context.warn(text);
    else log.write('warn', 'unmatched', text);
  };
  try {
    const shared = endpointsOf(flags, context).find((one) => remote.endpoints.includes(one));
    if (shared !== undefined) {
      throw new ConfigError(`--from: ${shared} is also a local endpoint: set --endpoints`);
    }
    await withClient(
      flags,
      context,
      'write',
      async (client) => {
        const options: MirrorOptions = {
          name,
          client,
          source: new RollcallSource(remote, {
            name,
            only,
            onUnmatched,
            ...(!flags.dryRun && { log: logEvent }),
          }),
          guardsRemovals: flags.force !== true,
          staleAfterMs: Math.round(flags.staleAfter * 1000),
          process: processName(context),
          requestId: () => newRequestId(context),
          log: logEvent,
        };
        if (flags.dryRun === true) return printPlan(await planSync(options), json, context);
        context.ignoreClosedOutput();
        context.onHangup(() => {
          log.write('info', 'reload', 'SIGHUP: reloading the TLS and token files');
          for (const one of [client, remote]) void one.reloadCredentials();
        });
        if (remote.hasCredentials) {
          void watchGrantExpiry(remote, ({ sentence }) =>
            warn(`source: ${sentence}`, 'grant-ends'),
          );
        }
        await runMirror(options, context.interruption());
        log.write('info', 'ended', 'ended; the records stay until their TTL expires');
      },
      warn,
    );
  } catch (error) {
    throw error instanceof SourceError ? sourceFailure(error) : error;
  } finally {
    remote.close();
  }
}
