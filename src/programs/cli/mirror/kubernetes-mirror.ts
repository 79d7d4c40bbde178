// Runs `rollcall mirror kubernetes`, or its dry run.
import type { RegistryClient } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { jsonText } from '../../../shared/text/json-text.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { planSync } from '../../../integrations/mirror/dry-run.ts';
import { KubernetesClient } from '../../../integrations/kubernetes/api-client.ts';
import { planImport } from '../../../integrations/kubernetes/import-dry-run.ts';
import { KubernetesSource } from '../../../integrations/kubernetes/kubernetes-source.ts';
import { runMirror } from '../../../integrations/mirror/mirror.ts';
import type { MirrorOptions } from '../../../integrations/mirror/options.ts';
import type { ServicePattern } from '../../../integrations/mirror/service-pattern.ts';
import { SourceError } from '../../../integrations/mirror/source.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  type ClientFlags,
  newRequestId,
  type Warn,
  withClient,
} from '../options/client-options.ts';
import { formatTable } from '../output/table.ts';
import { proxyLog } from '../proxy/proxy-log.ts';
import { kubernetesAccess, type KubernetesAccessFlags } from './kubernetes-access.ts';
import { printPlan, processName } from './shared-steps.ts';

export interface KubernetesFlags extends ClientFlags, KubernetesAccessFlags {
  readonly name: string;
  readonly only?: readonly ServicePattern[];
  /** In seconds. */
  readonly settle: number;
  /** In seconds. */
  readonly staleAfter: number;
  readonly dryRun?: true;
  readonly podLabels?: true;
  readonly force?: true;
}

interface Run {
  readonly flags: KubernetesFlags;
  readonly context: CliContext;
  readonly client: RegistryClient;
  readonly api: KubernetesClient;
}

export async function mirrorKubernetes(flags: KubernetesFlags, context: CliContext): Promise<void> {
  const api = new KubernetesClient(kubernetesAccess(flags, context));
  const step = flags.dryRun ? dryRun : follow;
  const log = proxyLog(context, flags.json === true && step === follow);
  const warn: Warn = (line, category) => log.write('warn', category, line);
  try {
    const run = (client: RegistryClient): Promise<void> => step({ flags, context, client, api });
    await withClient(flags, context, 'write', run, warn);
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    throw new CommandFailed(printable(`Kubernetes at ${api.url}: ${error.message}`), EXIT.failed);
  } finally {
    api.close();
  }
}

function mirrorOptions(
  { flags, context, client, api }: Run,
  log: MirrorOptions['log'],
): MirrorOptions & { readonly source: KubernetesSource } {
  const { name, only = [], dryRun: isReadOnly = false, podLabels = false } = flags;
  const guardsRemovals = flags.force !== true;
  const settleMs = Math.round(flags.settle * 1000);
  return {
    name,
    client,
    source: new KubernetesSource({
      name,
      only,
      client,
      api,
      settleMs,
      isReadOnly,
      podLabels,
      guardsRemovals,
      log,
    }),
    guardsRemovals,
    staleAfterMs: Math.round(flags.staleAfter * 1000),
    process: processName(context),
    requestId: () => newRequestId(context),
    log,
  };
}

async function follow(run: Run): Promise<void> {
  const { flags, context, client } = run;
  const output = proxyLog(context, flags.json === true);
  const log: MirrorOptions['log'] = (level, event, text) =>
    output.write(level, event, text, { mirror: flags.name });
  context.ignoreClosedOutput();
  context.onHangup(() => {
    log('info', 'reload', 'SIGHUP: reloading the TLS and token files');
    void client.reloadCredentials();
  });
  const options = mirrorOptions(run, log);
  await runMirror(options, options.source.afterDrains(context.interruption()));
  log('info', 'ended', 'ended; the records stay until their TTL expires, and the slices remain');
}

async function dryRun(run: Run): Promise<void> {
  const { flags, context, client, api } = run;
  const { name, only = [] } = flags;
  const records = await planSync(mirrorOptions(run, () => undefined));
  const { slices, skipped } = await planImport({
    name,
    only,
    client,
    api,
    guardsRemovals: !flags.force,
  });
  const plan = { changes: records.changes, skipped: [...records.skipped, ...skipped] };
  if (flags.json === true) return context.print(jsonText({ ...plan, slices }));
  printPlan(plan, false, context);
  if (slices.length === 0) return;
  const headings = ['in kubernetes', 'namespace', 'service', 'endpointslice', 'endpoints'];
  const rows = slices.map((one) => [
    one.action,
    one.namespace,
    one.service_name,
    one.name,
    one.endpoints,
  ]);
  context.print(`\n${formatTable(headings, rows)}`);
  context.warn(`dry run: ${plural(slices.length, 'change')} in Kubernetes`);
}
