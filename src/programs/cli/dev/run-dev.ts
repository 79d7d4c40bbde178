// `rollcall dev`: runs a local cluster with one process per node.
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { RegistryClient } from '../../../client/index.ts';
import { parseAddress } from '../../../shared/config/address.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { hidesConsulZone } from '../../../shared/config/consul-settings.ts';
import type { NodeConfig } from '../../../shared/config/load-config.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { CliContext } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { checkListen } from '../../server/listen-check.ts';
import { bundleDirectory } from '../../../shared/package/bundle-directory.ts';
import { waitUntilWritable } from '../writable.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import {
  curlOptions,
  type DevCertificates,
  devCertificates,
  tlsPathsOf,
  withTlsFlags,
  tlsExports,
} from './dev-certificates.ts';
import { openNodeLog } from './node-log.ts';
import { NodeProcess } from './node-process.ts';
import { highestPort, type PlannedNode, planNodes } from './plan.ts';
import { checkSharedSettings, nodeVariables } from './shared-settings.ts';

export interface DevOptions {
  readonly nodes: number;
  readonly basePort: number;
  readonly dataDir: string;
  /** Enables TLS. */
  readonly secure: boolean;
  readonly clientAuth: NodeConfig['tlsClientAuth'];
  readonly verbose: boolean;
  /** Server flags for all nodes, keyed by name, such as `virtual-cidr`. */
  readonly settings: ReadonlyMap<string, string | boolean>;
}

const DEFAULT_BASE_PORT = 7400;
const ATTEMPT_TIMEOUT_MS = 1000;
/** Longer than the server's --shutdown-ms, so that only a hung node is killed. */
const STOP_GRACE_MS = 8000;
/** LevelDB and file I/O share libuv's thread pool, and its default of 4 threads is too small. */
const MIN_POOL_THREADS = 8;

/** Runs until interrupted or until the cluster cannot continue. Resolves to the exit code. */
export async function runDev(options: DevOptions, context: CliContext): Promise<number> {
  const { nodes, basePort, dataDir } = options;
  if (highestPort(nodes, basePort) > 65_535) {
    throw new ConfigError(
      `--base-port: ${basePort} is too high: the ports of ${nodes} nodes must be below 65536`,
    );
  }
  const { dnsZone, consul } = checkSharedSettings(options.settings, context);
  const hasConsul = !hidesConsulZone(dnsZone, consul.datacenter);
  const wanted = planNodes(nodes, basePort, dataDir, () => hasConsul);
  checkClusterSize(dataDir, nodes);
  for (const plan of wanted) await checkPorts(plan);
  const withConsul = new Set<string>();
  for (const plan of wanted) if (await canServeConsul(plan, context)) withConsul.add(plan.name);
  const planned = planNodes(nodes, basePort, dataDir, (name) => withConsul.has(name));
  for (const plan of planned) makeDirectory(plan.dataDir);
  const names = planned.map(({ name }) => name);
  const certificates = options.secure ? await devCertificates(dataDir, names, context) : undefined;
  const plans = planned.map((plan) =>
    certificates ? withTlsFlags(plan, certificates, options.clientAuth) : plan,
  );

  const interruption = AbortSignal.any([context.interruption(), hangupSignal(context)]);
  const cluster = new DevCluster(plans, options, context);
  cluster.start();
  const client = new RegistryClient({
    endpoints: plans.map((plan) => plan.clientAddress),
    timeoutMs: ATTEMPT_TIMEOUT_MS,
    runtime: context.runtime,
    tls: certificates && openTls(tlsPathsOf(certificates)),
  });
  const finished = new AbortController();
  try {
    const hints = nextSteps(plans, options, context, certificates);
    const announced = announceWritable(client, cluster, hints, context, finished.signal);
    const code = await cluster.waitForExit(interruption);
    // Stop waiting for the cluster to accept writes, also if a failed node ended the run.
    finished.abort();
    await cluster.stop();
    await announced;
    return code;
  } finally {
    client.close();
  }
}

/** Stops the nodes gracefully when the terminal closes (SIGHUP). */
function hangupSignal(context: CliContext): AbortSignal {
  const controller = new AbortController();
  context.onHangup(() => {
    context.ignoreClosedOutput();
    context.warn('Stopping the cluster after SIGHUP.');
    controller.abort();
  });
  return controller.signal;
}

const isLogFile = (name: string): boolean => name.startsWith('node.log');

/**
 * Fails early if the existing data is from a cluster with a different number of nodes, because the
 * new cluster would never form.
 */
