// `rollcall snapshot …`: saves, inspects and restores backups of the registry.
import { NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { expandPath } from '../../../shared/config/path-settings.ts';
import { statSync } from 'node:fs';
import type { Command } from 'commander';
import { type RegistryClient, takeBackup } from '../../../client/index.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { inputName } from '../options/input-name.ts';
import { fileErrorText } from '../../../shared/text/unquote.ts';
import { plural } from '../../../shared/text/plural.ts';
import type { BackupSummary, ExistingBackup } from '../../../core/storage/offline/backup-file.ts';
import { accessJson, accessReport } from '../output/access-report.ts';
import { addClientOptions, type ClientFlags, withClient } from '../options/client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { runOffline } from '../offline.ts';
import { aboveRevisionOption, addNodeOptions, loadNodeTarget } from '../options/node-options.ts';
import { withBinaryOutput } from '../options/output-option.ts';
import { formatBytes } from '../../../shared/text/format-bytes.ts';
import { shellWord, printable } from '../../../shared/text/printable.ts';

interface SaveFlags extends ClientFlags {
  readonly stale?: true;
}

export function addSnapshot(program: Command, context: CliContext): void {
  const snapshot = program
    .command('snapshot')
    .summary('save, inspect or restore a backup')
    .description(
      'Save, inspect or restore a backup. See docs/operations/backup.md (save, inspect) and docs/operations/recovery.md (restore).',
    );
  const save = snapshot
    .command('save')
    .summary('save a backup to a file')
    .description(
      'Save a backup that includes every write acknowledged so far. The backup is read back and ' +
        'verified before it is renamed into place. An existing file must be a backup, and is replaced only on success. ' +
        'With -, the backup goes to standard output and the summary to standard error; the ' +
        'output is complete only if the exit code is 0.',
    )
    .argument('<file>', 'output file; its directory must exist. - is standard output')
    .option(
      '--stale',
      'save the local state of the first endpoint that responds; needs no quorum, but may lack acknowledged writes',
    );
  addClientOptions(save, { namespace: false }).action((file: string, flags: SaveFlags) =>
    file === '-' ? streamSnapshot(flags, context) : saveSnapshot(file, flags, context),
  );
  snapshot
    .command('inspect')
    .summary('verify a backup and show what it contains')
    .description(
      'Verify the checksums, record count and state hash of a backup, load it as a node does, ' +
        'and show what it contains. ' +
        'Needs no cluster. Exits with code 11 if the backup is corrupt or truncated.',
    )
    .argument('<file>', 'backup file, or - for standard input')
    .option('--json', 'print the result as JSON')
    .action((file: string, flags: { readonly json?: true }) =>
      inspectSnapshot(file, flags.json === true, context),
    );
  addRestore(snapshot, context);
}

interface RestoreFlags {
  readonly aboveRevision: number;
  readonly json?: true;
}

function addRestore(snapshot: Command, context: CliContext): void {
  const restore = snapshot
    .command('restore')
    .summary('create a new cluster from a backup')
    .description(
      'Restore a backup into an empty data directory, which becomes the only member of a new ' +
        'cluster. Pass the same flags as for the server. Start the other nodes with empty data ' +
        'directories and --join. See docs/operations/recovery.md.',
    )
    .argument('<file>', 'backup file, or - for standard input');
  addNodeOptions(restore)
    .option(...aboveRevisionOption)
    .option('--json', 'print the new cluster as JSON')
    .action((file: string, flags: RestoreFlags) => restoreSnapshot(restore, file, flags, context));
}

async function restoreSnapshot(
  command: Command,
  file: string,
  { aboveRevision: above, json }: RestoreFlags,
  context: CliContext,
): Promise<void> {
  const node = loadNodeTarget(command, context);
  const { dataDir } = node;
  const { restoreBackup, restoreStream } = await import('../../../core/storage/offline/restore.ts');
  const plan = { ...node, aboveRevision: above, unixNowMs: context.runtime.unixNow() };
  const path = expandPath('file', file, context.environment['HOME']);
  const restored = await readBackup('restore', path, context, async (name) =>
    path !== '-' && statSync(path).isFile()
      ? restoreBackup(path, dataDir, plan)
      : restoreStream(name, context.streamBytes(path), dataDir, plan),
  );
  const { clusterUuid, incarnation, revision, backup, access, unconfirmed } = restored;
  const { rulesText } = await import('../../../core/explain/definition-text.ts');
  const definitions = restored.definitions.map((one) => ({
    namespace: one.namespace,
    name: one.name,
    rules: rulesText(one),
  }));
  if (json === true) {
    const output = {
      ...summaryJson(backup),
      data_dir: dataDir,
      node_id: node.nodeId,
      cluster_id: node.clusterId,
      cluster_uuid: clusterUuid,
      incarnation,
      revision: String(revision),
      former_cluster_uuid: backup.header.clusterUuid,
      former_revision: String(backup.header.meta.revision),
      access_control: accessJson(access, plan.unixNowMs),
      definitions,
      unconfirmed_instances: unconfirmed,
    };
    context.print(JSON.stringify(output));
    return;
  }
  const lines = [
    `${dataDir} is now ${node.nodeId}, the only member of a new cluster ${node.clusterId} (${clusterUuid}).`,
    `It starts at revision ${revision} from the backup: ${describeBackup(backup)}.`,
    'Writes acknowledged after the backup are lost. Resume and page tokens of the old cluster are recognized as stale.',
    ...accessReport(access, 'the backup', plan.unixNowMs),
    ...routingReport(definitions, unconfirmed),
    'Start the node with the same settings. Start the other nodes with empty data directories, without --initial-members, and with --join (or join in their configuration files) set to this node.',
  ];
  context.print(lines.map(printable).join('\n'));
}

const MAX_DEFINITIONS_LISTED = 50;

function routingReport(
  definitions: readonly Readonly<Record<'namespace' | 'name' | 'rules', string>>[],
  unconfirmed: number,
): readonly string[] {
  const { length } = definitions;
  const more = length - MAX_DEFINITIONS_LISTED;
  return [
    length > 0 &&
      `The backup brings back ${plural(length, 'service definition')}. Repeat any later changes:`,
    ...definitions
      .slice(0, MAX_DEFINITIONS_LISTED)
      .map(({ namespace, name, rules }) => `  ${namespace}/${name}: ${rules}`),
    more > 0 && `  and ${more} more: see rollcall definitions -A`,
    unconfirmed > 0 &&
      `Protected services use ${plural(unconfirmed, 'restored instance')} only as a last resort, until each sends a heartbeat.`,
  ].filter((line) => typeof line === 'string');
}

async function* backupParts(
  client: RegistryClient,
  signal: AbortSignal,
  { stale }: SaveFlags,
  context: CliContext,
): AsyncGenerator<Uint8Array, void, undefined> {
  using progress = context.progress('saving the backup');
  const parts = takeBackup(client, signal, { stale: stale === true }, (endpoint) =>
    context.warn(printable(`rollcall: ${endpoint} is writing another backup: waiting for it`)),
  );
  let bytes = 0;
  for await (const part of parts) {
    bytes += part.length;
    progress.update(formatBytes(bytes));
    yield part;
  }
}

async function saveSnapshot(file: string, flags: SaveFlags, context: CliContext): Promise<void> {
  const path = expandPath('file', file, context.environment['HOME']);
  // Imported lazily: no other client command needs the storage code.
  const { replaceableBackup, writeBackup } = await import(
    '../../../core/storage/offline/backup-file.ts'
  );
  const existing = await replaceableBackup(path);
  const signal = context.interruption();
  const summary = await withClient(flags, context, 'idempotent', (client) =>
    runOffline(() =>
      writeBackup(path, backupParts(client, signal, flags, context), context.randomHex(4), signal),
    ),
  );
  if (flags.json === true) {
    const output = { file: path, ...summaryJson(summary), replaced: existing !== undefined };
    context.print(JSON.stringify(output));
    return;
  }
  const message = `${path}: ${describeBackup(summary)}; ${verifiedText(summary)}`;
  context.print(printable(message + replacedNote(existing)));
}

async function streamSnapshot(flags: SaveFlags, context: CliContext): Promise<void> {
  const report = await withBinaryOutput('a backup', flags, context);
  const { verifyStream } = await import('../../../core/storage/offline/backup-file.ts');
  // Nothing needs cleaning up, so a signal ends the process, even while the reader stalls.
  const { signal } = new AbortController();
  const summary = await withClient(flags, context, 'idempotent', (client) =>
    runOffline(() =>
      verifyStream(
        'the output',
        tee(backupParts(client, signal, flags, context), context),
        undefined,
        'save',
      ),
    ),
  );
  report.print(
    flags.json === true
      ? JSON.stringify({ file: '-', ...summaryJson(summary), replaced: false })
      : printable(`standard output: ${describeBackup(summary)}; ${verifiedText(summary)}`),
  );
}

/** Writes each part to standard output before yielding it. */
async function* tee(
  parts: AsyncIterable<Uint8Array>,
  context: CliContext,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of parts) {
    await context.writeBytes(part).catch((error: unknown) => {
      throw new Error(`the backup on standard output is incomplete: ${messageOf(error)}`);
    });
    yield part;
  }
}

