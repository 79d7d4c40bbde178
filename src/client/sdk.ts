// The SDK's entry point: the default client `rollcall`, and all public types.
import { CacheFile } from './cache/cache-file.ts';
import {
  type EndpointOrder,
  parseEndpointOrder,
  randomSpread,
} from './core/connection/endpoint-list.ts';
import { parseEndpoints } from './core/options/names.ts';
import { readEnv, processRuntime } from './core/process.ts';
import { type Logger, type EmitEvent, createEventEmitter } from './core/events.ts';
import { watchGrantExpiry } from './core/grant-expiry.ts';
import { createRegistryApi } from './core/registry-api.ts';
import { checkOptions } from './core/options/option-names.ts';
import { RegistryClient } from './core/registry-client.ts';
import { Rollcall } from './rollcall.ts';
import { TokenSource } from './core/connection/token-source.ts';
import { clientEvents } from '../shared/net/tls/client-events.ts';
import { TlsFiles } from '../shared/net/tls/tls-files.ts';
import { tlsPaths } from '../shared/net/tls/tls-paths.ts';

export type { ServiceChange, ChangesOptions } from './discovery/changes.ts';
export type { AskOptions } from './discovery/read-once.ts';
export type { Explanation, Reason } from './discovery/explanation.ts';
export type { HistoryOptions, PastChange } from './discovery/history.ts';
export type { Instance, Status } from './discovery/instance.ts';
export type {
  InstanceOptions,
  InstancesOptions,
  ServicesOptions,
  ServiceSummary,
} from './discovery/queries.ts';
import { sdkHeader } from './core/options/client-name.ts';
export type { PickOptions, Service, ServiceOptions } from './discovery/service.ts';
export type { Freshness, ReadyOptions } from './discovery/service-view.ts';
export type { ClientEvent, Logger } from './core/events.ts';
export { fixed, type FixedInstance } from './fixed.ts';
export type { CheckStatus } from './registration/check.ts';
export type { ReportOptions } from './registration/check-reports.ts';
export type { Check } from './registration/definition.ts';
export type { Left, LeaveOptions, OwnInstance } from './registration/own-instance.ts';
export type { ShutdownOptions } from './registration/shutdown.ts';
export type { OtherServer } from './registration/server-address.ts';
export type { ActiveOptions, ActiveWork, RegisterOptions } from './registration/options.ts';
export type { ExplainOptions, GrpcOptions, Rollcall } from './rollcall.ts';
export type { CallEvent } from './adapters/instrumentation.ts';
export type { Affinity } from './balancer/affinity.ts';
export type { Picked } from './balancer/picked.ts';
export type { PolicyName } from './balancer/policies.ts';
export type { ErrorCondition, ErrorReason } from '../shared/model/protocol/error-catalogue.ts';
export { ClientError } from './core/errors/client-error.ts';
export { NoInstanceError } from './core/errors/no-instance-error.ts';

/** A string, or the Buffer that readFileSync returns. */
type TextOrBytes = string | Uint8Array;

export interface TlsOptions {
  readonly ca: TextOrBytes;
  readonly cert?: TextOrBytes;
  readonly key?: TextOrBytes;
}

export interface RollcallOptions {
  /**
   * The `host:port` addresses of the registry's nodes, as an array or comma-separated. A name with
   * several addresses stands for all of them. Default: ROLLCALL_ENDPOINTS, or the addresses of
   * `rollcall dev`.
   */
  readonly endpoints?: string | readonly string[];
  /**
   * `random` spreads clients over the nodes. `listed` uses the first endpoint that works, and
   * returns to an earlier one when it works again. Default: ROLLCALL_ENDPOINT_ORDER, or `random`.
   */
  readonly endpointOrder?: EndpointOrder;
  /**
   * The default namespace for discovery and registration. Default: ROLLCALL_NAMESPACE, or
   * `default`.
   */
  readonly namespace?: string;
  /**
   * Enables TLS: the CA certificate and, for mTLS, the client certificate and private key. Each is
   * a file path or PEM content; files are reloaded when they change. Default: ROLLCALL_TLS_CA,
   * ROLLCALL_TLS_CERT and ROLLCALL_TLS_KEY.
   */
  readonly tls?: TlsOptions;
  /**
   * The access token, or the path of a file that contains it. The file is reloaded when it changes.
   * Default: ROLLCALL_TOKEN, or ROLLCALL_TOKEN_FILE.
   */
  readonly token?: TextOrBytes;
  /**
   * A file in which the client keeps the instances of its services, so that it can start while the
   * registry is unavailable. Default: ROLLCALL_CACHE_FILE, or none.
   */
  readonly cacheFile?: string;
  /**
   * Receives outages, lost registrations and shutdown problems, which are also published on
   * `rollcall:client:*`. Default: the first warning of each kind goes to `process.emitWarning`.
   */
  readonly logger?: Logger;
}

/** The client addresses of `rollcall dev`. */
const DEV_ENDPOINTS = '127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420';

/** Random, so that processes spread over the nodes. Each further client takes the next node. */
let nextSpread = randomSpread(processRuntime);

const TLS_OPTIONS = { ca: true, cert: true, key: true } as const;
const OPTIONS = {
  endpoints: true,
  endpointOrder: true,
  namespace: true,
  tls: true,
  token: true,
  cacheFile: true,
  logger: true,
} as const;