function checkClusterSize(directory: string, nodes: number): void {
  let found: readonly string[] = [];
  try {
    // A directory with only log files was never initialized as a node.
    found = readdirSync(directory)
      .filter((name) => /^n[1-9]$/.test(name))
      .filter((name) => readdirSync(join(directory, name)).some((file) => !isLogFile(file)));
  } catch {
    return;
  }
  if (found.length > 0 && found.length !== nodes) {
    throw new ConfigError(
      `--nodes: ${directory} holds a cluster of ${found.length}; use --nodes ${found.length} or another --data-dir`,
    );
  }
}

function makeDirectory(path: string): void {
  try {
    mkdirSync(path, { recursive: true });
  } catch (error) {
    throw new ConfigError(`--data-dir: ${path} cannot be created: ${messageOf(error)}`);
  }
}

async function checkPorts(plan: PlannedNode): Promise<void> {
  const { clientAddress, peerAddress, httpAddress, dnsAddress } = plan;
  for (const text of [clientAddress, peerAddress, httpAddress, dnsAddress]) {
    const address = parseAddress(text);
    const udp = text === dnsAddress || undefined;
    if (address === undefined) continue;
    await checkListen(address, `--base-port, node ${plan.name}`, udp);
  }
}

/** The cluster works without the Consul API, so a port in use is only a warning. */
async function canServeConsul(plan: PlannedNode, context: CliContext): Promise<boolean> {
  const address = parseAddress(plan.consulAddress ?? '');
  if (address === undefined) return false;
  try {
    await checkListen(address, `${plan.name} starts without the Consul API`);
    return true;
  } catch (error) {
    context.warn(`rollcall: warning: ${messageOf(error)}`);
    return false;
  }
}

async function announceWritable(
  client: RegistryClient,
  cluster: DevCluster,
  hints: readonly string[],
  context: CliContext,
  signal: AbortSignal,
): Promise<void> {
  // There is no timeout: if the cluster cannot form, the nodes report that themselves.
  if ((await waitUntilWritable(client, Number.POSITIVE_INFINITY, signal)) !== undefined) return;
  // A node may accept writes before all its listeners are open.
  const stopped = Promise.withResolvers<void>();
  signal.addEventListener('abort', () => stopped.resolve(), { once: true });
  if (!signal.aborted) await Promise.race([cluster.started, stopped.promise]);
  if (signal.aborted) return;
  for (const line of hints) context.print(line);
}

function nextSteps(
  plans: readonly PlannedNode[],
  { basePort, nodes, clientAuth }: DevOptions,
  { command }: CliContext,
  certificates: DevCertificates | undefined,
): readonly string[] {
  const endpoints =
    basePort === DEFAULT_BASE_PORT && nodes === 3
      ? ''
      : ` --endpoints ${plans.map(({ clientAddress }) => clientAddress).join(',')}`;
  const { httpAddress: http = '', dnsAddress = '' } = plans[0] ?? {};
  const consulAddress = plans.find((plan) => plan.consulAddress !== undefined)?.consulAddress;
  const scheme = certificates === undefined ? 'http' : 'https';
  const consul = consulAddress === undefined ? '' : `Consul API: ${scheme}://${consulAddress}  `;
  const bootstrap = `export ROLLCALL_TOKEN=$(${command} token bootstrap${endpoints}); echo $ROLLCALL_TOKEN`;
  return [
    'The cluster accepts writes. Next, in another terminal:',
    ...(certificates === undefined ? [] : [`  ${tlsExports(certificates)}`]),
    `  ${command} register --service payment --host 127.0.0.1 --port 8080 --keep${endpoints}`,
    certificates === undefined
      ? `Web console: http://${http}`
      : `HTTP API: curl ${curlOptions(certificates)} https://${http}/v1/services`,
    ...(certificates === undefined
      ? []
      : secureConsoleSteps(certificates, clientAuth, { http, bootstrap })),
    `${consul}DNS: ${dnsAddress}`,
  ];
}

function secureConsoleSteps(
  { ca }: DevCertificates,
  clientAuth: DevOptions['clientAuth'],
  { http, bootstrap }: { readonly http: string; readonly bootstrap: string },
): readonly string[] {
  if (clientAuth === 'certificate')
    return [
      'Web console: browsers have no client certificate; restart with --tls-client-auth token',
    ];
  return [
    `Web console: https://${http} (import ${ca} into the browser as a trusted CA)`,
    `  Once, create the token to sign in with: ${bootstrap}`,
  ];
}

