// The suites of `npm run suite`, by name.

interface Suite {
  readonly file: string;
  readonly about: string;
  /** The suite parses no options, so it would start even for --help. */
  readonly noOptions?: true;
}

export const suites: Readonly<Record<string, Suite>> = {
  'fault-injection': {
    file: './support/harness/environments/check.js',
    about: 'verifies that each chaos fault affects the servers',
    noOptions: true,
  },
  bench: {
    file: '../bench/run.js',
    about: 'benchmarks, optionally against etcd or another commit',
  },
  chaos: {
    file: './e2e/faults/chaos/run.js',
    about: 'seeded random faults under load, on real processes',
  },
  cluster: {
    file: './e2e/faults/cluster/run.js',
    about: 'cluster tests: kills, pauses, replacements, disk faults',
  },
  compose: { file: './e2e/operations/compose/run.js', about: 'the Docker Compose cluster' },
  console: { file: './e2e/interop/browser/run.js', about: 'the web console in a real browser' },
  'consul-clients': {
    file: './e2e/interop/consul/run.js',
    about: "Consul's clients against the Consul-compatible API, and leader kills",
  },
  'consul-migration': {
    file: './e2e/interop/consul/migration.js',
    about: 'applications move from Consul and back under continuous lookups',
    noOptions: true,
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
    file: './e2e/deploy/deploy/run.js',
    about: 'rolling deploy of an SDK service under load',
  },
  'consul-differential': {
    file: './e2e/interop/consul/differential.js',
    about: 'the same seeded requests to Consul and to the Consul-compatible API',
  },
  differential: {
    file: './e2e/interop/differential/run.js',
    about: 'the same requests directly, through HAProxy and through the proxy',
  },
  examples: {
    file: './e2e/interop/examples/run.js',
    about: 'the Node examples, with their dependencies',
    noOptions: true,
  },
  federation: {
    file: './e2e/operations/federation/run.js',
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
    file: './e2e/interop/grpc-proxy/run.js',
    about: 'slow and long gRPC streams through nginx',
  },
  h2spec: {
    file: './e2e/interop/h2spec/run.js',
    about: 'HTTP/2 conformance of both gRPC servers',
    noOptions: true,
  },
  helm: {
    file: './e2e/operations/helm/run.js',
    about: 'the Helm chart on a real API server, with its pods as local processes',
  },
  install: {
    file: './e2e/package/install/run.js',
    about: 'installs the package in an empty project',
  },
  'kubernetes-sync': {
    file: './e2e/interop/kubernetes-sync/run.js',
    about: 'the Kubernetes mirror on a real API server, with outages on both sides',
  },
  mutants: {
    file: './mutation/run.js',
    about: 'mutation testing: every mutant must be detected',
  },
  prometheus: {
    file: './e2e/interop/prometheus/run.js',
    about: 'metrics, alerts and dashboard on a real Prometheus',
    noOptions: true,
  },
  python: {
    file: './e2e/interop/python/run.js',
    about: 'Python clients, over HTTP and gRPC reflection',
    noOptions: true,
  },
  recovery: {
    file: './e2e/operations/recovery/run.js',
    about: 'the commands of docs/operations/recovery.md',
  },
  rollout: {
    file: './e2e/deploy/rollout/run.js',
    about: 'rolling deploy under load without a failed call',
  },
  schedules: {
    file: './unit/raft/schedules/run.js',
    about: 'random schedules of the Raft core',
  },
  sim: { file: './sim/run.js', about: 'deterministic simulation of the whole system' },
  'slow-reader': {
    file: './e2e/faults/cluster/slow-reader.js',
    about: 'the cost of clients that stop reading',
    noOptions: true,
  },
  syncs: {
    file: './e2e/faults/cluster/count-syncs.js',
    about: 'how often a node syncs its disk',
    noOptions: true,
  },
  tools: {
    file: './e2e/interop/tools/run.js',
    about: 'HAProxy, nginx, Prometheus and others that find a service by DNS',
  },
  upgrade: {
    file: './e2e/operations/upgrade/run.js',
    about: 'released builds upgraded node by node under load',
  },
  'xds-clients': {
    file: './e2e/interop/xds/run.js',
    about: 'gRPC clients in four languages and Envoy against the xDS server',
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
  if (suite.noOptions !== true || args.length === 0) return undefined;
  const isHelp = args.includes('--help') || args.includes('-h');
  return { text: `${name}: ${suite.about}. It takes no options.`, isError: !isHelp };
}
