// `rollcall recover`: restarts a cluster from one surviving node after permanent quorum loss.
import { type Command, InvalidArgumentError } from 'commander';
import { plural } from '../../../shared/text/plural.ts';
import type { RecoverResult, Survivor } from '../../../core/storage/offline/recover.ts';
import { accessJson, accessReport } from '../output/access-report.ts';
import { parseEndpoint } from '../options/client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { runOffline } from '../offline.ts';
import { aboveRevisionOption } from '../options/node-options.ts';
import { printable } from '../../../shared/text/printable.ts';

interface Flags {
  readonly dataDir: string;
  readonly advertiseClient?: string;
  readonly advertisePeer?: string;
  readonly aboveRevision: number;
  readonly stopBefore?: number;
  readonly yesIAcceptDataLoss?: true;
  readonly json?: true;
}

export function addRecover(program: Command, context: CliContext): void {
  program
    .command('recover')
    .summary('recover from permanent quorum loss with one surviving node')
    .description(
      'Turn the data directory of a stopped surviving node into the only member of a new ' +
        'cluster, keeping all its data. Use this only if the majority is permanently lost and no ' +
        'other member will ever restart with its old data. The command reports what may be lost ' +
        'and asks for confirmation. The old data is kept next to the new data. See ' +
        'docs/operations/recovery.md.',
    )
    .requiredOption('--data-dir <dir>', 'data directory of the most up-to-date surviving node')
    .option('--advertise-client <addr>', 'new client address, if it has changed')
    .option('--advertise-peer <addr>', 'new peer address, if it has changed')
    .option(...aboveRevisionOption)
    .option(
      '--stop-before <index>',
      'drop the log entry that cannot be applied, and all later ones',
      indexArg,
    )
    .option('--yes-i-accept-data-loss', 'skip the confirmation prompt')
    .option('--json', 'print the new cluster as JSON')
    .action((flags: Flags) => recover(flags, context));
}

function indexArg(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('use the index of the entry, as check-data prints it');
}

async function recover(flags: Flags, context: CliContext): Promise<void> {
  const plan = {
    peerAddress: parseAddr('--advertise-peer', flags.advertisePeer),
    clientAddress: parseAddr('--advertise-client', flags.advertiseClient),
    aboveRevision: flags.aboveRevision,
    stopBefore: flags.stopBefore,
    unixNowMs: context.runtime.unixNow(),
    confirm: (survivor: Survivor) => confirm(survivor, flags, context),
  };
  const { recoverSurvivor } = await import('../../../core/storage/offline/recover.ts');
  const recovered = await runOffline(() => recoverSurvivor(flags.dataDir, plan));
  if (recovered.kind === 'cancelled') {
    throw new CommandFailed('not confirmed: nothing was changed', EXIT.failed);
  }
  if (flags.json === true)
    context.print(JSON.stringify(toJson(recovered, flags.dataDir, plan.unixNowMs)));
  else context.print(resultLines(recovered, flags.dataDir).map(printable).join('\n'));
}

const parseAddr = (flag: string, text: string | undefined): string | undefined =>
  text === undefined ? undefined : parseEndpoint(flag, text);

async function confirm(survivor: Survivor, flags: Flags, context: CliContext): Promise<boolean> {
  const access = accessReport(survivor.access, "this node's last entry", context.runtime.unixNow());
  for (const line of [...describePlan(survivor), ...access]) context.warn(printable(line));
  if (flags.yesIAcceptDataLoss === true) return true;
  const { nodeId } = survivor.identity;
  return (await context.prompt(`Type ${nodeId} to continue: `)).trim() === nodeId;
}

