// `rollcall init`: writes the files of a secure production cluster.
import { join, resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { DEFAULT_CLUSTER } from '../../../shared/config/address-lists.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { expandPath } from '../../../shared/config/path-settings.ts';
import { isWildcard } from '../../../shared/net/address/address.ts';
import { printable, shellWord } from '../../../shared/text/printable.ts';
import type { CliContext } from '../context.ts';
import {
  BALANCER_FILE,
  CERTS_DIRECTORY,
  CLUSTER_DIRECTORY,
  endpointsOf,
  SETTINGS_FILE,
} from '../init/host-files.ts';
import { ClusterDirectory } from '../init/cluster-directory.ts';
import { normalizeName, normalizeNames } from '../options/client-options.ts';
import { LOCAL_BALANCER } from '../xds/haproxy-config.ts';
import { checkedCluster, parseHosts } from './certs.ts';
import { utcMinute } from '../../../shared/model/access/grant-expiry.ts';
import { expiryOf } from '../../../shared/net/tls/renewal.ts';
import { certificatePaths, readCertificate } from '../certificate-files.ts';

interface Flags {
  readonly dir: string;
  readonly clusterId?: string;
  readonly add?: true;
  readonly update?: true;
}

const MIN_NODES = 3;
const MAX_NODES = 7;

export function addInit(program: Command, context: CliContext): void {
  program
    .command('init')
    .summary('write the files of a production cluster')
    .description(
      'Write a directory for each host, with its configuration, certificates and systemd unit, ' +
        "and the operator's client settings. Existing files are never overwritten.",
    )
    .argument('<hosts...>', 'IP addresses or names of the hosts, usually 3 or 5', normalizeNames)
    .option('--dir <dir>', 'output directory', normalizeName, CLUSTER_DIRECTORY)
    .option('--cluster-id <name>', `name of the cluster (default: ${DEFAULT_CLUSTER})`)
    .option('--add', 'write the directories of hosts that join the cluster in --dir')
    .addOption(
      new Option(
        '--update',
        'refresh the unit, install.sh and certificates in the directories of existing hosts',
      ).conflicts(['add', 'clusterId']),
    )
    .action((hosts: readonly string[], flags: Flags) => init(hosts, flags, context));
}

function checkedHosts(texts: readonly string[], { add, update }: Flags): readonly string[] {
  const hosts = parseHosts('hosts', texts);
  for (const [at, host] of hosts.entries()) {
    if (hosts.indexOf(host) < at)
      throw new ConfigError(`hosts: ${host} is listed twice: each node needs its own host`);
    if (isWildcard(host) || [CERTS_DIRECTORY, SETTINGS_FILE, BALANCER_FILE].includes(host))
      throw new ConfigError(`hosts: instead of ${host}, use the IP address of the host`);
  }
  if (add || update || (hosts.length >= MIN_NODES && hosts.length <= MAX_NODES)) return hosts;
  throw new ConfigError(
    `hosts: a new cluster needs ${MIN_NODES} to ${MAX_NODES}, not ${hosts.length}; use --add to extend a cluster`,
  );
}

async function init(texts: readonly string[], flags: Flags, context: CliContext): Promise<void> {
  const hosts = checkedHosts(texts, flags);
  const cluster = checkedCluster(flags);
  if (flags.add === true && cluster !== undefined)
    throw new ConfigError('--cluster-id: omit it with --add, which uses the cluster in --dir');
  const path = resolve(expandPath('--dir', flags.dir, context.environment['HOME']));
  const directory = new ClusterDirectory(path, context);
  if (flags.update === true)
    return context.print(
      directory.update(hosts).map(printable).join('\n') || 'All files are up to date.',
    );
  const nodes = await (flags.add === true
    ? directory.add(hosts)
    : directory.create(cluster ?? DEFAULT_CLUSTER, hosts));
  const settings = shellWord(join(path, SETTINGS_FILE));
  const balancer = shellWord(join(path, BALANCER_FILE));
  const expiries = nodes.map(({ id, host }) =>
    expiryOf(readCertificate(certificatePaths(join(path, host), id).certificate)),
  );
  const lines = [
    ...nodes.map(({ id, host }) => `Wrote ${join(path, host)} for node ${id}.`),
    'Next, copy each directory to /etc/rollcall on its host, and run there as root: sh /etc/rollcall/install.sh',
    ...(flags.add === true
      ? [
          `Then add ${endpointsOf(nodes).join(',')} to the endpoints in ${settings}, in ${balancer} and of your clients, in place of any node that is gone.`,
        ]
      : [
          `Then enable access control: . ${settings} && ${context.command} token bootstrap --out "$ROLLCALL_TOKEN"`,
          `For gRPC clients over xDS, run HAProxy with ${balancer} on their hosts, and use: ${context.command} xds bootstrap --server-uri ${LOCAL_BALANCER} --token-file CLIENT.token`,
          `Keep ${path} secret: it has the key of the CA.`,
        ]),
    `The certificates expire at ${utcMinute(Math.min(...expiries))} UTC. Run this daily to renew them: . ${settings} && ${context.command} certs renew`,
  ];
  context.print(lines.map(printable).join('\n'));
}
