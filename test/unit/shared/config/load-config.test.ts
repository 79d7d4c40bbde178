// Node configuration: sources, precedence, validation and error messages.
import { describe, expect, test } from 'vitest';
import { ConfigError } from '../../../../src/shared/config/config-error.ts';
import {
  type LoadedConfig,
  loadConfig,
  requireInitialMembers,
} from '../../../../src/shared/config/load-config.ts';
import { defaultLimits } from '../../../support/default-limits.ts';

interface Given {
  readonly flags?: Readonly<Record<string, string | boolean>>;
  readonly variables?: Readonly<Record<string, string>>;
  readonly file?: string;
}

function load({ flags = {}, variables = {}, file }: Given): LoadedConfig {
  const config = file === undefined ? {} : { config: 'n1.yaml' };
  return loadConfig({
    flags: new Map(Object.entries({ ...config, ...flags })),
    environment: variables,
    readFile: (path) => {
      if (path !== 'n1.yaml' || file === undefined) throw new Error('ENOENT: no such file');
      return file;
    },
  });
}

function problemOf(given: Given): string {
  try {
    load(given);
  } catch (error) {
    expect(error).toBeInstanceOf(ConfigError);
    return (error as ConfigError).message;
  }
  return 'no problem';
}

const n1 = { 'node-id': 'n1' };
const members = 'n1=a:7401,n2=b:7401,n3=c:7401';

