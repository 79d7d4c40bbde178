// `rollcall dev`: command definition for the local development cluster.
import { type Command, Option } from 'commander';
import { integerArg } from '../options/client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { runDev } from '../dev/run-dev.ts';
import { sharedFields } from '../dev/shared-settings.ts';
import { explicitFlags } from '../options/explicit-flags.ts';
import { addRemovedOptions } from '../options/removed-options.ts';

interface DevFlags {
  readonly nodes: number;
  readonly basePort: number;
  readonly dataDir: string;
  readonly secure?: boolean;
  readonly tlsClientAuth?: 'certificate' | 'token';
  readonly verbose?: boolean;
}

export function addDev(program: Command, context: CliContext): void {
  const command = program
    .command('dev')
    .summary('run a local development cluster')
    .description(
      'Run a local cluster, one process per node, until Ctrl-C. Data is kept between ' +
        'runs.\n' +
        'Node k uses port base + 10 (k - 1) for clients, the next three ports for peers, ' +
        'HTTP and the Consul API (nodes 1 to 5), and base + 53 + 10 (k - 1) for DNS.\n' +
        'Other server settings, such as --virtual-cidr ' +
        'or ROLLCALL_VIRTUAL_CIDR, apply to all nodes: see rollcall server --help.',
    )
    .option('--nodes <n>', 'number of nodes, 1 to 7', integerArg(1, 7), 3)
    .option('--base-port <port>', 'client port of the first node', integerArg(1, 65_533), 7400)
    .option(
      '--data-dir <dir>',
      'directory for data and logs, with one subdirectory per node',
      './data/dev',
    )
    .option('--secure', 'enable TLS; certificates are generated in the data directory and reused')
    .addOption(
      new Option('--tls-client-auth <mode>', 'token: enable TLS, and admit browsers with a token')
        .choices(['certificate', 'token'])
        .implies({ secure: true }),
    )
    .option('--verbose', 'also print the node logs');
  for (const { flag } of sharedFields) command.addOption(new Option(`${flag} [value]`).hideHelp());
  addRemovedOptions(command, 'server', context);
  command.action(async (flags: DevFlags) => {
    const { nodes, basePort, dataDir, secure = false, verbose = false } = flags;
    const shared = new Set(sharedFields.map(({ flag }) => flag));
    const settings = new Map(
      [...explicitFlags(command)].filter(([name]) => shared.has(`--${name}`)),
    );
    const clientAuth = flags.tlsClientAuth ?? 'certificate';
    const options = { nodes, basePort, dataDir, secure, clientAuth, verbose, settings };
    const code = await runDev(options, context);
    if (code !== 0) throw new CommandFailed('the cluster cannot continue', code);
  });
}