class DevCluster {
  readonly #nodes: readonly NodeProcess[];
  /** Nodes that have neither become ready nor exited yet. */
  readonly #starting: Set<string>;
  readonly #started = Promise.withResolvers<void>();
  readonly #context: CliContext;
  #finish: ((code: number) => void) | undefined;

  constructor(plans: readonly PlannedNode[], options: DevOptions, context: CliContext) {
    this.#context = context;
    this.#starting = new Set(plans.map(({ name }) => name));
    const environment = nodeEnvironment(context);
    this.#nodes = plans.map((plan) => this.#createNode(plan, environment, options));
  }

  /** Resolves once every node has become ready or has exited. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  start(): void {
    for (const node of this.#nodes) node.start();
  }

  #markStarted({ name }: PlannedNode): void {
    this.#starting.delete(name);
    if (this.#starting.size === 0) this.#started.resolve();
  }

  /** Resolves to 0 on interruption, or to another exit code if the cluster cannot continue. */
  waitForExit(interruption: AbortSignal): Promise<number> {
    return new Promise((resolve) => {
      this.#finish = resolve;
      interruption.addEventListener('abort', () => resolve(EXIT.done), { once: true });
    });
  }

  async stop(): Promise<void> {
    const killAll = (): void => {
      for (const node of this.#nodes) node.kill();
    };
    // A second Ctrl-C exits immediately, which must not leave orphaned nodes.
    process.once('exit', killAll);
    const exits = await Promise.all(this.#nodes.map((node) => node.stop(STOP_GRACE_MS)));
    process.removeListener('exit', killAll);
    exits.forEach((exit, position) => {
      if (exit === EXIT.done) return;
      const name = this.#nodes[position]?.plan.name ?? '';
      const how = exit === 'killed' ? 'had to be killed' : `stopped with exit code ${exit}`;
      this.#context.warn(`${name} ${how}`);
    });
    this.#context.print('All nodes have stopped.');
  }

  #createNode(plan: PlannedNode, environment: NodeJS.ProcessEnv, options: DevOptions): NodeProcess {
    const logFile = join(plan.dataDir, 'node.log');
    const main = join(bundleDirectory(), 'main.js');
    const context = this.#context;
    const settings = [...options.settings].map(([flag, value]) => `--${flag}=${value}`);
    const node: NodeProcess = new NodeProcess({
      plan: { ...plan, arguments: [...plan.arguments, ...settings] },
      command: [process.execPath, '--enable-source-maps', main],
      environment,
      log: openNodeLog(logFile),
      events: {
        onReady: (pid) => {
          context.print(
            `${plan.name}  ${plan.clientAddress}  ${options.secure ? 'https' : 'http'}://${plan.httpAddress}  pid ${pid}  data ${plan.dataDir}`,
          );
          this.#markStarted(plan);
        },
        onFatal: (reason) => context.warn(`${plan.name}: ${reason}`),
        onDied: (exit, exitCode, restartMs) => {
          const next =
            restartMs === undefined
              ? `not restarting, see ${logFile}`
              : `restarting in ${restartMs / 1000} s`;
          context.warn(
            `${plan.name} ${exitCode === EXIT.done ? 'stopped' : 'died'} (${exit}); ${next}`,
          );
          this.#markStarted(plan);
          if (restartMs === undefined) this.#onNodeDown(node, exitCode ?? EXIT.failed);
        },
        ...(options.verbose
          ? { onLine: (line: string) => context.print(`${plan.name} | ${line}`) }
          : {}),
      },
    });
    return node;
  }

  /** Ends the run if a node never became ready (the cluster cannot form) or no node is left. */
  #onNodeDown(node: NodeProcess, exitCode: number): void {
    const anyAlive = this.#nodes.some((other) => other.alive);
    if (!node.wasReady || !anyAlive) this.#finish?.(exitCode);
  }
}

function nodeEnvironment({ environment }: CliContext): NodeJS.ProcessEnv {
  const threads = Number(environment['UV_THREADPOOL_SIZE'] ?? 0);
  return {
    ...nodeVariables(environment),
    UV_THREADPOOL_SIZE: String(Math.max(MIN_POOL_THREADS, Number.isInteger(threads) ? threads : 0)),
    // Otherwise glibc retains free memory per thread (docs/reference/configuration.md).
    MALLOC_ARENA_MAX: environment['MALLOC_ARENA_MAX'] ?? '1',
  };
}