describe('a configuration', () => {
  test('needs only a node id, and has the documented defaults', () => {
    const { config, warnings } = load({ flags: { 'node-id': 'n1' } });
    expect(config).toEqual({
      nodeId: 'n1',
      clusterId: 'rollcall',
      consulDns: { domains: ['consul'], onlyPassing: false, recursors: [] },
      dataDir: './data',
      listenClient: { host: '127.0.0.1', port: 7400 },
      listenPeer: { host: '127.0.0.1', port: 7401 },
      listenHttp: undefined,
      listenDns: undefined,
      dnsZone: 'cluster.local',
      dnsRequireGrant: false,
      listenConsul: undefined,
      listenProbes: undefined,
      consul: expect.objectContaining({ datacenter: 'dc1', agents: 'per-address' }),
      httpOrigins: [],
      httpHosts: [],
      initialMembers: undefined,
      join: undefined,
      allowRemoteAdmin: false,
      holdCommandLevel: false,
      reserveShares: false,
      replacesLostCluster: false,
      waitForListen: false,
      replica: false,
      expiryBrake: true,
      grpcServer: 'builtin',
      checkTargets: undefined,
      virtualRange: { first: 0x7f_40_00_00, bits: 12 },
      repair: 'auto',
      shutdownMs: 5000,
      tlsMode: 'required',
      tlsClientAuth: 'certificate',
      heartbeatMs: 50,
      electionMs: 300,
      logLevel: 'info',
      limits: defaultLimits,
    });
    expect(warnings).toEqual([]);
  });

  test('has the precedence flags > variables > file > defaults', () => {
    const file = 'node_id: n1\nshutdown_ms: 1001\nheartbeat_ms: 61\nlog_level: warn\n';
    const variables = { ROLLCALL_SHUTDOWN_MS: '1002', ROLLCALL_HEARTBEAT_MS: '62' };
    const { config } = load({ file, variables, flags: { 'shutdown-ms': '1003' } });
    expect(config).toMatchObject({
      shutdownMs: 1003,
      heartbeatMs: 62,
      logLevel: 'warn',
      electionMs: 300,
    });
  });

  test('lets `join` override `initial_members` in the file, or accompany it', () => {
    const joining = load({ file: `initial_members: ${members}`, flags: { ...n1, join: 'b:7400' } });
    expect(joining.config).toMatchObject({ join: ['b:7400'], initialMembers: undefined });
    const variables = { ROLLCALL_INITIAL_MEMBERS: members };
    const forming = load({ file: 'join: b:7400', variables, flags: n1 });
    expect(forming.config).toMatchObject({ join: undefined, initialMembers: [{}, {}, {}] });
    const both = load({ file: `join: b:7400\ninitial_members: ${members}`, flags: n1 });
    expect(both.config).toMatchObject({ join: ['b:7400'], initialMembers: [{}, {}, {}] });
  });

  test('is read from JSON or YAML, and from the path in ROLLCALL_CONFIG', () => {
    const json = '{"node_id": "n2", "limits": {"max_watches": 7}}';
    expect(load({ file: json }).config).toMatchObject({ nodeId: 'n2', limits: { maxWatches: 7 } });
    const environment = { ROLLCALL_CONFIG: 'x.json' };
    const { config } = loadConfig({ flags: new Map(), environment, readFile: () => json });
    expect(config.nodeId).toBe('n2');
  });

  test('keeps file values as written: numeric names, and numbers and keywords in any notation', () => {
    const file =
      'node_id: 1\ncluster_id: 0123\nheartbeat_ms: 0x40\nelection_ms: 1e3\nallow_remote_admin: True\nlog_level: WARN\nlimits: {tags: 30.0}\n';
    expect(load({ file }).config).toMatchObject({
      nodeId: '1',
      clusterId: '0123',
      heartbeatMs: 64,
      electionMs: 1000,
      allowRemoteAdmin: true,
      logLevel: 'warn',
      limits: { tags: 30 },
    });
  });

  test('accepts durations with a unit', () => {
    const flags = { ...n1, 'heartbeat-ms': '200ms' };
    const { config } = load({ flags, file: 'election_ms: 2s\nlimits: {ttl_min_ms: 1m}\n' });
    const limits = { ttlMinMs: 60_000 };
    expect(config).toMatchObject({ electionMs: 2000, heartbeatMs: 200, limits });
  });

  test('expands ~ in a data directory from a file or variable', () => {
    const variables = { HOME: '/home/ops', ROLLCALL_DATA_DIR: '~/n1' };
    expect(load({ flags: n1, variables }).config.dataDir).toBe('/home/ops/n1');
    expect(problemOf({ flags: n1, file: 'data_dir: ~ops/n1\n' })).toBe(
      'n1.yaml: data_dir: ~ops is not a known home directory: use the full path, or ./~ops/n1',
    );
  });

  test('has a flag, a key and a variable for every limit', () => {
    const flags = { 'node-id': 'n1', 'limit-page-size': '10' };
    const variables = { ROLLCALL_LIMIT_BEATS: '20' };
    const { config } = load({ flags, variables, file: 'limits:\n  tags: 30\n' });
    expect(config.limits).toEqual({ ...defaultLimits, pageSize: 10, beats: 20, tags: 30 });
  });

  test('only warns about unknown variables, because orchestrators generate them', () => {
    const variables = {
      ROLLCALL_NODE_ID: 'n1',
      ROLLCALL_PORT: 'tcp://10.0.0.1:7400',
      ROLLCALL_ENDPOINTS: 'a:1',
      ROLLCALL_TOKEN: 'admin.token',
    };
    const { config, warnings } = load({ variables });
    expect(config.nodeId).toBe('n1');
    expect(warnings).toEqual(['The variable ROLLCALL_PORT is not known and was ignored.']);
  });

  test.for([
    ['DATADIR', 'DATA_DIR'],
    ['data_dir', 'DATA_DIR'],
    ['TLS_CRT', 'TLS_CERT'],
    ['CONFG', 'CONFIG'],
  ])('rejects ROLLCALL_%s as a misspelling', ([typed, meant]) => {
    const variables = { ROLLCALL_NODE_ID: 'n1', [`ROLLCALL_${typed}`]: 'a' };
    expect(() => load({ variables })).toThrow(`no such setting: use ROLLCALL_${meant}`);
  });

  test('takes no variable of Kubernetes, Compose or `run` for a misspelling', () => {
    const names =
      `SERVICE_HOST SERVICE_PORT_GRPC PORT_7400_TCP_ADDR HTTP_PORT AGENT_TOKEN BASE_IMAGE
      CERTS COMMAND CPUS DOCKER_SOCKET ENDPOINT_ORDER FENCING_TOKEN IMAGE INSTANCE_ZONE MEMORY NETWORK
      N1_HTTP_PORT NODE_IP PROXY_PORT PROXY_TOKEN RUN_ID SUBNET WAIT_SECONDS`.split(/\s+/);
    const others = Object.fromEntries(names.map((name) => [`ROLLCALL_${name}`, 'a']));
    expect(load({ variables: { ROLLCALL_NODE_ID: 'n1', ...others } }).config.nodeId).toBe('n1');
  });

  test('sorts the initial members and keeps this node among them', () => {
    const { config } = load({
      flags: { 'node-id': 'n2', 'initial-members': 'n2=[::1]:1,n1=a:7401' },
    });
    expect(requireInitialMembers(config)).toEqual([
      { nodeId: 'n1', peerAddress: 'a:7401' },
      { nodeId: 'n2', peerAddress: '[::1]:1' },
    ]);
  });

  test.for([
    ['on', true],
    ['OFF', false],
    ['false', false],
  ] as const)('accepts --expiry-brake %s, also from a file or variable', ([word, expiryBrake]) => {
    const expected = { expiryBrake };
    expect(load({ flags: { ...n1, 'expiry-brake': word } }).config).toMatchObject(expected);
    expect(load({ file: `node_id: n1\nexpiry_brake: ${word}\n` }).config).toMatchObject(expected);
    const variables = { ROLLCALL_EXPIRY_BRAKE: word };
    expect(load({ flags: n1, variables }).config).toMatchObject(expected);
  });

  test('accepts check targets, also as a list in a file', () => {
    const checkTargets = [
      { address: '10.0.0.0', bits: 8 },
      { address: '192.168.1.7', bits: 32 },
    ];
    const flags = { ...n1, 'check-targets': '10.0.0.0/8, 192.168.1.7' };
    expect(load({ flags }).config).toMatchObject({ checkTargets });
    const file = 'node_id: n1\ncheck_targets: [10.0.0.0/8, 192.168.1.7]\n';
    expect(load({ file }).config).toMatchObject({ checkTargets });
  });

  test('deduplicates join addresses, and needs no initial members with them', () => {
    const { config } = load({ flags: { 'node-id': 'n4', join: 'a:7400, [::1]:7400,a:7400' } });
    expect(config.join).toEqual(['a:7400', '[::1]:7400']);
    expect(requireInitialMembers(config)).toEqual([]);
  });

  test('allows remote administration only if enabled by flag, file or variable', () => {
    const enabled: readonly Given[] = [
      { flags: { ...n1, 'allow-remote-admin': true } },
      { flags: n1, variables: { ROLLCALL_ALLOW_REMOTE_ADMIN: 'true' } },
      { flags: n1, file: 'allow_remote_admin: true\n' },
    ];
    expect(enabled.map((given) => load(given).config.allowRemoteAdmin)).toEqual([true, true, true]);
    const not = load({ flags: n1, variables: { ROLLCALL_ALLOW_REMOTE_ADMIN: 'false' } });
    expect(not.config.allowRemoteAdmin).toBe(false);
  });
});

