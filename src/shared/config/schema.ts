// Node configuration schema: the source of all flags, variables, file keys and --help.
import { z } from 'zod';
import { parseDuration } from '../model/values/duration.ts';
import { backupFields } from './backup-settings.ts';
import { consulFields } from './consul-settings.ts';
import { oneOf, withHelp } from './field-help.ts';
import { limitNames, limitSpecs } from './limits.ts';
import {
  addressRanges,
  DEFAULT_CLUSTER,
  joinAddresses,
  initialMembers,
  domain,
  hostNames,
  MAX_CLUSTER_SIZE,
  MAX_ZONE_LENGTH,
  MAX_HOSTS,
  MAX_JOIN_ADDRESSES,
  MAX_ORIGINS,
  origins,
} from './address-lists.ts';
import {
  address,
  addressOrOff,
  advertisedAddr,
  flag,
  integer,
  label,
  noDuration,
  OFF,
  onOrOff,
  path,
} from './value-schemas.ts';
import { DEFAULT_VIRTUAL_CIDR, virtualRange } from './virtual-range.ts';

export const limitFields = Object.fromEntries(
  limitNames.map((name) => {
    const { min, max, unit, help, default: defaultValue } = limitSpecs[name];
    const parseTime = unit === 'milliseconds' ? parseDuration : noDuration;
    const schema = integer(min, max, parseTime).prefault(defaultValue);
    return [snakeCase(name), withHelp(schema, 'N', unit, `${min} to ${max}`, help)];
  }),
);

