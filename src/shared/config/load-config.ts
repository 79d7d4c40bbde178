// Loads a node's configuration. Precedence: defaults < file (--config) < ROLLCALL_* < flags. Errors
// name a setting as the user wrote it.
import type { AddressRange } from '../net/address/address-range.ts';
import { type Address, formatAddress } from '../net/address/address.ts';
import type { Ipv4Range } from '../net/address/ipv4.ts';
import { parseAddress } from './address.ts';
import { type BackupSettings, backupSettingsOf } from './backup-settings.ts';
import { ConfigError } from './config-error.ts';
import { isRecord, parseFile } from './config-file.ts';
import type { ConsulDnsSettings, ConsulSettings } from './consul-settings.ts';
import { checkCombinations } from './cross-field-checks.ts';
import { type EffectiveSetting, effectiveSettings } from './effective-settings.ts';
import { limitNames, type Limits } from './limits.ts';
import type { InitialMember } from './address-lists.ts';
import type { TlsPaths } from '../net/tls/tls-files.ts';
import { nearestWord } from '../text/nearest-word.ts';
import { fields, removedFields } from './fields.ts';
import { checkRemovedOption } from './removed-options.ts';
import { configSchema, type ParsedConfig, snakeCase } from './schema.ts';
import { expandPath, tlsPathsOf } from './path-settings.ts';
import { type Setting, settingName, toConfigError } from './setting-errors.ts';
import { OFF } from './value-schemas.ts';

export interface NodeConfig {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly dataDir: string;
  /** Port 0 picks a free port. */
  readonly listenClient: Address;
  readonly listenPeer: Address;
  /** If undefined, the listen address is advertised once its port is known. */
  readonly advertiseClient: string | undefined;
  readonly advertisePeer: string | undefined;
  /** Undefined if HTTP is disabled. */
  readonly listenHttp: Address | undefined;
  readonly advertiseHttp: string | undefined;
  /** Undefined if DNS is disabled. */
  readonly listenDns: Address | undefined;
  /** DNS domain suffix, such as cluster.local. */
  readonly dnsZone: string;
  readonly dnsRequireGrant: boolean;
  /** Undefined if the Consul-compatible API is disabled. */
  readonly listenConsul: Address | undefined;
  readonly consul: ConsulSettings;
  readonly consulDns: ConsulDnsSettings;
  /** Undefined if the plaintext listener for health probes is disabled. */
  readonly listenProbes: Address | undefined;
  /** Allowed CORS origins, in addition to the members' own. */
  readonly httpOrigins: readonly string[];
  /** The Host allow-list of the HTTP API, and which requests it applies to. */
  readonly httpHosts: readonly string[];
  /** Sorted by node id; undefined if not set. */
  readonly initialMembers: readonly InitialMember[] | undefined;
  /** Client addresses of the cluster to join if the data directory is empty. */
  readonly join: readonly string[] | undefined;
  /** Undefined if TLS is disabled. */
  readonly tls: TlsPaths | undefined;
  /** Whether plaintext connections are also accepted when `tls` is set. */
  readonly tlsMode: ParsedConfig['tls_mode'];
  readonly tlsClientAuth: ParsedConfig['tls_client_auth'];
  /** The gRPC implementation of the client port. */
  readonly grpcServer: ParsedConfig['grpc_server'];
  readonly allowRemoteAdmin: boolean;
  /** As leader, do not raise the cluster's command level, so that a rollback stays possible. */
  readonly holdCommandLevel: boolean;
  readonly replica: boolean;
  /** Undefined unless --autopilot is set. */
  readonly autopilot:
    | { readonly stableMs: number; readonly deadMs: number; readonly voters: number | undefined }
    | undefined;
  /** Remove instances gradually when many miss their heartbeats at once. */
  readonly expiryBrake: boolean;
  readonly reserveShares: boolean;
  readonly replacesLostCluster: boolean;
  readonly waitForListen: boolean;
  /** Allow-list for health check targets. If undefined, all but reserved addresses are allowed. */
  readonly checkTargets: readonly AddressRange[] | undefined;
  readonly failureBodyTargets: readonly AddressRange[] | undefined;
  /** The range from which services get virtual addresses. */
  readonly virtualRange: Ipv4Range;
  /** What the node does if its Raft log is corrupt (docs/design/storage.md). */
  readonly repair: ParsedConfig['repair'];
  /** Undefined if scheduled backups are disabled. */
  readonly backups: BackupSettings | undefined;
  /** Graceful shutdown timeout. */
  readonly shutdownMs: number;
  /** Raft heartbeat interval. */
  readonly heartbeatMs: number;
  /** Minimum Raft election timeout. */
  readonly electionMs: number;
  readonly logLevel: ParsedConfig['log_level'];
  /** If undefined: pretty on a terminal, otherwise json. */
  readonly logFormat: 'json' | 'pretty' | undefined;
  readonly limits: Limits;
}

