// The suites of `npm run suite`, by name.

interface Program {
  readonly file: string;
  readonly about: string;
  /** The suite parses no options, so it would start even for --help. */
  readonly noOptions?: true;
}

export interface Scenarios {
  /** The vitest file, below test/e2e. */
  readonly scenarios: string;
  readonly about: string;
  /** The environment variables that it reads, for --help. */
  readonly variables?: string;
  /**
   * Installs the suite's tools, and returns the command prefix that runs vitest in private
   * namespaces, which reach no package registry. It is empty if the host allows none.
   */
  readonly isolation?: (quick: boolean) => Promise<readonly string[]>;
}

export const suites: Readonly<Record<string, Program | Scenarios>> = {
  'fault-injection': {
    scenarios: 'faults/injection/injection.e2e.ts',
    about: 'verifies that each chaos fault affects the servers',
  },
  bench: {
    file: './bench/run.js',
    about: 'benchmarks, optionally against etcd or another commit',
  },
  callers: {
    scenarios: 'interop/callers/callers.e2e.ts',
    about: 'callers and drain blockers with real clients',
  },
  chaos: {
    file: './e2e/faults/chaos/run.js',
    about: 'seeded random faults under load, on real processes',
  },
  clients: {
    scenarios: 'interop/clients/clients.e2e.ts',
    about: 'conformance of the Node, Go and Python clients',
  },
  cluster: {
    file: './e2e/faults/cluster/run.js',
    about: 'cluster tests: kills, pauses, replacements, disk faults',
  },
  compose: {
    scenarios: 'operations/compose/compose.e2e.ts',
    about: 'the Docker Compose cluster',
    variables:
      'MEASUREMENTS, a file in which to save the measurements as JSON; ROLLCALL_IMAGE, a built image for "private host"; REPEATS, EVENTS (a pattern) and STACK=single for "address reuse"',
  },
  console: {
    scenarios: 'interop/browser/console.e2e.ts',
    about: 'the web console in a real browser',
    variables: 'SCREENSHOTS, a directory in which to save a picture of every view',
  },
  'consul-clients': {
    scenarios: 'interop/consul/clients.e2e.ts',
    about: "Consul's clients against the Consul-compatible API, and leader kills",
  },
  'consul-migration': {
    scenarios: 'interop/consul/migration.e2e.ts',
    about: 'applications move from Consul and back under continuous lookups',
  },
  crashes: {
    scenarios: 'faults/crashes/crashes.e2e.ts',
    about: 'killed instances leave at once, and running ones stay when connections close',
  },
  damage: {
    file: './e2e/faults/damage/run.js',
    about: 'corrupts each file of a node in several ways',
  },
  demo: {
    file: './e2e/deploy/demo/run.js',
    about: 'failover demo with services, a client and a timeline',
    noOptions: true,
  },
  deploy: {
    scenarios: 'deploy/deploy/deploy.e2e.ts',
    about: 'rolling deploy of an SDK service under load',
    variables:
      'RATE, calls per second (300); THROUGH, a proxy for the clients instead of the SDK: tcp or http (`rollcall proxy`), or haproxy; HASTY=1, instances do not drain, so the run must fail',
  },
  'consul-differential': {
    scenarios: 'interop/consul/differential.e2e.ts',
    about: 'the same seeded requests to Consul and to the Consul-compatible API',
    variables: 'SEQUENCES, the number of seeded sequences of 100 steps (30)',
  },
  differential: {
    scenarios: 'interop/differential/proxy.e2e.ts',
    about: 'the same requests directly, through HAProxy and through the proxy',
  },
  docker: {
    scenarios: 'interop/docker/docker.e2e.ts',
    about: '`rollcall agent --docker` on a private Docker engine and on Podman; needs root',
    variables: 'RECORD=1, saves the responses that the unit tests replay',
    isolation: async () => (await import('./e2e/interop/docker/isolation.ts')).isolation(),
  },
  election: {
    scenarios: 'faults/election/election.e2e.ts',
    about: 'one active instance under faults, with PostgreSQL checking its token; needs root',
    isolation: async () => (await import('./e2e/faults/election/isolation.ts')).isolation(),
  },
  eureka: {
    scenarios: 'interop/spring/eureka.e2e.ts',
    about: 'migration of Spring applications from Eureka and back, without a failed request',
  },
  examples: {
    scenarios: 'interop/examples/examples.e2e.ts',
    about: 'the Node examples, with their dependencies',
  },
  federation: {
    scenarios: 'operations/federation/federation.e2e.ts',
    about: 'two clusters and a mirror: failover, drains and outages under load',
  },
  fuzz: {
    file: './integration/fuzz/run.js',
    about: 'fuzzes every parser with invalid input',
  },
  golden: {
    file: './integration/golden/run.js',
    about: 'writes golden files in the formats of this build',
  },
  'grpc-proxy': {
    scenarios: 'interop/grpc-proxy/grpc-proxy.e2e.ts',
    about: 'slow and long gRPC streams through nginx',
    variables: 'SERVER_MAIN, the dist/cli/main.js of a build to test instead',
  },
  h2spec: {
    scenarios: 'interop/h2spec/h2spec.e2e.ts',
    about: 'HTTP/2 conformance of both gRPC servers',
  },
  helm: {
    scenarios: 'operations/helm/helm.e2e.ts',
    about: 'the Helm chart on a real API server, with its pods as local processes',
    variables: 'HELM_CHART, the absolute path of a chart directory to test instead',
    isolation: async (quick) =>
      (await import('./e2e/operations/helm/isolation.ts')).isolation(quick),
  },
  install: {
    scenarios: 'package/install/install.e2e.ts',
    about: 'installs the package in an empty project',
  },
  'kubernetes-sync': {
    scenarios: 'interop/kubernetes-sync/sync.e2e.ts',
    about: 'the Kubernetes mirror on a real API server, with outages on both sides',
  },
  mutants: {
    file: './mutation/run.js',
    about: 'mutation testing: every mutant must be detected',
  },
  matrix: {
    scenarios: 'deploy/matrix/matrix.e2e.ts',
    about: 'restarts, replacements and handovers, by provider and caller, and without Rollcall',
    variables: 'CLIENTS, the libraries to run, such as go,node',
    isolation: async (quick) => (await import('./e2e/deploy/matrix/isolation.ts')).isolation(quick),
  },
  prometheus: {
    scenarios: 'interop/prometheus/prometheus.e2e.ts',
    about: 'metrics, alerts and dashboard on a real Prometheus',
  },
  'proxy-clients': {
    scenarios: 'interop/proxy-clients/proxy-clients.e2e.ts',
    about: 'real HTTP clients and servers, directly and through the proxy',
    isolation: async () =>
      (await import('./e2e/interop/proxy-clients/installation.ts')).isolation(),
  },
  python: {
    scenarios: 'interop/python/python.e2e.ts',
    about: 'Python clients, over HTTP and gRPC reflection',
  },
  readme: {
    scenarios: 'package/readme/readme.e2e.ts',
    about: 'the commands of the README and of docs/start.md',
  },
  recovery: {
    scenarios: 'operations/recovery/recovery.e2e.ts',
    about: 'the commands of docs/operations/recovery.md',
  },
  release: {
    scenarios: 'package/release/release.e2e.ts',
    about: 'publishes a release to registries on loopback, and installs each artifact from them',
    variables: 'ROLLCALL_BASE_IMAGE, the base of the image',
  },
  'release-github': {
    scenarios: 'package/release/github.e2e.ts',
    about:
      "runs the tag workflow's commands against a stand-in for GitHub, and installs the result",
    variables: 'ROLLCALL_BASE_IMAGE, the base of the image',
  },
  rollout: {
    scenarios: 'deploy/rollout/rollout.e2e.ts',
    about: 'rolling deploy under load without a failed call',
  },
  schedules: {
    file: './unit/core/raft/schedules/run.js',
    about: 'random schedules of the Raft core',
  },
  sim: { file: './sim/run.js', about: 'deterministic simulation of the whole system' },
  'slow-reader': {
    scenarios: 'faults/cluster/slow-reader.e2e.ts',
    about: 'the cost of clients that stop reading',
  },
  soak: {
    scenarios: 'operations/soak/soak.e2e.ts',
    about: 'short-lived services with ever-new names: memory must level off',
    variables: 'NAMES, the number of services (120000); NODES, the size of the cluster (3)',
  },
  spring: {
    scenarios: 'interop/spring/spring.e2e.ts',
    about: 'Spring Boot applications with the starter, and with Spring Cloud Consul',
  },
  syncs: {
    scenarios: 'faults/cluster/syncs.e2e.ts',
    about: 'how often a node syncs its disk',
  },
  systemd: {
    scenarios: 'operations/systemd/systemd.e2e.ts',
    about: 'production setup under systemd, with certificate renewal and expiry; needs root',
    isolation: async () => (await import('./e2e/operations/systemd/isolation.ts')).isolation(),
  },
  teams: {
    scenarios: 'faults/teams/teams.e2e.ts',
    about: "one team has an accident, and another team's callers must not notice",
  },
  tools: {
    scenarios: 'interop/tools/tools.e2e.ts',
    about: 'HAProxy, nginx, Prometheus and others that find a service by DNS',
    isolation: async () => (await import('./e2e/interop/tools/namespaces.ts')).isolation(),
  },
  traffic: {
    file: './e2e/faults/chaos/traffic/run.js',
    about: 'seeded faults while services are replaced: no request of a caller may fail',
  },
  upgrade: {
    scenarios: 'operations/upgrade/upgrade.e2e.ts',
    about: 'released builds upgraded node by node under load',
    variables: 'UPGRADE_TO, the dist/cli/main.js to upgrade to instead of this build',
  },
  width: {
    file: './bench/width/run.js',
    about: 'the cost of every command and route at 1,000 to 100,000 instances',
  },
  'xds-clients': {
    scenarios: 'interop/xds/xds.e2e.ts',
    about: 'gRPC clients in four languages and Envoy against the xDS server',
    isolation: async (quick) => (await import('./e2e/interop/xds/isolation.ts')).isolation(quick),
  },
};

const usage = (): string => {
  const list = Object.entries(suites).map(([name, { about }]) => `  ${name.padEnd(16)} ${about}`);
  return `usage: npm run suite -- NAME [options of the suite, or --help]\n\n${list.join('\n')}`;
};

/** Returns the message to print instead of running the suite, or undefined to run it. */
export function usageMessage(
  name: string,
  args: readonly string[],
): { readonly text: string; readonly isError: boolean } | undefined {
  if (name === '--help') return { text: usage(), isError: false };
  const suite = Object.hasOwn(suites, name) ? suites[name] : undefined;
  if (suite === undefined) return { text: `there is no suite ${name}\n${usage()}`, isError: true };
  if (!('noOptions' in suite) || args.length === 0) return undefined;
  const isHelp = args.includes('--help') || args.includes('-h');
  return { text: `${name}: ${suite.about}. It takes no options.`, isError: !isHelp };
}
