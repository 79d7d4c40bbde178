// Node identity and address options for commands that create a data directory. They use the same
// flags, file and variables as the server.
import { type Command, InvalidArgumentError } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { loadConfig } from '../../../shared/config/load-config.ts';
import { fields } from '../../../shared/config/fields.ts';
import { type Address, formatAddress } from '../../../shared/net/address/address.ts';
import type { CliContext } from '../context.ts';

export interface NodeTarget {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly dataDir: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

const SETTING_KEYS = [
  'node_id',
  'cluster_id',
  'data_dir',
  'listen_client',
  'listen_peer',
  'advertise_client',
  'advertise_peer',
];

export function addNodeOptions(command: Command): Command {
  command.option('--config <file>', 'server configuration file, YAML or JSON');
  for (const { key, flag, notes, defaultText } of fields) {
    if (!SETTING_KEYS.includes(key)) continue;
    const help = defaultText === undefined ? notes.help : `${notes.help} (default: ${defaultText})`;
    command.option(`${flag} <${notes.placeholder.toLowerCase()}>`, help);
  }
  return command;
}

/** Throws the same ConfigError as the server. */
export function loadNodeTarget(command: Command, context: CliContext): NodeTarget {
  const flags = new Map<string, string>();
  for (const name of ['config', ...SETTING_KEYS.map((key) => key.replaceAll('_', '-'))]) {
    const option = command.options.find((known) => known.name() === name);
    const value: unknown = option && command.getOptionValue(option.attributeName());
    if (typeof value === 'string') flags.set(name, value);
  }
  const { config } = loadConfig({
    flags,
    environment: context.environment,
    readFile: (path) => context.readText(path),
  });
  const { nodeId, clusterId, dataDir } = config;
  return {
    nodeId,
    clusterId,
    dataDir,
    peerAddress: config.advertisePeer ?? advertisedAddr(config.listenPeer, 'peer'),
    clientAddress: config.advertiseClient ?? advertisedAddr(config.listenClient, 'client'),
  };
}

function advertisedAddr(address: Address, listener: string): string {
  if (address.port !== 0) return formatAddress(address);
  throw new ConfigError(`--advertise-${listener}: required when --listen-${listener} uses port 0`);
}

/** Option shared by the commands that start a new cluster epoch. */
export const aboveRevisionOption = [
  '--above-revision <n>',
  'start the new cluster above this revision, such as the highest that a client has seen',
  (text: string): number => {
    const value = Number(text);
    if (/^\d{1,16}$/.test(text) && Number.isSafeInteger(value)) return value;
    throw new InvalidArgumentError(`It must be a whole number, 0 to ${Number.MAX_SAFE_INTEGER}.`);
  },
  0,
] as const;