export interface ConfigSources {
  /** Command-line flags, keyed without the leading dashes: `node-id`. */
  readonly flags: ReadonlyMap<string, string | boolean>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly readFile: (path: string) => string;
}

export interface LoadedConfig {
  readonly config: NodeConfig;
  readonly settings: readonly EffectiveSetting[];
  /** Messages to log. */
  readonly warnings: readonly string[];
}

/** ROLLCALL_* variables that are not node settings and cause no warning. */
const OTHER_VARIABLES = new Set(
  [
    'CACHE_FILE',
    'CLI_NAMESPACE',
    'CLIENT_NAME',
    'CONFIG',
    'ENDPOINTS',
    'NAMESPACE',
    'TOKEN',
    'TOKEN_FILE',
    'USE_PROXY',
  ].map((name) => `ROLLCALL_${name}`),
);

const knownFields = [...fields, ...removedFields];

/** Throws ConfigError naming the field, variable or flag. */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const { settings: fromVariables, warnings } = readVariables(sources.environment);
  const configPath = sources.flags.get('config') ?? sources.environment['ROLLCALL_CONFIG'];
  const overrides = new Map([...fromVariables, ...readFlags(sources.flags)]);
  const inFile =
    typeof configPath === 'string'
      ? readConfigFile(configPath, sources.readFile)
      : new Map<string, Setting>();
  const settings = new Map([...withoutOverriddenJoin(inFile, overrides), ...overrides]);
  const removals = takeRemoved(settings);
  // Generating a parser takes longer than the one parse that it would speed up.
  const parsed = configSchema.safeParse(nestSettings(settings), { jitless: true });
  if (!parsed.success) throw toConfigError(parsed.error, settings);
  const config = buildConfig(parsed.data, settings, sources.environment['HOME']);
  const effective = effectiveSettings(parsed.data, settings);
  return { config, settings: effective, warnings: [...warnings, ...removals] };
}

/** Deletes the removed options from `settings`, and returns a warning for each. */
function takeRemoved(settings: Map<string, Setting>): readonly string[] {
  return removedFields.flatMap((field) => {
    const setting = settings.get(field.key);
    settings.delete(field.key);
    return setting ? checkRemovedOption(field, setting.sourceName, setting.value) : [];
  });
}

/**
 * A flag or variable for `join` or `initial_members` overrides both in the file, so that --join
 * alone never bootstraps a cluster.
 */
function withoutOverriddenJoin(
  inFile: ReadonlyMap<string, Setting>,
  overrides: ReadonlyMap<string, Setting>,
): ReadonlyMap<string, Setting> {
  const keys = ['join', 'initial_members'];
  if (!keys.some((key) => overrides.has(key))) return inFile;
  return new Map([...inFile].filter(([key]) => !keys.includes(key)));
}

/**
 * Returns the initial members for a node with an empty data directory, or an empty list with
 * --join. Throws ConfigError if neither is set, if the members do not include this node, or if they
 * could form a second cluster beside the one that --join names.
 */
export function requireInitialMembers(config: NodeConfig): readonly InitialMember[] {
  const isListed = config.initialMembers?.some(({ nodeId }) => nodeId === config.nodeId) === true;
  if (config.replica && (config.join === undefined || isListed)) {
    throw new ConfigError(
      `--replica: while ${config.dataDir} is empty, use --join, and do not list this node in --initial-members, which are voters`,
    );
  }
  if (config.join !== undefined) {
    rejectUnlistedJoin(config, config.join);
    return [];
  }
  const members = config.initialMembers;
  if (members === undefined) {
    throw new ConfigError(
      `--initial-members: required while ${config.dataDir} is empty, as in n1=host:7401,n2=host:7401,n3=host:7401; or use --join to join an existing cluster`,
    );
  }
  if (!isListed) {
    throw new ConfigError(`--initial-members: must include this node, ${config.nodeId}`);
  }
  return members;
}

