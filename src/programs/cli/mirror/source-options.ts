// The flags that name a mirror and its source cluster.
import { TOKEN_REMEDY } from '../../../shared/model/protocol/error-catalogue.ts';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { RegistryClient, TokenSource } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { MIB } from '../../../shared/model/protocol/limit-spec.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { LABEL, suggestLabel } from '../../../shared/model/values/label.ts';
import type { ServicePattern } from '../../../integrations/mirror/service-pattern.ts';
import { clientEvents } from '../../../shared/net/tls/client-events.ts';
import { tlsPaths } from '../../../shared/net/tls/tls-paths.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  type ClientFlags,
  durationArg,
  normalizeName,
  normalizeNames,
  parseEndpoint,
  usesHttpProxy,
  type Warn,
} from '../options/client-options.ts';
import { patternsArg } from '../options/service-patterns.ts';

export interface SourceFlags extends ClientFlags {
  readonly from: readonly string[];
  readonly fromTokenFile?: string;
  readonly fromTlsCa?: string;
  readonly fromTlsCert?: string;
  readonly fromTlsKey?: string;
  readonly only?: readonly ServicePattern[];
}

const MAX_NAME_LENGTH = 32;
/** Must cover confirming that the source is current (up to 6 s) and a takeover by the standby. */
const MIN_STALE_AFTER_S = 10;
const MAX_STALE_AFTER_S = 86_400;

export function addSourceOptions(command: Command): Command {
  return command
    .requiredOption('--from <list>', 'client addresses of the source, host:port,…', normalizeNames)
    .option('--from-token-file <file>', 'file containing the access token for the source')
    .option('--from-tls-ca <file>', 'CA certificate of the source; enables TLS')
    .option('--from-tls-cert <file>', 'client certificate for the source')
    .option('--from-tls-key <file>', 'private key of that certificate')
    .addOption(onlyOption());
}

export const onlyOption = (): Option =>
  new Option(
    '--only <pattern>',
    'only NAMESPACE/SERVICE, where a trailing * matches any suffix; may be repeated',
  ).argParser(patternsArg);

export const forceOption = (): Option =>
  new Option('--force', 'allow the removal of more than half of 10 or more records at once');

/** Its value is in seconds. `shown` is the default as the help text shows it. */
export const staleAfterOption = (defaultSeconds: number, shown: string): Option =>
  new Option('--stale-after <time>', 'how long the records outlive an outage of the source')
    .argParser(durationArg('seconds', MIN_STALE_AFTER_S, MAX_STALE_AFTER_S))
    .default(defaultSeconds, shown);

/** Argument parser for the name of a mirror. */
export function mirrorNameArg(text: string): string {
  const name = normalizeName(text);
  // Its ids would collide with those of the leases.
  if (name === 'mirror') throw new InvalidArgumentError('It is reserved: name the source instead.');
  if (LABEL.test(name) && name.length <= MAX_NAME_LENGTH) return name;
  const suggestion = name.length <= MAX_NAME_LENGTH ? suggestLabel(name) : undefined;
  throw new InvalidArgumentError(
    `It must be 1 to ${MAX_NAME_LENGTH} lower-case letters, digits and inner hyphens` +
      `${suggestion === undefined ? '' : `: use ${suggestion}`}.`,
  );
}

/**
 * Creates the client of the source. It never uses the local cluster's credentials. Throws
 * ConfigError.
 */
export function sourceClient(flags: SourceFlags, context: CliContext, warn: Warn): RegistryClient {
  const { runtime } = context;
  const endpoints = [...new Set(flags.from.map((text) => parseEndpoint('--from', text)))];
  const files = tlsPaths({
    ca: { sourceName: '--from-tls-ca', from: flags.fromTlsCa },
    cert: { sourceName: '--from-tls-cert', from: flags.fromTlsCert },
    key: { sourceName: '--from-tls-key', from: flags.fromTlsKey },
  });
  if (files.kind === 'invalid') throw new ConfigError(files.problem);
  const events = clientEvents((sentence) => warn(sentence, 'certificate'));
  const tls = files.paths && openTls(files.paths, events);
  const token = sourceToken(flags, context);
  const useProxy = usesHttpProxy(context);
  return new RegistryClient({
    // A snapshot arrives at one window per round trip.
    windowBytes: 4 * MIB,
    endpoints,
    timeoutMs: flags.timeoutMs,
    runtime,
    useProxy,
    tls,
    token,
  });
}

function sourceToken({ fromTokenFile: from }: SourceFlags, { runtime }: CliContext) {
  if (from === undefined) return undefined;
  try {
    return new TokenSource({ sourceName: '--from-token-file', from }, () => runtime.now());
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

/** Replaces the remedies that name the local cluster's credentials. */
export function sourceFailure({ message }: Error): CommandFailed {
  const text = message
    .replace(TOKEN_REMEDY, 'set --from-token-file')
    .replaceAll(/(?:--)?\btls-(ca|cert|key)\b/g, '--from-tls-$1');
  return new CommandFailed(`--from: ${text}`, EXIT.failed);
}