/** Runs `read` with the name of the input, and explains an unreadable or compressed one. */
async function readBackup<T>(
  verb: 'inspect' | 'restore',
  path: string,
  context: CliContext,
  read: (name: string) => Promise<T>,
): Promise<T> {
  const { CompressedBackupError } = await import('../../../core/storage/offline/backup-file.ts');
  const name = inputName(path);
  // The line would erase the password prompt of a program that writes to the pipe, such as ssh.
  using _ =
    path === '-'
      ? undefined
      : context.progress(`${verb === 'restore' ? 'restoring' : 'reading'} ${name}`);
  return await runOffline(() =>
    read(name).catch((error: unknown) => {
      if (error instanceof CompressedBackupError) {
        const source = path === '-' ? '… | gunzip' : `gunzip < ${shellWord(path)}`;
        const command = `${source} | ${context.command} snapshot ${verb} -`;
        throw new CommandFailed(`${name} is gzip-compressed: use ${command}`, EXIT.usage);
      }
      // An error of restore may concern the data directory instead.
      const isInput = verb === 'inspect' || (error as NodeJS.ErrnoException).path === path;
      const problem = isInput ? fileErrorText(error) : undefined;
      throw problem === undefined ? error : new Error(`${name} cannot be read: ${problem}`);
    }),
  );
}