/** The bootstrap contacts only initial members, so it would miss the data of any other node. */
function rejectUnlistedJoin(config: NodeConfig, join: readonly string[]): void {
  const { initialMembers: members = [], advertiseClient, listenClient } = config;
  if (!members.some((member) => member.nodeId === config.nodeId)) return;
  const own = advertiseClient ?? formatAddress(listenClient);
  const isListed =
    members.length === 1 ? join.every((one) => one === own) : join.length <= members.length;
  if (isListed) return;
  throw new ConfigError(
    `--join names nodes that are not in --initial-members, so this empty node could form a second cluster: remove --initial-members to join the existing cluster, or list the same nodes in both`,
  );
}

function readVariables(environment: ConfigSources['environment']): {
  readonly settings: ReadonlyMap<string, Setting>;
  readonly warnings: readonly string[];
} {
  const byVariable = new Map(knownFields.map((field) => [field.variable, field.key]));
  const settings = new Map<string, Setting>();
  const warnings: string[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith('ROLLCALL_') || value === undefined) continue;
    const key = byVariable.get(variable);
    if (key !== undefined) settings.set(key, { value, sourceName: variable });
    else if (!OTHER_VARIABLES.has(variable)) {
      rejectMisspelt(variable);
      warnings.push(`The variable ${variable} is not known and was ignored.`);
    }
  }
  return { settings, warnings };
}

/** Kubernetes sets these for each Service whose name begins with `rollcall`. */
const SERVICE_LINK = /_SERVICE_HOST$|_PORT(?:_|$)/;

function rejectMisspelt(variable: string): void {
  if (SERVICE_LINK.test(variable)) return;
  // The common prefix would make any two short names similar.
  const known = ['ROLLCALL_CONFIG', ...fields.map((field) => field.variable)];
  const match = nearestWord(withoutPrefix(variable), known.map(withoutPrefix));
  // A missing node id is an error anyway, and pods often have ROLLCALL_NODE_IP.
  if (match === undefined || match === 'NODE_ID') return;
  throw new ConfigError(`${variable}: no such setting: use ROLLCALL_${match}, or unset it`);
}

const withoutPrefix = (variable: string): string => variable.slice('ROLLCALL_'.length);

function readFlags(flags: ConfigSources['flags']): ReadonlyMap<string, Setting> {
  const byFlag = new Map(knownFields.map((field) => [field.flag, field.key]));
  const settings = new Map<string, Setting>();
  for (const [flag, value] of flags) {
    if (flag === 'config') continue;
    const key = byFlag.get(`--${flag}`);
    if (key === undefined) throw new ConfigError(`--${flag}: no such flag`);
    settings.set(key, { value, sourceName: `--${flag}` });
  }
  return settings;
}

function readConfigFile(
  path: string,
  readFile: ConfigSources['readFile'],
): ReadonlyMap<string, Setting> {
  const content = parseFile(path, readFile);
  const settings = new Map<string, Setting>();
  const keys = fields.map((field) => field.key);
  const add = (key: string, value: unknown): void => {
    if (!knownFields.some((field) => field.key === key)) {
      const match = nearestWord(key, keys);
      const advice = match === undefined ? '' : `: use ${match}`;
      throw new ConfigError(`${path}: ${key}: no such field${advice}`);
    }
    settings.set(key, { value, sourceName: `${path}: ${key}` });
  };
  for (const [key, value] of Object.entries(content)) {
    if (key !== 'limits') add(key, value);
    else {
      if (!isRecord(value)) throw new ConfigError(`${path}: limits: must be a mapping`);
      for (const [name, limit] of Object.entries(value)) add(`limits.${name}`, limit);
    }
  }
  return settings;
}

function nestSettings(settings: ReadonlyMap<string, Setting>): unknown {
  const top: Record<string, unknown> = {};
  const limits: Record<string, unknown> = {};
  for (const [key, { value }] of settings) {
    if (key.startsWith('limits.')) limits[key.slice('limits.'.length)] = value;
    else top[key] = value;
  }
  return { ...top, limits };
}

