// `rollcall debug`: collects the status, metrics and configuration of each node in one archive. No
// call needs a quorum, and a failure is recorded in the archive instead of ending the command.
import { gzipSync } from 'node:zlib';
import type { Command } from 'commander';
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { redactSecrets } from '../../../shared/model/access/redact-secrets.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { type NodeResponse, queryCluster } from '../node-responses.ts';
import { addClientOptions, type ClientFlags, withClient } from '../options/client-options.ts';
import { withBinaryOutput } from '../options/output-option.ts';
import { jsonLine, toApiJson } from '../output/json-output.ts';
import { openSecretFile } from '../secret-file.ts';

interface DebugFlags extends ClientFlags {
  readonly out?: string;
}

interface NodeReport {
  readonly endpoint: string;
  /** '' if the node did not respond. */
  readonly node_id: string;
  /** The content of the node's files, by name. */
  readonly files: Readonly<Record<string, string>>;
  /** Why files are missing; '' if none is. */
  readonly error: string;
}

export function addDebug(program: Command, context: CliContext): void {
  const command = program
    .command('debug')
    .summary('write an archive with the status, metrics and configuration of each node')
    .description(
      'Write a .tar.gz archive with the status, metrics and configuration of each node, without ' +
        'secrets or instances. It needs no quorum, and lists what it could not collect. With ' +
        'access control enabled, metrics and configuration require operate:*. Exits with 1 if no ' +
        'node responded.',
    )
    .option(
      '--out <file>',
      'new file to write, or - for standard output (default: rollcall-debug-TIME.tar.gz)',
    );
  addClientOptions(command, { namespace: false }).action(async (flags: DebugFlags) =>
    writeArchive(
      program.version() ?? '',
      flags,
      flags.out === '-' ? await withBinaryOutput('the archive', flags, context) : context,
    ),
  );
}

async function writeArchive(
  version: string,
  flags: DebugFlags,
  context: CliContext,
): Promise<void> {
  const time = new Date(context.runtime.unixNow());
  const name = `rollcall-debug-${time.toISOString().replaceAll(/[-:]|\.\d+/g, '')}`;
  const { out: path = `${name}.tar.gz` } = flags;
  const file = path === '-' ? undefined : openSecretFile('--out', path, '- for standard output');
  try {
    const reports = await withClient(flags, context, 'idempotent', async (client) =>
      Promise.all((await queryCluster(client)).map((response) => collect(client, response))),
    );
    const nodes = reports.map(({ files, ...node }) => ({ ...node, files: Object.keys(files) }));
    const client = { version, node: process.version, platform: process.platform };
    const summary = formatJson({ collected_at: time.toISOString(), client, nodes });
    const files = [
      ['summary.json', summary] as const,
      ...reports.flatMap((one) => Object.entries(one.files)),
    ];
    const archive = await pack(name, time, files);
    if (file !== undefined) file.write(archive);
    else {
      await context.writeBytes(archive).catch((error: unknown) => {
        throw new Error(`the archive on standard output is incomplete: ${messageOf(error)}`);
      });
    }
    if (flags.json === true) context.print(jsonLine({ file: path, nodes }));
    reportResult(path === '-' ? 'standard output' : path, reports, flags, context);
  } finally {
    file?.close();
  }
}

function reportResult(
  path: string,
  reports: readonly NodeReport[],
  flags: DebugFlags,
  context: CliContext,
): void {
  for (const { node_id: id, error } of reports.filter((one) => one.error !== '')) {
    context.warn(
      printable(`rollcall: warning: ${id && `${id}: only its status was collected: `}${error}`),
    );
  }
  const responded = reports.filter(({ node_id: id }) => id !== '').length;
  if (responded === 0) {
    throw new CommandFailed(`no node responded, so ${path} contains only the errors`, EXIT.failed);
  }
  if (flags.json === true) return;
  context.print(
    printable(`wrote ${path}: ${responded} of ${plural(reports.length, 'node')} responded`),
  );
}

const formatJson = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`;

async function collect(client: RegistryClient, response: NodeResponse): Promise<NodeReport> {
  const { endpoint, status, problem } = response;
  if (status === undefined) {
    const error = problem.includes(endpoint) ? problem : `${endpoint}: ${problem}`;
    return { endpoint, node_id: '', files: {}, error };
  }
  // The name comes from the network, and must stay inside the archive's directory.
  const directory = `${status.cluster_id}/${status.node_id}`.replaceAll(/[^\w/-]|\/{2,}|^\//g, '_');
  const node = { endpoint, node_id: status.node_id };
  const files = { [`${directory}/status.json`]: formatJson(toApiJson(status)) };
  try {
    const { settings, metrics } = await client.diagnostics(endpoint);
    const config = Object.fromEntries(settings.map(({ name, ...setting }) => [name, setting]));
    files[`${directory}/config.json`] = formatJson(config);
    files[`${directory}/metrics.txt`] = metrics;
    return { ...node, files, error: '' };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { ...node, files, error: error.message };
  }
}

async function pack(
  directory: string,
  mtime: Date,
  files: readonly (readonly [name: string, text: string])[],
): Promise<Uint8Array> {
  const { packTar } = await import('modern-tar');
  const entries = files.map(([name, text]) => {
    const body = Buffer.from(redactSecrets(text));
    return {
      header: { name: `${directory}/${name}`, size: body.length, mode: 0o644, mtime },
      body,
    };
  });
  return gzipSync(await packTar(entries));
}