const invalid: readonly (readonly [given: Given, problem: string])[] = [
  [
    {},
    '--node-id: required, must be a DNS label: 1 to 63 characters of a-z, 0-9 and -, with no leading or trailing -',
  ],
  [
    { flags: { 'node-id': 'N_1' } },
    '--node-id: has a capital letter; it must be a DNS label: 1 to 63 characters of a-z, 0-9 and -, with no leading or trailing - (got "N_1")',
  ],
  [{ flags: { ...n1, nonsense: 'x' } }, '--nonsense: no such flag'],
  [{ file: 'node_id: n1\nnode_idd: n2\n' }, 'n1.yaml: node_idd: no such field: use node_id'],
  [
    { file: 'node_id: n1\nlimits: {tagz: 1}\n' },
    'n1.yaml: limits.tagz: no such field: use limits.tags',
  ],
  [{ file: 'node-id: n1\n' }, 'n1.yaml: node-id: no such field: use node_id'],
  [
    { file: 'limit_connections: 10\n' },
    'n1.yaml: limit_connections: no such field: use limits.connections',
  ],
  [{ file: 'node_id: n1\nlimits: 5\n' }, 'n1.yaml: limits: must be a mapping'],
  [
    { file: 'node_id: !!js/function x\n' },
    '--config: n1.yaml cannot be read: Unresolved tag: tag:yaml.org,2002:js/function at line 1, column 10',
  ],
  [
    { file: `${'['.repeat(3000)}\n` },
    '--config: n1.yaml cannot be read: it is nested too deeply, limit 128 levels',
  ],
  [
    { file: `node_id: ${'n'.repeat(65_536)}\n` },
    '--config: n1.yaml cannot be read: it has 65546 characters, limit 65536',
  ],
  [{ file: '- a\n' }, '--config: n1.yaml is not a mapping of fields'],
  [{ flags: { config: 'gone.yaml' } }, '--config: gone.yaml cannot be read: ENOENT: no such file'],
  [
    { flags: { ...n1, 'shutdown-ms': '99' } },
    '--shutdown-ms: must be a whole number, 100 to 600000 (got "99")',
  ],
  [
    { flags: n1, file: 'heartbeat_ms: 5001\n' },
    'n1.yaml: heartbeat_ms: must be a whole number, 10 to 5000 (got "5001")',
  ],
  [
    { flags: n1, file: 'heartbeat_ms: 50.5\n' },
    'n1.yaml: heartbeat_ms: must be a whole number, 10 to 5000 (got "50.5")',
  ],
  [
    { flags: n1, variables: { ROLLCALL_ELECTION_MS: '3x' } },
    'ROLLCALL_ELECTION_MS: must be a whole number, 50 to 60000 (got "3x")',
  ],
  [
    { flags: { ...n1, 'heartbeat-ms': '101' } },
    '--election-ms: 300 is less than three heartbeats of 101 ms',
  ],
  [
    { flags: { ...n1, 'limit-page-size': '1001' } },
    '--limit-page-size: must be a whole number, 1 to 1000 (got "1001")',
  ],
  [
    { flags: { ...n1, 'listen-client': 'localhost' } },
    '--listen-client: has no port: use host:port, or [address]:port for IPv6 (got "localhost")',
  ],
  [
    { flags: { ...n1, 'listen-client': 'a:65536' } },
    '--listen-client: has a port that is not 0 to 65535 (got "a:65536")',
  ],
  [
    { flags: { ...n1, 'listen-client': '0.0.0.0:7400' } },
    '--advertise-client: required, because other hosts cannot connect to --listen-client 0.0.0.0:7400',
  ],
  [
    { flags: { ...n1, 'advertise-peer': '[::]:7401' } },
    '--advertise-peer: must be an address that other hosts can connect to (got "[::]:7401")',
  ],
  [
    { flags: { ...n1, 'listen-http': '7402' } },
    '--listen-http: must be off or host:port: has no port: use host:port, or [address]:port for IPv6 (got "7402")',
  ],
  [
    { flags: n1, file: 'listen_dns: 7453\n' },
    'n1.yaml: listen_dns: must be off or host:port: has no port: use host:port, or [address]:port for IPv6 (got "7453")',
  ],
  [
    { flags: { ...n1, 'dns-zone': 'my_corp' } },
    '--dns-zone: must be a domain of at most 100 characters, such as cluster.local (got "my_corp")',
  ],
  [
    { flags: { ...n1, 'check-targets': '10.0.0.0/8,pay.example' } },
    '--check-targets: "pay.example" is not a valid range: use ranges such as 10.0.0.0/8,192.168.1.7,2001:db8::/32 (got "10.0.0.0/8,pay.example")',
  ],
  [{ flags: { ...n1, 'expiry-brake': 'slow' } }, '--expiry-brake: must be on or off (got "slow")'],
  [
    { flags: { ...n1, 'check-targets': '10.0.0.0/8,' } },
    '--check-targets: has an empty part: use ranges such as 10.0.0.0/8,192.168.1.7,2001:db8::/32 (got "10.0.0.0/8,")',
  ],
  [
    { flags: n1, file: 'check_targets: []\n' },
    'n1.yaml: check_targets: is empty: use ranges such as 10.0.0.0/8,192.168.1.7,2001:db8::/32 (got [])',
  ],
  [
    { flags: { ...n1, join: 'a:7400,b' } },
    '--join: must be host:port,host:port,…, and "b" is not of that form (got "a:7400,b")',
  ],
  [
    { flags: { ...n1, join: '0.0.0.0:7400' } },
    '--join: 0.0.0.0:7400 is not an address that this node can connect to (got "0.0.0.0:7400")',
  ],
  [
    { flags: { ...n1, join: seventeen() } },
    `--join: 17 addresses, limit 16 (got "${seventeen().slice(0, 76)}…)`,
  ],
  [
    { flags: { ...n1, 'allow-remote-admin': 'yes' } },
    '--allow-remote-admin: must be true or false (got "yes")',
  ],
  [
    { flags: { ...n1, 'log-format': 'xml' } },
    '--log-format: must be one of json, pretty (got "xml")',
  ],
  [
    { flags: { ...n1, 'initial-members': 'n1=a:7401;n2=b:7401' } },
    '--initial-members: must be n1=host:port,n2=host:port,…, and "n1=a:7401;n2=b:7401" is not of that form (got "n1=a:7401;n2=b:7401")',
  ],
  [
    { flags: { ...n1, 'initial-members': 'n1=a:7401,n1=b:7401' } },
    '--initial-members: contains a duplicate node id (got "n1=a:7401,n1=b:7401")',
  ],
  [
    { flags: { ...n1, 'initial-members': 'n1=a:7401,n2=a:7401' } },
    '--initial-members: contains a duplicate address (got "n1=a:7401,n2=a:7401")',
  ],
  [
    { flags: { ...n1, 'initial-members': 'n1=0.0.0.0:7401' } },
    '--initial-members: n1=0.0.0.0:7401 is not an address that other nodes can connect to (got "n1=0.0.0.0:7401")',
  ],
  [
    { variables: { ROLLCALL_NODE_ID: 'n1', ROLLCALL_INITIAL_MEMBERS: eight() } },
    `ROLLCALL_INITIAL_MEMBERS: 8 members, limit 7 (got "${eight().slice(0, 76)}…)`,
  ],
];

function eight(): string {
  return Array.from({ length: 8 }, (_, k) => `n${k}=host${k}:7401`).join(',');
}

function seventeen(): string {
  return Array.from({ length: 17 }, (_, k) => `host${k}:7400`).join(',');
}

describe('an invalid configuration is rejected by name', () => {
  test.for(invalid)('%j: %s', ([given, problem]) => {
    expect(problemOf(given)).toBe(problem);
  });

  test('when the data directory is empty and the initial members are missing or exclude this node', () => {
    const without = load({ flags: n1 }).config;
    expect(() => requireInitialMembers(without)).toThrow(
      /^--initial-members: required while .\/data is empty/,
    );
    const foreign = load({ flags: { 'node-id': 'n4', 'initial-members': members } }).config;
    expect(() => requireInitialMembers(foreign)).toThrow(
      '--initial-members: must include this node, n4',
    );
  });
});