/** Performs cross-field validation and builds the typed configuration. */
function buildConfig(
  parsed: ParsedConfig,
  settings: ReadonlyMap<string, Setting>,
  home: string | undefined,
): NodeConfig {
  const nameOf = (key: string): string => settingName(key, settings);
  const consulDns = consulDnsOf(parsed);
  checkCombinations(parsed, settings, consulDns.domains);
  return {
    nodeId: parsed.node_id,
    clusterId: parsed.cluster_id,
    dataDir: expandPath(nameOf('data_dir'), parsed.data_dir, home),
    listenClient: listenAddress(parsed.listen_client),
    listenPeer: listenAddress(parsed.listen_peer),
    advertiseClient: canonical(parsed.advertise_client),
    advertisePeer: canonical(parsed.advertise_peer),
    listenHttp: parsed.listen_http === OFF ? undefined : listenAddress(parsed.listen_http),
    advertiseHttp: canonical(parsed.advertise_http),
    listenDns: parsed.listen_dns === OFF ? undefined : listenAddress(parsed.listen_dns),
    dnsZone: parsed.dns_zone,
    dnsRequireGrant: parsed.dns_require_grant,
    listenConsul: parsed.listen_consul === OFF ? undefined : listenAddress(parsed.listen_consul),
    consul: consulSettingsOf(parsed),
    consulDns,
    listenProbes: parsed.listen_probes === OFF ? undefined : listenAddress(parsed.listen_probes),
    httpOrigins: parsed.http_origins,
    httpHosts: parsed.http_hosts,
    initialMembers: parsed.initial_members,
    join: parsed.join,
    tls: tlsPathsOf(parsed, settings, nameOf, home),
    tlsMode: parsed.tls_mode,
    tlsClientAuth: parsed.tls_client_auth,
    grpcServer: parsed.grpc_server,
    allowRemoteAdmin: parsed.allow_remote_admin,
    holdCommandLevel: parsed.hold_command_level,
    replica: parsed.replica,
    autopilot: autopilotOf(parsed),
    expiryBrake: parsed.expiry_brake,
    reserveShares: parsed.reserve_shares,
    replacesLostCluster: parsed.replaces_lost_cluster,
    waitForListen: parsed.wait_for_listen,
    checkTargets: parsed.check_targets,
    failureBodyTargets: parsed.failure_body_targets,
    virtualRange: parsed.virtual_cidr,
    repair: parsed.repair,
    backups: backupSettingsOf(parsed, settings, nameOf, (name, path) =>
      expandPath(name, path, home),
    ),
    shutdownMs: parsed.shutdown_ms,
    heartbeatMs: parsed.heartbeat_ms,
    electionMs: parsed.election_ms,
    logLevel: parsed.log_level,
    logFormat: parsed.log_format,
    limits: limitsOf(parsed),
  };
}

const consulDnsOf = (parsed: ParsedConfig): ConsulDnsSettings => ({
  domains: [parsed.consul_domain].concat(parsed.consul_alt_domain ?? []),
  onlyPassing: parsed.consul_only_passing,
  recursors: parsed.consul_recursors ?? [],
});

const consulSettingsOf = (parsed: ParsedConfig): ConsulSettings => ({
  datacenter: parsed.consul_datacenter,
  version: parsed.consul_version,
  kvReads: parsed.consul_kv_reads,
  proxies: parsed.consul_proxies ?? [],
  agents: parsed.consul_agents,
  reapAfterMs: parsed.consul_reap_after,
  upstream: parsed.consul_upstream,
  advertisedHost: listenAddress(parsed.advertise_client ?? parsed.listen_client).host,
});

const autopilotOf = (parsed: ParsedConfig): NodeConfig['autopilot'] =>
  parsed.autopilot
    ? {
        stableMs: parsed.autopilot_stable_ms,
        deadMs: parsed.autopilot_dead_ms,
        voters: parsed.autopilot_voters,
      }
    : undefined;

const limitsOf = ({ limits }: ParsedConfig): Limits =>
  Object.fromEntries(limitNames.map((name) => [name, limits[snakeCase(name)]])) as Limits;

function listenAddress(text: string): Address {
  const address = parseAddress(text);
  if (address === undefined) throw new ConfigError(`${text}: not an address`);
  return address;
}

const canonical = (text: string | undefined): string | undefined =>
  text === undefined ? undefined : formatAddress(listenAddress(text));