function connect(options: RollcallOptions = {}): Rollcall {
  checkOptions(options, OPTIONS);
  const { endpoints: given, namespace = readEnv('NAMESPACE') ?? 'default', logger } = options;
  const endpoints =
    given === undefined
      ? parseEndpoints('ROLLCALL_ENDPOINTS', readEnv('ENDPOINTS') ?? DEV_ENDPOINTS)
      : parseEndpoints('endpoints', given);
  const order =
    options.endpointOrder === undefined
      ? parseEndpointOrder('ROLLCALL_ENDPOINT_ORDER', readEnv('ENDPOINT_ORDER') ?? 'random')
      : parseEndpointOrder('endpointOrder', options.endpointOrder);
  const emit = createEventEmitter(logger);
  const cacheFile = openCacheFile(options.cacheFile, emit);
  const client = new RegistryClient({
    endpoints,
    spread: order === 'random' ? nextSpread++ : undefined,
    runtime: processRuntime,
    background: true,
    clientHeader: sdkHeader(),
    tls: loadTls(options.tls, (sentence) => emit({ kind: 'certificate', sentence })),
    token: loadToken(options.token),
  });
  if (client.hasCredentials) void warnBeforeExpiry(client, emit);
  return new Rollcall({ api: createRegistryApi(client), namespace, logger, cacheFile });
}

/**
 * Delays the first grant expiry check, with jitter: short-lived processes skip it, and processes
 * that start together do not check at once.
 */
const FIRST_CHECK_MS = 10_000;

async function warnBeforeExpiry(client: RegistryClient, emit: EmitEvent): Promise<void> {
  await client.runtime.sleep(FIRST_CHECK_MS * (1 + client.runtime.random()), client.closed);
  if (!client.closed.aborted) {
    await watchGrantExpiry(client, (expiry) => emit({ kind: 'grant-expiring', ...expiry }));
  }
}

function openCacheFile(given: string | undefined, emit: EmitEvent): CacheFile | undefined {
  const path = given ?? readEnv('CACHE_FILE') ?? '';
  if (typeof path !== 'string') throw new TypeError('cacheFile: must be a file path');
  if (path === '') return undefined;
  return new CacheFile(path, processRuntime, (reason) => emit({ kind: 'cache-file', reason }));
}

/** Throws a TypeError for inconsistent settings, and an Error that names an unusable file. */
function loadTls(
  given: TlsOptions | undefined,
  emit: (sentence: string) => void,
): TlsFiles | undefined {
  if (given !== undefined) {
    if (typeof given !== 'object') throw new TypeError('tls: must be an object: { ca, cert, key }');
    checkOptions(given, TLS_OPTIONS);
  }
  const file = (name: 'ca' | 'cert' | 'key', variable: 'TLS_CA' | 'TLS_CERT' | 'TLS_KEY') =>
    given === undefined
      ? { sourceName: `ROLLCALL_${variable}`, from: readEnv(variable) }
      : { sourceName: `tls.${name}`, from: toText(`tls.${name}`, given[name]) };
  const paths = tlsPaths({
    ca: file('ca', 'TLS_CA'),
    cert: file('cert', 'TLS_CERT'),
    key: file('key', 'TLS_KEY'),
  });
  if (paths.kind === 'invalid') throw new TypeError(paths.problem);
  return paths.paths && new TlsFiles(paths.paths, clientEvents(emit));
}

/** Throws if the source has no valid token. The error names the source, never the token. */
function loadToken(given: TextOrBytes | undefined): TokenSource | undefined {
  const fromOption = { sourceName: 'token', from: toText('token', given) };
  const fromEnv = { sourceName: 'ROLLCALL_TOKEN', from: readEnv('TOKEN') };
  const fromFile = { sourceName: 'ROLLCALL_TOKEN_FILE', from: readEnv('TOKEN_FILE') };
  const { sourceName, from } =
    [fromOption, fromEnv].find((one) => one.from !== undefined) ?? fromFile;
  return from === undefined
    ? undefined
    : new TokenSource({ sourceName, from }, () => processRuntime.now());
}

function toText(sourceName: string, given: TextOrBytes | undefined): string | undefined {
  if (given === undefined || typeof given === 'string') return given;
  if (given instanceof Uint8Array) return Buffer.from(given).toString();
  throw new TypeError(`${sourceName}: must be a file path or the content of the file`);
}

let defaultClient: Rollcall | undefined;
const getDefault = (): Rollcall => {
  defaultClient ??= connect();
  return defaultClient;
};

type DefaultClient = Omit<Rollcall, 'caller'> & AsyncDisposable;

async function closeDefault(): Promise<void> {
  const closing = defaultClient;
  defaultClient = undefined;
  await closing?.close();
}

const shared: DefaultClient = {
  service: (name, options) => getDefault().service(name, options),
  register: (service, server, options) => getDefault().register(service, server, options),
  runActive: (...args) => getDefault().runActive(...args),
  explain: (id, options) => getDefault().explain(id, options),
  history: (options) => getDefault().history(options),
  services: (options) => getDefault().services(options),
  instances: (service, options) => getDefault().instances(service, options),
  instance: (id, options) => getDefault().instance(id, options),
  httpAgent: (options) => getDefault().httpAgent(options),
  grpc: (options) => getDefault().grpc(options),
  close: closeDefault,
  [Symbol.asyncDispose]: closeDefault,
};

/**
 * The default client of this process, configured from environment variables on first use:
 * `rollcall.service(…)`, `rollcall.register(…)`. Call it to create a separate client: `rollcall({
 * endpoints })`, which throws for invalid options or an unusable TLS or token file.
 */
export const rollcall: typeof connect & DefaultClient = Object.assign(connect, shared);
