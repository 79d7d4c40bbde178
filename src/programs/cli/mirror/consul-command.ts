// `rollcall mirror consul`: mirrors a Consul datacenter during a migration.
import type { Command } from 'commander';
import type { RegistryClient } from '../../../client/index.ts';
import { isClientAgent, MIRROR_SOURCE } from '../../../shared/model/consul/names.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { jsonText } from '../../../shared/text/json-text.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { ConsulSource } from '../../../integrations/consul/mirror/consul-source.ts';
import { CONSUL_MIRROR } from '../../../integrations/consul/mirror/copy.ts';
import { FINDINGS_SCOPE, findObstacles } from '../../../integrations/consul/mirror/findings.ts';
import { ConsulClient } from '../../../integrations/consul/mirror/http-client.ts';
import { Rehearsal } from '../../../integrations/consul/mirror/rehearsal.ts';
import { removeMirrored } from '../../../integrations/consul/mirror/removal.ts';
import { planSync } from '../../../integrations/mirror/dry-run.ts';
import { runMirror } from '../../../integrations/mirror/mirror.ts';
import type { MirrorOptions } from '../../../integrations/mirror/options.ts';
import { asSourceError, SourceError } from '../../../integrations/mirror/source.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  newRequestId,
  type Warn,
  withClient,
} from '../options/client-options.ts';
import { formatTable } from '../output/table.ts';
import { proxyLog } from '../proxy/proxy-log.ts';
import { addConsulAccessOptions, type ConsulAccessFlags, consulAccess } from './consul-access.ts';
import { printPlan, processName } from './shared-steps.ts';
import { forceOption } from './source-options.ts';

interface ConsulFlags extends ClientFlags, ConsulAccessFlags {
  readonly bothWays?: true;
  readonly dryRun?: true;
  readonly remove?: true;
  readonly force?: true;
}

interface Run {
  readonly flags: ConsulFlags;
  readonly context: CliContext;
  readonly client: RegistryClient;
  readonly consul: ConsulClient;
}

/** The copies do not expire, so this only gives the lease its TTL of 10 s. */
const STALE_AFTER_MS = 30_000;

export function addMirrorConsul(mirror: Command, context: CliContext): void {
  const command = mirror
    .command('consul')
    .summary('mirror a Consul datacenter, to migrate from it')
    .description(
      "Keep Consul's instances registered in this cluster, with their names, nodes and check " +
        'statuses. A registration through --listen-consul replaces the copy with the same ID, ' +
        'host and port. A second process is a standby. With --json, print one JSON line per event.',
    )
    .argument('<url>', "address of Consul's HTTP API, such as consul:8500")
    .option('--both-ways', "also write this cluster's instances to Consul's catalog")
    .option('--dry-run', 'list the changes and what cannot be migrated, and exit')
    .option('--remove', "delete the stopped mirror's copies and exports, but not nodes, and exit")
    .addOption(forceOption());
  addClientOptions(addConsulAccessOptions(command), { namespace: false }).action(
    (url: string, flags: ConsulFlags) => mirrorConsul(url, flags, context),
  );
}

async function mirrorConsul(url: string, flags: ConsulFlags, context: CliContext): Promise<void> {
  const consul = new ConsulClient(consulAccess(url, flags, context));
  const step = flags.remove ? remove : flags.dryRun ? dryRun : follow;
  const log = proxyLog(context, flags.json === true && step === follow);
  const warn: Warn = (line, category) => log.write('warn', category, line);
  try {
    const run = (client: RegistryClient) => step({ flags, context, client, consul });
    await withClient(flags, context, 'write', run, warn);
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    throw new CommandFailed(printable(`Consul at ${consul.url}: ${error.message}`), EXIT.failed);
  } finally {
    consul.close();
  }
}

