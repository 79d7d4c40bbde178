// `rollcall proxy`: a load balancer on a stable address, for clients without registry integration.
import { hostname } from 'node:os';
import { expandPath } from '../../../shared/config/path-settings.ts';
import { isIP } from 'node:net';
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  CacheFile,
  createRegistryApi,
  validNamespace,
  type PolicyName,
  policyNames,
  type RegistryClient,
  Rollcall,
  validService,
} from '../../../client/index.ts';
import { addressProblem, parseAddress } from '../../../shared/config/address.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { Address } from '../../../shared/net/address/address.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import { type Affinity, parseAffinity } from '../../proxy/affinity.ts';
import { Proxy, type ProxyOptions } from '../../proxy/proxy.ts';
import type { RouteName } from '../../proxy/events.ts';
import { serveAll } from '../../proxy/discovery/serve-all.ts';
import { serveByHost } from '../../proxy/discovery/serve-by-host.ts';
import {
  addClientOptions,
  choiceArg,
  type ClientFlags,
  collect,
  durationArg,
  integerArg,
  spreadOf,
  withClient,
} from '../options/client-options.ts';
import { groupOptions, PROXY_GROUPS } from '../options/help-groups.ts';
import { addRemovedOptions } from '../options/removed-options.ts';
import { bestEffort } from '../best-effort.ts';
import type { CliContext } from '../context.ts';
import { explainNoPort, explainEmptyList } from '../output/empty-list-hint.ts';
import { checkListeners } from '../../server/listen-check.ts';
import { reloadOnHangup } from '../proxy/hangup.ts';
import { type Level, type ProxyLog, proxyLog } from '../proxy/proxy-log.ts';
import { POLICY_LIMITS } from '../../../shared/model/routing/call-policy.ts';

interface ProxyFlags extends ClientFlags {
  readonly service?: readonly string[];
  readonly listen?: readonly string[];
  readonly http?: boolean;
  readonly callTimeoutMs?: number;
  readonly maxAttempts?: number;
  readonly inactivityMs?: number;
  readonly policy: PolicyName;
  readonly affinity?: Affinity;
  readonly zone?: string;
  readonly connectMs: number;
  readonly maxConnections: number;
  readonly drainMs?: number;
  readonly metrics?: string;
  readonly endpointOrder?: string;
  readonly cacheFile?: string;
}

const CONNECT_TIMEOUT_MS = 2000;
const MAX_CONNECT_MS = 60_000;
const DEFAULT_MAX_CONNECTIONS = 20_000;
const MAX_CONNECTION_LIMIT = 1_000_000;
/**
 * Default of --drain-ms in TCP mode, which cannot distinguish idle from busy connections and so
 * waits for all of them. Container engines send SIGKILL 10 s after SIGTERM.
 */
const TCP_DRAIN_MS = 7000;
/**
 * Default of --drain-ms in HTTP mode, which closes idle connections and so waits only for requests
 * and tunnels.
 */
const HTTP_DRAIN_MS = 30_000;
const MAX_INACTIVITY_MS = 86_400_000;
const MAX_DRAIN_MS = 3_600_000;

export function addProxy(program: Command, context: CliContext): void {
  const command = program
    .command('proxy')
    .summary('load-balance connections across service instances')
    .description(
      'Listen on the virtual address of every service and forward TCP connections to its ' +
        'healthy instances, so that clients need no registry integration. To expose one service ' +
        'on a specific address:\n' +
        '  rollcall proxy --service payment --listen 127.0.0.1:8000\n' +
        'To expose every HTTP service on one address, as in http://payment.localhost:8000/:\n' +
        '  rollcall proxy --http --listen 127.0.0.1:8000\n' +
        'With --json, print one JSON line per event.',
    )
    .option(
      '--service <name>',
      'only this service, or service:port for a named port; may be repeated',
      collect,
    )
    .option(
      '--listen <address>',
      'host:port to use instead of the virtual address; one per --service, or with --http and no --service for all services by host name',
      collect,
    )
    .option('--http', 'parse HTTP/1.1 and balance each request separately')
    .option('--no-http', 'balance connections even if the call policy states the protocol http')
    .option(
      '--call-timeout-ms <n>',
      'time limit of an HTTP request; 0 for none (default: the call policy)',
      durationArg('milliseconds', 0, POLICY_LIMITS.timeout_ms),
    )
    .option(
      '--max-attempts <n>',
      'attempts of an idempotent HTTP request (default: the call policy, or 3)',
      integerArg(1, POLICY_LIMITS.max_attempts),
    )
    .addOption(
      new Option('--policy <name>', 'load balancing policy')
        .choices(policyNames)
        .argParser(choiceArg(policyNames))
        .default('balanced'),
    )
    .option(
      '--affinity <key>',
      'session affinity: source, or with --http cookie, cookie:NAME or header:NAME',
      affinityFrom,
    )
    .option('--zone <name>', 'prefer instances in this zone');
  addConnectionOptions(command);
  groupOptions(command, PROXY_GROUPS);
  command.option(
    '--metrics <address>',
    'host:port on which to serve Prometheus metrics at /metrics',
  );
  command.option(
    '--endpoint-order <order>',
    'random spreads proxies over the nodes; listed prefers the first (variable ROLLCALL_ENDPOINT_ORDER, default random)',
  );
  command.option(
    '--cache-file <file>',
    'keep the instances in this file, to start while the registry is down (variable ROLLCALL_CACHE_FILE)',
  );
  addRemovedOptions(command, 'proxy', context);
  addClientOptions(command, { namespace: true }).action((flags: ProxyFlags) => run(flags, context));
}