/** File keys. `node_id` is --node-id and ROLLCALL_NODE_ID; `limits.tags` is --limit-tags. */
export const configSchema = z.strictObject({
  node_id: withHelp(
    label(),
    'NAME',
    'text',
    'DNS label',
    'name of this node, unique in the cluster',
  ),
  cluster_id: withHelp(
    label().prefault(DEFAULT_CLUSTER),
    'NAME',
    'text',
    'DNS label',
    'name of the cluster; nodes reject peers with a different cluster id',
  ),
  data_dir: withHelp(
    path().prefault('./data'),
    'DIR',
    'path',
    'writable',
    'directory for the write-ahead log and state; used by one process at a time',
  ),
  listen_client: withHelp(
    address(0).prefault('127.0.0.1:7400'),
    'ADDR',
    'host:port',
    'port 0 to 65535',
    'listen address for gRPC clients; port 0 picks a free port, which the node logs at startup',
  ),
  listen_peer: withHelp(
    address(0).prefault('127.0.0.1:7401'),
    'ADDR',
    'host:port',
    'port 0 to 65535',
    'listen address for peer traffic; port 0 picks a free port',
  ),
  listen_http: withHelp(
    addressOrOff().prefault(OFF),
    'ADDR',
    'host:port',
    'off, or port 0 to 65535',
    'listen address for HTTP, such as 127.0.0.1:7402, or off; port 0 picks a free port',
  ),
  listen_dns: withHelp(
    addressOrOff().prefault(OFF),
    'ADDR',
    'host:port',
    'off, or port 0 to 65535',
    'listen address for DNS (UDP and TCP), such as 127.0.0.1:7453, or off; port 0 picks a free port',
  ),
  listen_consul: withHelp(
    addressOrOff().prefault(OFF),
    'ADDR',
    'host:port',
    'off, or port 0 to 65535',
    'listen address for the Consul-compatible HTTP API, such as 127.0.0.1:8500, or off; port 0 picks a free port',
  ),
  listen_probes: withHelp(
    addressOrOff().prefault(OFF),
    'ADDR',
    'host:port',
    'off, or port 0 to 65535',
    'listen address for /healthz and /readyz only, in plaintext even with TLS, such as 0.0.0.0:7403, or off',
  ),
  advertise_client: withHelp(
    advertisedAddr().optional(),
    'ADDR',
    'host:port',
    'port 1 to 65535',
    'gRPC address advertised to clients (default: --listen-client)',
  ),
  advertise_peer: withHelp(
    advertisedAddr().optional(),
    'ADDR',
    'host:port',
    'port 1 to 65535',
    'peer address advertised to other nodes (default: --listen-peer)',
  ),
  advertise_http: withHelp(
    advertisedAddr().optional(),
    'ADDR',
    'host:port',
    'port 1 to 65535',
    'HTTP address advertised to clients (default: --listen-http)',
  ),
  http_origins: withHelp(
    origins().prefault(''),
    'ORIGINS',
    'origins',
    `at most ${MAX_ORIGINS}`,
    'CORS origins allowed to call the HTTP API, such as ' +
      "https://dash.example,http://localhost:3000; the members' own origins are always allowed",
  ),
  http_hosts: withHelp(
    hostNames().prefault(''),
    'HOSTS',
    'host names',
    `at most ${MAX_HOSTS}`,
    'names under which browsers may reach this node without TLS (against DNS rebinding), such as ' +
      'registry.example.com,*.internal; IP addresses, localhost, member hosts and the hosts in ' +
      '--http-origins are always allowed',
  ),
  initial_members: withHelp(
    initialMembers().optional(),
    'LIST',
    'n1=host:port,…',
    `1 to ${MAX_CLUSTER_SIZE} members`,
    'all members of a new cluster, including this node; the cluster forms once all are ' +
      'reachable. An empty data directory requires this or --join. On later starts, the node ' +
      'dials its peers at these addresses',
  ),
  join: withHelp(
    joinAddresses().optional(),
    'ADDRS',
    'host:port,…',
    `1 to ${MAX_JOIN_ADDRESSES} addresses`,
    'client addresses of an existing cluster; a node with an empty data directory asks to ' +
      'join as a learner and retries until it is added. With --initial-members, it joins if it ' +
      'is not listed or a listed node has a cluster, and otherwise bootstraps',
  ),
  allow_remote_admin: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'accept cluster administration calls from other hosts while access control is off; any ' +
      'client that reaches the client port can then remove members',
  ),
  check_targets: withHelp(
    addressRanges().optional(),
    'RANGES',
    'CIDR,…',
    'ranges of IP addresses',
    'allow-list of addresses that health checks may probe; use the same value on all nodes. ' +
      'By default, all but link-local, cloud metadata, non-unicast and IPv4-embedding IPv6 ' +
      'addresses are allowed, and loopback only if all members are on loopback',
  ),
  failure_body_targets: withHelp(
    addressRanges().optional(),
    'RANGES',
    'CIDR,…',
    'ranges of IP addresses',
    'with access control, addresses whose failing responses a check may keep even if it was ' +
      'registered from elsewhere; use the same value on all nodes',
  ),
  expiry_brake: withHelp(
    onOrOff().prefault('on'),
    'WORD',
    'word',
    'on, off',
    'on: when many instances miss heartbeats at once, remove some, mark the rest UNHEALTHY and remove ' +
      "them gradually; off: remove all at once. The leader's value applies, so use the same on " +
      'all nodes',
  ),
  reserve_shares: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'limit each namespace to half of what the others leave of max_instances (counted per KiB), ' +
      "the virtual addresses and the agents in maintenance mode. The leader's value applies",
  ),
  replaces_lost_cluster: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'this new, empty cluster replaces a lost one: for two minutes, callers keep their lists of ' +
      'the services that have not registered again. Set it on all nodes. No effect later',
  ),
  wait_for_listen: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'wait while a listen address is not yet assigned, does not resolve or is in use, or a ' +
      'certificate is not yet valid, instead of exiting with 2',
  ),
  repair: withHelp(
    oneOf(['auto', 'never']).prefault('auto'),
    'WHEN',
    'word',
    'auto, never',
    'what to do if the Raft log is corrupt. auto: quarantine the log and rejoin the cluster as a new incarnation; never: exit with code 11',
  ),
  hold_command_level: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    "do not raise the cluster's command level while this node is the leader, so that a " +
      'rollback to the previous version stays possible; set it on all nodes',
  ),
  replica: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'stay a non-voting member that serves reads, watches, DNS and xDS; use it with --join',
  ),
  autopilot: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'promote learners that have caught up, remove dead voters once they are replaced, and let ' +
      'nodes with a node certificate join without member add; set it on all nodes',
  ),
  autopilot_stable_ms: withHelp(
    integer(1000, 3_600_000, parseDuration).prefault(10_000),
    'N',
    'milliseconds',
    '1000 to 3600000',
    'how long a learner must stay caught up before autopilot promotes it',
  ),
  autopilot_dead_ms: withHelp(
    integer(2000, 604_800_000, parseDuration).prefault(300_000),
    'N',
    'milliseconds',
    '2000 to 604800000',
    'how long a member must stay unreachable before autopilot may remove it; choose more than a reboot takes',
  ),
  autopilot_voters: withHelp(
    integer(3, 31).optional(),
    'N',
    'voters',
    '3 to 31',
    'the number of voters that autopilot maintains; by default, the number that the cluster last had for 5 minutes',
  ),
  ...backupFields,
  shutdown_ms: withHelp(
    integer(100, 600_000, parseDuration).prefault(5000),
    'N',
    'milliseconds',
    '100 to 600000',
    'graceful shutdown timeout, from SIGTERM to exit 0',
  ),
  tls_ca: withHelp(
    path().optional(),
    'FILE',
    'path',
    'PEM',
    'CA certificate; with --tls-cert and --tls-key, enables mutual TLS on the gRPC, HTTP and peer ports',
  ),
  tls_cert: withHelp(
    path().optional(),
    'FILE',
    'path',
    'PEM',
    'certificate of this node, from rollcall certs issue; reloaded when the file changes',
  ),
  tls_key: withHelp(path().optional(), 'FILE', 'path', 'PEM', 'private key for --tls-cert'),
  tls_mode: withHelp(
    oneOf(['required', 'optional']).prefault('required'),
    'MODE',
    'word',
    'required, optional',
    'whether TLS is required; optional mode also accepts plaintext clients and peers, for migrating a cluster to TLS',
  ),
  tls_client_auth: withHelp(
    oneOf(['certificate', 'token']).prefault('certificate'),
    'MODE',
    'word',
    'certificate, token',
    'what clients need on a TLS port. token: while access control is on, browsers and other clients may connect without a certificate; peers always need one',
  ),
  grpc_server: withHelp(
    oneOf(['builtin', 'grpc-js']).prefault('builtin'),
    'NAME',
    'word',
    'builtin, grpc-js',
    'gRPC implementation of the client port: grpc-js runs on the HTTP/2 stack of Node.js and needs more CPU per call',
  ),
  dns_zone: withHelp(
    domain().prefault('cluster.local'),
    'ZONE',
    'domain',
    `at most ${MAX_ZONE_LENGTH} characters`,
    'DNS domain of service names, as in payment.default.svc.cluster.local; use the same value on all nodes',
  ),
  dns_require_grant: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'refuse DNS queries from networks without a grant even while access control is off',
  ),
  ...consulFields,
  virtual_cidr: withHelp(
    virtualRange().prefault(DEFAULT_VIRTUAL_CIDR),
    'RANGE',
    'CIDR',
    'IPv4, /8 to /28',
    'range from which each service gets a stable virtual IP address; a change affects new ' +
      "services only. The leader's value applies, so use the same on all nodes",
  ),
  heartbeat_ms: withHelp(
    integer(10, 5000, parseDuration).prefault(50),
    'N',
    'milliseconds',
    '10 to 5000',
    'Raft heartbeat interval; raise it together with --election-ms on high-latency networks',
  ),
  election_ms: withHelp(
    integer(50, 60_000, parseDuration).prefault(300),
    'N',
    'milliseconds',
    '50 to 60000, at least 3 x heartbeat',
    'Raft election timeout, randomized between this value and twice this value',
  ),
  log_level: withHelp(
    oneOf(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']).prefault('info'),
    'LEVEL',
    'word',
    'trace, debug, info, warn, error, fatal, silent',
    'minimum log level',
  ),
  log_format: withHelp(
    oneOf(['json', 'pretty']).optional(),
    'FORMAT',
    'word',
    'json, pretty',
    'log format; defaults to pretty on a terminal, otherwise json',
  ),
  limits: z.strictObject(limitFields as Readonly<Record<string, z.ZodType<number>>>).prefault({}),
});

export type ParsedConfig = z.output<typeof configSchema>;

/** Converts `maxInstances` to the file key `max_instances`. */
export function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