function mirrorOptions({ flags, context, client, consul }: Run, log: MirrorOptions['log']) {
  const guardsRemovals = flags.force !== true;
  const exports = flags.bothWays === true && flags.dryRun !== true;
  return {
    name: CONSUL_MIRROR,
    client,
    source: new ConsulSource({
      client,
      consul,
      exports,
      storesNodes: !flags.dryRun,
      guardsRemovals,
      log,
    }),
    origin: MIRROR_SOURCE,
    guardsRemovals,
    staleAfterMs: STALE_AFTER_MS,
    process: processName(context),
    requestId: () => newRequestId(context),
    log,
  };
}

async function follow(run: Run): Promise<void> {
  const { flags, context, client } = run;
  const output = proxyLog(context, flags.json === true);
  const log: MirrorOptions['log'] = (level, event, text) =>
    output.write(level, event, text, { mirror: CONSUL_MIRROR });
  context.ignoreClosedOutput();
  context.onHangup(() => {
    log('info', 'reload', 'SIGHUP: reloading the TLS and token files');
    void client.reloadCredentials();
  });
  await runMirror(mirrorOptions(run, log), context.interruption());
  log('info', 'ended', 'stopped; mirrored instances remain until you run --remove');
}

/** For the requests of a command that a signal simply terminates. */
const neverAborted = (): AbortSignal => new AbortController().signal;

async function dryRun(run: Run): Promise<void> {
  const { flags, context, consul } = run;
  const options = mirrorOptions(run, () => undefined);
  const { source } = options;
  const signal = neverAborted();
  const rehearsal = new Rehearsal(run.client);
  const { changes, skipped: skippedCopies } = await planSync(options, rehearsal.validate);
  const catalog = defined(source.catalog, 'the first sync has loaded the catalog');
  const nodes = (await rehearsal.planNodes(source.nodes, catalog)).map(
    ({ action, node, agent }) => ({ action, node, bound_to: isClientAgent(agent) ? agent : '' }),
  );
  const findings = [
    ...rehearsal.findings.toSorted((a, b) => (a.subject < b.subject ? -1 : 1)),
    ...(await findObstacles(consul, catalog, signal).catch(asSourceError)),
  ];
  const writes = flags.bothWays ? await source.exporter.plan(catalog) : [];
  const exports = writes.map(({ action, node, service, id }) => ({ action, node, service, id }));
  const skipped = [...new Set([...skippedCopies, ...source.skipped.values()])];
  if (flags.json === true) {
    return context.print(
      jsonText({ changes, nodes, exports, skipped, findings, note: FINDINGS_SCOPE }),
    );
  }
  printPlan({ changes, skipped }, false, context);
  if (nodes.length > 0) {
    const rows = nodes.map((one) => [one.action, printable(one.node), one.bound_to || '-']);
    context.print(`\n${formatTable(['in rollcall', 'node', 'client address'], rows)}`);
  }
  if (exports.length > 0) {
    const rows = exports.map(({ action, node, service, id }) => [action, node, service, id]);
    context.print(`\n${formatTable(['in consul', 'node', 'service', 'id'], rows)}`);
  }
  if (findings.length > 0) context.print('\nMigration blockers:');
  for (const { kind, subject, problem } of findings) {
    context.print(printable(`${kind}: ${subject}: ${problem}`));
  }
  context.warn(`${plural(findings.length, 'finding')}. ${FINDINGS_SCOPE}`);
}

async function remove({ flags, context, client, consul }: Run): Promise<void> {
  const isDryRun = flags.dryRun === true;
  const requestId = (): string => newRequestId(context);
  const removed = await removeMirrored({ client, consul, requestId, isDryRun }, neverAborted());
  const [copies, nodes] = [plural(removed.copies, 'record'), plural(removed.nodes, 'node')];
  const text = `${isDryRun ? 'would remove' : 'removed'} ${copies} from Rollcall and ${nodes} from Consul`;
  context.print(flags.json === true ? jsonText({ ...removed, dry_run: isDryRun }) : text);
}
