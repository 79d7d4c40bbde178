// Options shared by all client commands, and construction of the registry client.
import { problemOf } from '../../../shared/model/protocol/error-catalogue.ts';
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  ClientError,
  clientHeader,
  watchGrantExpiry,
  isLiteralToken,
  parseEndpointOrder,
  randomSpread,
  RegistryClient,
  TokenSource,
} from '../../../client/index.ts';
import { addressProblem, parseAddress } from '../../../shared/config/address.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { printable } from '../../../shared/text/printable.ts';
import { clientEvents } from '../../../shared/net/tls/client-events.ts';
import type { TlsEvents, TlsFiles, TlsPaths } from '../../../shared/net/tls/tls-files.ts';
import { tlsPaths } from '../../../shared/net/tls/tls-paths.ts';
import { parseDuration } from '../../../shared/model/values/duration.ts';
import { parseWholeNumber } from '../../../shared/model/values/whole-number.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import { withFlagName } from '../output/field-names.ts';
import { DEFAULT_ENDPOINTS, INSTALLED_CONFIG } from './local-node.ts';

const DEFAULT_ENDPOINTS_HINT =
  'These are the default endpoints: for another cluster, set ROLLCALL_ENDPOINTS or load its operator.env';
const DEFAULT_TIMEOUT_MS = 10_000;
const MAX_TIMEOUT_MS = 600_000;
const RENEWAL_REMEDY = "run rollcall certs renew, or for a service's, certs issue NAME --replace";
const MAX_ENDPOINTS = 64;
const TLS_OPTIONS = [
  ['tls-ca', 'CA certificate of the cluster; enables TLS'],
  ['tls-cert', 'client certificate'],
  ['tls-key', 'private key of the client certificate'],
] as const;

export interface ClientFlags {
  readonly endpoints?: string;
  /** See RegistryClientOptions. Set by commands that run on many hosts. */
  readonly spread?: number | undefined;
  /** The default for ROLLCALL_CLIENT_NAME. */
  readonly clientName?: string;
  readonly namespace?: string;
  /** Set if `namespace` is from the environment, so that an id may name another one. */
  readonly isDefaultNamespace?: true;
  /** Also set by `-o json` and `-o yaml`. */
  readonly json?: true;
  /** The value of -o. */
  readonly output?: string;
  /** Set by `-o wide`. */
  readonly wide?: true;
  readonly timeoutMs: number;
  /** Set by --timeout-ms, which then also covers nodes that are still starting. */
  readonly unreachableMs?: number;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tokenFile?: string;
  /**
   * Set by commands that need no token. No token is loaded, so a missing token file is not an
   * error.
   */
  readonly anonymous?: true;
  /** The file that defines the instances, if any. Error messages name it. */
  readonly file?: string;
  /** The grant name, if given as --name. Error messages then name that flag. */
  readonly name?: string;
}

/** With `namespace: 'all'`, the command also accepts -A, which sets the namespace to `*`. */
export function addClientOptions(
  command: Command,
  options: { namespace: boolean | 'all' },
): Command {
  command.option(
    '--endpoints <list>',
    `client addresses, host:port,… (variable ROLLCALL_ENDPOINTS, default ${DEFAULT_ENDPOINTS})`,
  );
  for (const [name, meaning] of TLS_OPTIONS) {
    const variable = `ROLLCALL_${name.toUpperCase().replace('-', '_')}`;
    command.option(`--${name} <file>`, `${meaning} (variable ${variable})`);
  }
  command.option(
    '--token-file <file>',
    'file containing the access token (variables ROLLCALL_TOKEN and ROLLCALL_TOKEN_FILE)',
  );
  command.option(
    '--config <file>',
    `use the node of this server configuration (default if the default endpoints are closed: ${INSTALLED_CONFIG})`,
  );
  const namespace = new Option(
    '-n, --namespace <name>',
    'namespace (variable ROLLCALL_NAMESPACE, default: default)',
  ).argParser((text) => unquote(withoutEquals(text)) || text);
  // Cluster commands have no namespace, but accept the flag so that an alias can always pass it.
  command.addOption(namespace.hideHelp(options.namespace === false));
  if (options.namespace === 'all') {
    command.option('-A, --all-namespaces', 'all namespaces; overrides --namespace');
    command.hook('preAction', () => {
      if (command.getOptionValue('allNamespaces') === true)
        command.setOptionValue('namespace', '*');
    });
  }
  return command
    .option('--json', 'print the response message as JSON')
    .option(
      '--timeout-ms <n>',
      'timeout for the whole call, including retries',
      durationArg('milliseconds', 1, MAX_TIMEOUT_MS),
      DEFAULT_TIMEOUT_MS,
    )
    .on('option:timeout-ms', () =>
      command.setOptionValue('unreachableMs', command.getOptionValue('timeoutMs')),
    );
}