function addConnectionOptions(command: Command): void {
  command
    .addOption(
      new Option('--connect-ms <n>', 'connect timeout per instance')
        .argParser(durationArg('milliseconds', 1, MAX_CONNECT_MS))
        .default(CONNECT_TIMEOUT_MS),
    )
    .addOption(
      new Option(
        '--max-connections <n>',
        'maximum concurrent connections; one of several services gets half',
      )
        .argParser(integerArg(1, MAX_CONNECTION_LIMIT))
        .default(DEFAULT_MAX_CONNECTIONS),
    )
    .addOption(
      new Option(
        '--drain-ms <n>',
        `time allowed for connections to close after SIGTERM (default: ${TCP_DRAIN_MS}, with --http ${HTTP_DRAIN_MS})`,
      ).argParser(durationArg('milliseconds', 1, MAX_DRAIN_MS)),
    )
    .addOption(
      new Option(
        '--inactivity-ms <n>',
        'end a request, tunnel or TCP connection that transfers no data for this long (default: 0, never)',
      ).argParser(durationArg('milliseconds', 0, MAX_INACTIVITY_MS)),
    );
}

async function run(flags: ProxyFlags, context: CliContext): Promise<void> {
  const { json = false, namespace = 'default' } = flags;
  asFlagError(() => namespace === '*' || validNamespace(namespace));
  const names = (flags.service ?? []).map((text) => parseRoute(text, namespace));
  if (namespace === '*' && flags.listen !== undefined && names.length > 0) {
    throw new ConfigError(
      '--namespace: "*" can match several services: specify one namespace with --listen',
    );
  }
  const options = forwardingOptions(flags);
  const addresses = await listenAddressesOf(flags);
  const [metricsAddr] = await checkBindable([flags.metrics ?? []].flat(), '--metrics');
  context.ignoreClosedOutput();
  const stop = context.interruption();
  const log = proxyLog(context, json);
  const logger = clientLogger(log, stop);
  const onOutage = (reason: string): void =>
    log.write('warn', 'registry', `the registry is unavailable, retrying: ${reason}`);
  const cacheFile = cacheFileOf(flags, context, log);
  const setReloadTarget = reloadOnHangup(context, log);
  await withClient(
    { ...flags, spread: spreadOf(flags.endpointOrder, context), clientName: `proxy@${hostname()}` },
    context,
    'idempotent',
    async (registry) => {
      setReloadTarget(registry);
      const api = createRegistryApi(registry);
      const client = new Rollcall({ api, namespace: 'default', logger, cacheFile });
      try {
        const { runtime } = context;
        const { http } = options;
        const proxy = new Proxy({ ...options, client, runtime, emit: log.report });
        // Imported lazily: prom-client costs memory and start-up time.
        const metricsModule = metricsAddr && (await import('../../proxy/metrics.ts'));
        const metrics = metricsModule?.metricsServer(proxy).listen(metricsAddr).unref();
        const ready = async (): Promise<void> => {
          await proxy.ready(stop);
          for (const reason of await missingWarnings(registry, names))
            log.write('warn', 'missing', reason);
          if (!stop.aborted) log.write('info', 'ready', 'ready');
        };
        const serve = async (): Promise<void> => {
          const serveOptions = { registry, runtime, namespace, cacheFile, onOutage, ready };
          if (addresses.length === 0)
            return serveAll(proxy, { ...serveOptions, only: names }, stop);
          if (names.length === 0) return serveByHost(proxy, addresses, serveOptions, stop);
          for (const [position, at] of addresses.entries()) {
            const name = names[position];
            if (name !== undefined) proxy.open(name, at);
          }
          await ready();
          await untilAborted(stop);
        };
        try {
          await serve();
        } catch (error) {
          await proxy.shutDown(0);
          throw error;
        }
        const forced = await proxy.shutDown(flags.drainMs ?? (http ? HTTP_DRAIN_MS : TCP_DRAIN_MS));
        metrics?.close();
        log.write('info', 'ended', endMessage(forced), { cut: forced });
      } finally {
        await client.close();
      }
    },
    (line, category) => log.write('warn', category, line),
  );
}

