// Server settings shared by all development nodes: everything except a node's identity and
// addresses.
import { loadConfig, type NodeConfig } from '../../../shared/config/load-config.ts';
import { fields } from '../../../shared/config/fields.ts';
import type { CliContext } from '../context.ts';

/** Prefixes of the keys that differ per node or that `rollcall dev` sets itself. */
const PER_NODE_KEYS = [
  'node_id',
  'cluster_id',
  'data_dir',
  'listen_',
  'advertise_',
  'initial_members',
  'join',
  'replica',
  'tls_',
  'shutdown_ms',
  'log_format',
];

export const sharedFields = fields.filter(
  ({ key }) => !PER_NODE_KEYS.some((prefix) => key.startsWith(prefix)),
);

const PER_NODE_VARIABLES = new Set([
  'ROLLCALL_CONFIG',
  ...fields.filter((field) => !sharedFields.includes(field)).map(({ variable }) => variable),
]);

/** The environment for the nodes, without inherited variables that hold per-node settings. */
export const nodeVariables = (environment: CliContext['environment']): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => !PER_NODE_VARIABLES.has(name)));

/**
 * Throws ConfigError for settings that every node would reject, and warns about unknown variables.
 * Returns the configuration that these settings alone produce.
 */
export function checkSharedSettings(
  settings: ReadonlyMap<string, string | boolean>,
  context: CliContext,
): NodeConfig {
  const { config, warnings } = loadConfig({
    flags: new Map([['node-id', 'n1'], ...settings]),
    environment: nodeVariables(context.environment),
    readFile: (path) => context.readText(path),
  });
  for (const warning of warnings) context.warn(warning);
  return config;
}