/** Commander passes the value of `-n=prod`, a form that kubectl accepts, as `=prod`. */
export const withoutEquals = (text: string): string => text.replace(/^=/, '');

/** Argument parser for a name. Strips surrounding whitespace and quotes. */
export function normalizeName(text: string): string {
  const name = unquote(text);
  if (name !== '') return name;
  // An unset shell variable must not silently widen the command's scope.
  throw new InvalidArgumentError('It is empty.');
}

/** Argument parser for several names, as separate arguments or comma-separated. */
export const normalizeNames = (
  text: string,
  previous: readonly string[] = [],
): readonly string[] => [
  ...previous,
  ...normalizeName(text.replace(/,\s*$/, '')).split(',').map(normalizeName),
];

/** Argument parser for an integer from `min` to `max`. */
export function integerArg(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = parseWholeNumber(unquote(text));
    const hint = digitSeparatorHint(text);
    if (value !== undefined && value >= min && value <= max && hint === '') return value;
    throw new InvalidArgumentError(`It must be a whole number, ${min} to ${max}${hint}.`);
  };
}

/**
 * Returns an error suffix if the number has digit grouping: 1,000 and 1.000 are ambiguous across
 * locales.
 */
export function digitSeparatorHint(text: string): string {
  const plain = unquote(text);
  const isGrouped = /^[1-9]\d{0,2}(?:[,._'’\s]\d{3})+$/.test(plain);
  return isGrouped ? `: use ${plain.replaceAll(/\D/g, '')}` : '';
}

const UNITS = {
  milliseconds: { ms: 1, example: '5s' },
  seconds: { ms: 1000, example: '2m' },
  days: { ms: 86_400_000, example: '1y' },
};

/** Argument parser for a duration, either in `unit` or with an explicit unit such as 5s. */
export function durationArg(
  unit: keyof typeof UNITS,
  min: number,
  max: number,
): (text: string) => number {
  const { ms } = UNITS[unit];
  // The example must itself be in range.
  const example = unit === 'seconds' && max < 120 ? '30s' : UNITS[unit].example;
  return (text) => {
    const plain = unquote(text);
    const value = parseWholeNumber(plain) ?? (parseDuration(plain) ?? Number.NaN) / ms;
    const hint = digitSeparatorHint(text);
    if (value >= min && value <= max && hint === '') return value;
    throw new InvalidArgumentError(
      `It must be ${min} to ${max} ${unit}, or a time like ${example}${hint}.`,
    );
  };
}

/** Like `durationArg`, but rejects a small number without a unit, which is meant as seconds. */
export const waitArg =
  (maxMs: number) =>
  (text: string): number => {
    const waitMs = durationArg('milliseconds', 0, maxMs)(text);
    if (waitMs === 0 || waitMs >= 1000 || parseWholeNumber(unquote(text)) === undefined)
      return waitMs;
    throw new InvalidArgumentError(`It needs a unit: use ${waitMs}s or ${waitMs}ms.`);
  };

/**
 * Case-insensitive argument parser. Set it after Commander's `choices()`, whose case-sensitive
 * parser it replaces.
 */
export function choiceArg<const Word extends string>(
  words: readonly Word[],
): (text: string) => Word {
  return (text) => {
    const word = words.find((known) => known === text.trim().toLowerCase());
    if (word !== undefined) return word;
    throw new InvalidArgumentError(`Allowed choices are ${words.join(', ')}.`);
  };
}

/** Argument parser for a repeatable option. */
export function collect(text: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, text];
}

const endpointsVariable = ({ environment }: CliContext): string =>
  unquote(environment['ROLLCALL_ENDPOINTS'] ?? '');

export function endpointsOf(flags: ClientFlags, context: CliContext): readonly string[] {
  const [sourceName, text] =
    flags.endpoints !== undefined
      ? ['--endpoints', unquote(flags.endpoints)]
      : ['ROLLCALL_ENDPOINTS', endpointsVariable(context) || DEFAULT_ENDPOINTS];
  const parts = text.replace(/,\s*$/, '').split(',');
  const endpoints = parts.map((part) => parseEndpoint(sourceName, part.trim()));
  if (endpoints.length > MAX_ENDPOINTS) {
    throw new ConfigError(`${sourceName}: ${endpoints.length} addresses, limit ${MAX_ENDPOINTS}`);
  }
  return [...new Set(endpoints)];
}

/** `flag` is the value of --endpoint-order. Throws ConfigError for an invalid order. */
export function spreadOf(flag: string | undefined, context: CliContext): number | undefined {
  const inVariable = unquote(context.environment['ROLLCALL_ENDPOINT_ORDER'] ?? '');
  const field = flag === undefined ? 'ROLLCALL_ENDPOINT_ORDER' : '--endpoint-order';
  try {
    const order = parseEndpointOrder(field, flag ?? (inVariable || 'random'));
    return order === 'random' ? randomSpread(context.runtime) : undefined;
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

/**
 * Loads the command's TLS files, or returns undefined if TLS is not configured. Throws ConfigError
 * if they are invalid.
 */
function loadTls(flags: ClientFlags, context: CliContext, events: TlsEvents): TlsFiles | undefined {
  const paths = tlsPathsOf(flags, context);
  const files = paths && openTls(paths, events);
  // Most commands end before the first reload.
  files?.warnBeforeExpiry();
  return files;
}

export function tlsPathsOf(flags: ClientFlags, { environment }: CliContext): TlsPaths | undefined {
  const file = (word: string, flag: string | undefined) =>
    flag === undefined
      ? { sourceName: `ROLLCALL_TLS_${word}`, from: environment[`ROLLCALL_TLS_${word}`] }
      : { sourceName: `--tls-${word.toLowerCase()}`, from: flag };
  const parsed = tlsPaths({
    ca: file('CA', flags.tlsCa),
    cert: file('CERT', flags.tlsCert),
    key: file('KEY', flags.tlsKey),
  });
  if (parsed.kind === 'invalid') throw new ConfigError(parsed.problem);
  return parsed.paths;
}

/** The option or variable that configures the token, if any, with its value. */
export function tokenOption(
  { tokenFile }: Pick<ClientFlags, 'tokenFile'>,
  { environment }: Pick<CliContext, 'environment'>,
): readonly [option: string, from: string | undefined] | undefined {
  const given: readonly (readonly [option: string, from: string | undefined])[] = [
    ['--token-file', tokenFile],
    ['ROLLCALL_TOKEN', environment['ROLLCALL_TOKEN']],
    ['ROLLCALL_TOKEN_FILE', environment['ROLLCALL_TOKEN_FILE']],
  ];
  const isGiven = ([option, text = '']: (typeof given)[number]): boolean =>
    unquote(text) !== '' || (option === '--token-file' && tokenFile !== undefined);
  return given.find(isGiven);
}

/**
 * Returns undefined if no token is configured. Throws ConfigError if the configured file or
 * variable contains no token.
 */
export function loadToken(
  flags: Pick<ClientFlags, 'tokenFile'>,
  { environment, runtime }: Pick<CliContext, 'environment' | 'runtime'>,
): TokenSource | undefined {
  const [sourceName = '', from] = tokenOption(flags, { environment }) ?? [];
  if (from === undefined) return undefined;
  if (sourceName === '--token-file' && isLiteralToken(from)) {
    throw new ConfigError(
      '--token-file: expects a file, because other users on this host can see command ' +
        'arguments: use ROLLCALL_TOKEN to pass the token itself',
    );
  }
  try {
    return new TokenSource({ sourceName, from }, () => runtime.now());
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

/**
 * Whether to connect through an HTTP proxy. Opt-in, because such a proxy can rarely reach the
 * registry.
 */
export function usesHttpProxy({ environment }: CliContext): boolean {
  const text = environment['ROLLCALL_USE_PROXY'] ?? 'false';
  if (text === 'true') return true;
  if (text === 'false' || text === '') return false;
  throw new ConfigError(`ROLLCALL_USE_PROXY: "${text}" is neither true nor false`);
}

/**
 * Returns the address in canonical form. Throws ConfigError, naming the flag or variable, if it
 * cannot be dialed.
 */
export function parseEndpoint(sourceName: string, text: string): string {
  const address = parseAddress(text);
  if (address === undefined)
    throw new ConfigError(`${sourceName}: "${text}" ${addressProblem(text)}`);
  if (address.port !== 0) return formatAddress(address);
  throw new ConfigError(
    `${sourceName}: "${text}" has port 0: use the port that the node listens on`,
  );
}

/**
 * Reports a problem with the client's grant or certificate that needs action soon. `category` is
 * machine-readable.
 */
export type Warn = (line: string, category: 'grant-ends' | 'certificate') => void;

/**
 * Runs `work` with a client, closes the client and maps its errors to exit codes. For a `write`, an
 * unknown outcome has its own exit code. `warn` receives grant and certificate warnings.
 */
export async function withClient<T>(
  flags: ClientFlags,
  context: CliContext,
  // Only a 'write' reports an unknown outcome, with its own exit code.
  kind: 'idempotent' | 'write',
  work: (client: RegistryClient) => Promise<T>,
  warn: Warn = (line) => context.warn(printable(line)),
): Promise<T> {
  const client = createClient(flags, context, warn);
  // Check concurrently whether the client's grant expires soon, and warn if so.
  const expiryCheck = client.hasCredentials
    ? watchGrantExpiry(client, ({ sentence }) => warn(sentence, 'grant-ends'))
    : undefined;
  try {
    const result = await work(client);
    await expiryCheck;
    return result;
  } catch (error) {
    throw error instanceof ClientError ? commandFailure(error, kind, flags, context) : error;
  } finally {
    client.close();
  }
}

/** Reads the endpoints and the credentials. The client connects at its first call. */
export function createClient(flags: ClientFlags, context: CliContext, warn: Warn): RegistryClient {
  const name = unquote(context.environment['ROLLCALL_CLIENT_NAME'] ?? '') || flags.clientName;
  const header = clientHeader(name ?? '', 'cli');
  return new RegistryClient({
    clientHeader: () => header,
    endpoints: endpointsOf(flags, context),
    spread: flags.spread,
    timeoutMs: flags.timeoutMs,
    unreachableMs: flags.unreachableMs,
    runtime: context.runtime,
    useProxy: usesHttpProxy(context),
    tls: loadTls(
      flags,
      context,
      clientEvents((sentence) => warn(sentence, 'certificate'), RENEWAL_REMEDY),
    ),
    token: flags.anonymous === true ? undefined : loadToken(flags, context),
  });
}

function commandFailure(
  error: ClientError,
  kind: 'idempotent' | 'write',
  { file, name, endpoints }: ClientFlags,
  context: CliContext,
): CommandFailed {
  const isName = name !== undefined && error.field === 'name';
  const message = isName ? `--name: ${problemOf(error)}` : withFlagName(error, file);
  // A value rejected by the server is a usage error, like one rejected locally.
  if (error.status === 'INVALID_ARGUMENT') return new CommandFailed(message, EXIT.usage);
  if (error.unreachable && (endpoints ?? endpointsVariable(context)) === '')
    return new CommandFailed(`${message}. ${DEFAULT_ENDPOINTS_HINT}`, EXIT.failed, error);
  const unknown = kind === 'write' && error.fate === 'unknown';
  const suffix = unknown ? ' (the change may or may not have been applied)' : '';
  return new CommandFailed(message + suffix, unknown ? EXIT.outcomeUnknown : EXIT.failed, error);
}

/** A request_id of 32 hex digits, which makes retries idempotent. */
export const newRequestId = (context: CliContext): string => context.randomHex(16);