/** Describes the planned recovery and the possible data loss. */
function describePlan(survivor: Survivor): readonly string[] {
  const { identity, members, self, lastIndex, lastTerm, commitIndex, revision } = survivor;
  const { nodeId, clusterId } = identity;
  const others = members.filter((member) => member !== self).map((member) => member.nodeId);
  const uncommitted = lastIndex - commitIndex;
  const lastWrite =
    survivor.lastWriteMs === undefined
      ? ''
      : `, last written at ${new Date(survivor.lastWriteMs).toISOString()}`;
  const roleWarning =
    self === undefined
      ? [`${nodeId} was removed from the cluster, so it lacks all writes made after its removal.`]
      : self.learner
        ? [
            `${nodeId} was not a voter: writes never waited for it, so it may lag behind other nodes.`,
          ]
        : [];
  return [
    `${nodeId} of cluster ${clusterId} (${identity.clusterUuid}) becomes the only member of a new cluster.`,
    `It has ${plural(survivor.instances, 'instance')} at revision ${revision}, entry ${lastIndex} of term ${lastTerm}${lastWrite}.`,
    uncommittedNote(uncommitted),
    ...fencingWarning(survivor),
    ...droppedWarning(survivor),
    'Writes that the other members acknowledged without this node will be lost. Their number is unknown.',
    ...roleWarning,
    ...(others.length === 0 ? [] : splitBrainWarning(others)),
  ];
}

function uncommittedNote(count: number): string {
  if (count === 0) return 'All of its entries are known to be committed.';
  const unknown = 'not known to be committed';
  if (count === 1)
    return `Its last entry is ${unknown}; it is kept because it may have been acknowledged.`;
  return `${count} of its last entries are ${unknown}; they are kept because they may have been acknowledged.`;
}

function droppedWarning({ dropped, droppedCount }: Survivor): readonly string[] {
  if (droppedCount === 0) return [];
  const more = droppedCount - dropped.length;
  return [
    'These entries will be dropped. If another node applied them, they may have been acknowledged:',
    ...dropped.map((entry) => `  ${entry}`),
    ...(more === 0 ? [] : [`  and ${more} more`]),
  ];
}

function fencingWarning({ uncommitted, uncommittedCount }: Survivor): readonly string[] {
  if (uncommittedCount === 0) return [];
  const more = uncommittedCount - uncommitted.length;
  const names = more === 0 ? uncommitted.join(', ') : `${uncommitted.join(', ')} and ${more} more`;
  return [
    `Instances registered by those entries: ${names}. Another process may hold the same generation: if you use generations as fencing tokens, deregister them afterwards ("Recovery from one node" in docs/operations/recovery.md).`,
  ];
}

function splitBrainWarning(others: readonly string[]): readonly string[] {
  return [
    `Never restart ${others.join(', ')} with the old data: a majority of the old nodes would run as a second cluster (split brain).`,
    "If another survivor's log ends with a higher term, or the same term and a higher index " +
      '(rollcall check-data), recover that node instead.',
  ];
}

type Completed = Exclude<RecoverResult, { readonly kind: 'cancelled' }>;

function resultLines(recovered: Completed, dataDir: string): readonly string[] {
  const kept =
    recovered.archiveDir === ''
      ? []
      : [`The old data is kept in ${dataDir}/${recovered.archiveDir}.`];
  const next =
    'Start this node with its usual flags; start the other nodes with empty data directories and --join, and promote them.';
  if (recovered.kind === 'completed') {
    const { nodeId, clusterUuid } = recovered.identity;
    return [
      `Completed an interrupted recovery: ${nodeId} is the only member of cluster ${clusterUuid}.`,
      'The cluster has the tokens that this node knew about: review them with rollcall token list.',
      ...kept,
      next,
    ];
  }
  const { identity } = recovered.survivor;
  const { clusterUuid, revision } = recovered.epoch;
  return [
    `${identity.nodeId} is now the only member of a new cluster ${identity.clusterId} (${clusterUuid}), from revision ${revision}.`,
    ...kept,
    next,
  ];
}

function toJson(recovered: Completed, dataDir: string, nowMs: number): object {
  // `former` is the directory that holds the old data.
  const dirs = { data_dir: dataDir, former: recovered.archiveDir };
  if (recovered.kind === 'completed') {
    return { ...dirs, cluster_uuid: recovered.identity.clusterUuid };
  }
  const { epoch, survivor } = recovered;
  return {
    ...dirs,
    cluster_uuid: epoch.clusterUuid,
    incarnation: epoch.incarnation,
    revision: String(epoch.revision),
    former_cluster_uuid: survivor.identity.clusterUuid,
    former_revision: String(survivor.revision),
    last_index: String(survivor.lastIndex),
    commit_index: String(survivor.commitIndex),
    dropped_entries: String(survivor.droppedCount),
    instances: String(survivor.instances),
    access_control: accessJson(survivor.access, nowMs),
  };
}