async function inspectSnapshot(file: string, json: boolean, context: CliContext): Promise<void> {
  const { inspectBackup } = await import('../../../core/storage/offline/backup-contents.ts');
  const path = expandPath('file', file, context.environment['HOME']);
  const contents = await readBackup('inspect', path, context, (name) =>
    inspectBackup(name, context.streamBytes(path)),
  );
  const { fileInfo, header, instances, namespaces, grants, hasAccessControl } = contents;
  const level = header.meta.level ?? 1;
  if (json) {
    const output = {
      file: path,
      ...summaryJson(contents),
      command_level: level,
      instances: String(instances),
      namespaces: String(namespaces),
      grants: String(grants),
      access_control: { enabled: hasAccessControl },
    };
    context.print(JSON.stringify(output));
    return;
  }
  const rows = [
    ['cluster', `${header.clusterId} (${header.clusterUuid})`],
    ['saved', `${new Date(fileInfo.savedAtMs).toISOString()} by ${fileInfo.nodeId}`],
    ['version', `${fileInfo.softwareVersion}, command level ${level}`],
    ['revision', `${header.meta.revision}, entry ${header.index}, state hash ${header.meta.hash}`],
    ['instances', `${instances} in ${plural(namespaces, 'namespace')}`],
    ['access control', `${hasAccessControl ? 'enabled' : 'disabled'}, ${plural(grants, 'grant')}`],
    ['size', `${formatBytes(contents.bytes)}, ${plural(contents.records, 'record')}`],
  ] as const;
  const lines = rows.map(([label, value]) => `${label.padEnd(16)}${value}`);
  context.print([...lines, `${inputName(path)} is intact.`].map(printable).join('\n'));
}

const verifiedText = ({ header }: BackupSummary): string =>
  (header.meta.level ?? 0) > NEWEST_LEVEL
    ? 'written, but only its checksums were verified: the cluster is newer, so upgrade this CLI'
    : 'written and verified';

function replacedNote(existing: ExistingBackup | undefined): string {
  if (existing === undefined) return '';
  const { header, fileInfo } = existing;
  const at = new Date(fileInfo.savedAtMs).toISOString();
  return `. It replaced the backup of cluster ${header.clusterId} at revision ${header.meta.revision}, saved at ${at}`;
}

function describeBackup({ fileInfo, header, records, bytes }: BackupSummary): string {
  const { clusterId, index, meta } = header;
  const at = new Date(fileInfo.savedAtMs).toISOString();
  return `cluster ${clusterId} at revision ${meta.revision}, entry ${index}, ${plural(records, 'record')}, ${formatBytes(bytes)}, from ${fileInfo.nodeId} at ${at}`;
}

/** Follows the API's JSON conventions: snake_case, 64-bit integers as strings. */
function summaryJson({ fileInfo, header, records, bytes }: BackupSummary): object {
  return {
    cluster_id: header.clusterId,
    cluster_uuid: header.clusterUuid,
    node_id: fileInfo.nodeId,
    saved_at_ms: String(fileInfo.savedAtMs),
    version: fileInfo.softwareVersion,
    index: String(header.index),
    revision: String(header.meta.revision),
    state_hash: header.meta.hash,
    records: String(records),
    bytes: String(bytes),
  };
}