function forwardingOptions(flags: ProxyFlags): Omit<ProxyOptions, 'client' | 'runtime' | 'emit'> {
  const {
    http,
    callTimeoutMs,
    maxAttempts,
    policy,
    zone,
    connectMs,
    inactivityMs,
    maxConnections,
  } = flags;
  const affinity = affinityOf(flags);
  return {
    http,
    callTimeoutMs,
    maxAttempts,
    policy,
    affinity,
    zone,
    connectMs,
    inactivityMs,
    maxConnections,
  };
}

function endMessage(forced: number): string {
  const subject = forced === 1 ? '1 connection was' : `${forced} connections were`;
  return forced === 0 ? 'ended' : `ended, ${subject} closed forcibly`;
}

function cacheFileOf(
  { cacheFile }: ProxyFlags,
  { environment, runtime }: CliContext,
  log: ProxyLog,
): CacheFile | undefined {
  const given = cacheFile ?? unquote(environment['ROLLCALL_CACHE_FILE'] ?? '');
  if (given === '') return undefined;
  const path = expandPath('--cache-file', given, environment['HOME']);
  return new CacheFile(path, runtime, (message) => log.write('warn', 'cache-file', message));
}

function clientLogger(log: ProxyLog, stop: AbortSignal): Record<Level, (line: string) => void> {
  const atLevel =
    (level: Level) =>
    (line: string): void => {
      // Do not log the disconnect from the registry during shutdown.
      if (!stop.aborted) log.write(level, 'registry', line.replace(/^rollcall: /, ''));
    };
  return { info: atLevel('info'), warn: atLevel('warn') };
}

/** Returns a warning for each service or named port that is not registered yet. */
async function missingWarnings(
  registry: RegistryClient,
  names: readonly RouteName[],
): Promise<readonly string[]> {
  const reasons: string[] = [];
  // All names are in the same namespace.
  const services = new Map(names.map(({ namespace, service }) => [service, namespace]));
  for (const [service, namespace] of services) {
    const ports = names.flatMap((name) => (name.service === service ? (name.port ?? []) : []));
    const read = { consistency: 'STALE' } as const;
    // The explanation reads all services.
    const first = await bestEffort(() =>
      registry.listInstances({ selector: { namespace, services: [service] }, page_size: 1, read }),
    );
    const reason =
      (!first?.instances.length &&
        (await explainEmptyList(registry, { namespace, service, read }))) ||
      (await explainNoPort(registry, { namespace, service, ports }));
    if (reason !== '') reasons.push(reason);
  }
  return reasons;
}

/** Returns the `--listen` addresses. Throws ConfigError if one is invalid or cannot be bound. */
async function listenAddressesOf({
  service: services = [],
  listen = [],
  http,
}: ProxyFlags): Promise<readonly Address[]> {
  if (listen.length === 0) return [];
  const isByHost = http === true && services.length === 0;
  if (!isByHost && listen.length !== services.length) {
    const [first = 'payment'] = services;
    const example = `--service ${first} --listen 127.0.0.1:8000`;
    const other = services.length === 0 ? ', or add --http to route by host name' : '';
    throw new ConfigError(`--listen: one is needed for each --service, as in ${example}${other}`);
  }
  return checkBindable(listen, '--listen');
}

async function checkBindable(texts: readonly string[], name: string): Promise<readonly Address[]> {
  const listeners = texts.map((text) => ({ address: addressFrom(text, name), name }));
  return (await checkListeners(listeners)).flatMap((address) => address ?? []);
}

function affinityFrom(text: string): Affinity {
  const affinity = parseAffinity(text);
  if (affinity !== undefined) return affinity;
  throw new InvalidArgumentError('Use source, cookie, cookie:NAME or header:NAME.');
}

function affinityOf({ affinity, http }: ProxyFlags): Affinity | undefined {
  if (affinity === undefined || affinity.kind === 'source' || http === true) return affinity;
  throw new ConfigError(`--affinity: ${affinity.kind} requires --http: add it, or use source`);
}

function parseRoute(text: string, namespace: string): RouteName {
  const [service = '', port] = text.split(':');
  if (isIP(service) !== 0) {
    throw new ConfigError(
      `--service: "${text}" is an address: use a service name, and pass addresses with --listen`,
    );
  }
  return { namespace, service: asFlagError(() => validService(service)), port };
}

/** Converts the SDK's name validation errors into flag errors. */
function asFlagError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof TypeError ? new ConfigError(`--${error.message}`) : error;
  }
}

function addressFrom(text: string, name: string): Address {
  const address = parseAddress(text);
  if (address !== undefined) return address;
  throw new ConfigError(`${name}: "${text}" ${addressProblem(text)}`);
}

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', () => resolve(), { once: true });
  });
