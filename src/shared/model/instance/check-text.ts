// Parses the health check shorthand: `http:/healthz`, `https:8443/up`, `tcp:9000`,
// `grpc:my.Service`, `reported:30s`, or a URL or host:port with the instance's own host, as other
// registries write checks.
import { isIP } from 'node:net';
import type { HealthCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import { checkUnit, readMilliseconds } from '../values/duration.ts';
import { InputError } from '../values/input-error.ts';
import { integerReader, quoted } from '../values/fields.ts';
import { cleanHost } from '../values/host.ts';
import type { CheckKind } from './check-fields.ts';

/** The address of the instance being checked. */
export interface CheckedAddress {
  readonly host: string;
  readonly port: number;
}

export type Target = Pick<HealthCheck, CheckKind>;

interface CheckKeyword {
  readonly kind: CheckKind;
  readonly tls: boolean;
}

/** The prefixes that select a check type. */
export const CHECK_KEYWORDS: ReadonlyMap<string, CheckKeyword> = new Map([
  ['http', { kind: 'http', tls: false }],
  ['https', { kind: 'http', tls: true }],
  ['tcp', { kind: 'tcp', tls: false }],
  ['grpc', { kind: 'grpc', tls: false }],
  ['grpcs', { kind: 'grpc', tls: true }],
  ['reported', { kind: 'reported', tls: false }],
]);
export const CHECK_EXAMPLES = 'http:/healthz, tcp, grpc:my.Service or reported:10s';

const readPort = integerReader(1, 65_535);

/** Parses a complete check. Throws InputError with a suggested fix. */
export function parseShorthand(path: string, text: string, instance: CheckedAddress): Target {
  const plain = text.trim();
  if (plain === '') throw new InputError(path, `is empty: use ${CHECK_EXAMPLES}`);
  if (plain.startsWith('/')) return parseTarget(path, 'http', plain, instance);
  const [, word = '', rest = ''] = /^([a-z]+)(?::(.*))?$/is.exec(plain) ?? [];
  if (CHECK_KEYWORDS.has(word.toLowerCase()))
    return parseTarget(path, word, rest, instance, `${word}:`);
  const known = [...CHECK_KEYWORDS.keys()].join('|');
  if (new RegExp(`^(?:${known})\\b.*[\\s,](?:${known})\\b`, 'is').test(plain))
    throw multipleChecksError(path);
  throw new InputError(path, `${quoted(text)} is not a valid check: use ${CHECK_EXAMPLES}`);
}

/**
 * Parses the text after `http:`, or the value of the `http` field. `prefix` (such as `http:`) is
 * prepended to the fixes that errors suggest.
 */
export function parseTarget(
  path: string,
  word: string,
  text: string,
  instance: CheckedAddress,
  prefix = '',
): Target {
  const { kind, tls } = CHECK_KEYWORDS.get(word.toLowerCase()) ?? { kind: 'http', tls: false };
  const spec = { path, text: text.trim(), instance, prefix, kind, tls };
  if (/^(?:false|no|off)$/i.test(spec.text)) {
    throw new InputError(path, 'is disabled: remove the check instead');
  }
  if (kind === 'reported') return parseReported(spec);
  const address = parseAddress(spec);
  const secure = tls ? { tls } : {};
  switch (kind) {
    case 'http':
      return { http: { path: pathOf(spec, address), ...portOf(spec, address), ...secure } };
    case 'tcp':
      if (address.tail.length <= 1) return { tcp: portOf(spec, address) };
      throw new InputError(path, `has a path: use http:${address.tail} for an HTTP check`);
    case 'grpc': {
      const service = `${address.word}${address.tail}`.replace(/^\//, '');
      const named = service === '' ? {} : { service };
      return { grpc: { ...portOf(spec, address), ...named, ...secure } };
    }
  }
}

interface CheckSpec extends CheckKeyword {
  /** The field path for error messages, not the HTTP path. */
  readonly path: string;
  readonly text: string;
  readonly instance: CheckedAddress;
  readonly prefix: string;
}

interface Address {
  /** Leading text that is neither a host nor a port, such as a gRPC service name. */
  readonly word: string;
  readonly port: number | undefined;
  /** The text from the first slash onward. */
  readonly tail: string;
}

/** Matches a check type that is only switched on, as in the YAML `tcp: true`. */
const NO_ARGUMENT = /^(?:true|yes|on)?$/i;

/** The text is the TTL, if any. */
function parseReported({ path, text }: CheckSpec): Target {
  if (NO_ARGUMENT.test(text)) return { reported: {} };
  checkUnit(path, text);
  return { reported: { ttl_ms: readMilliseconds(path, text) } };
}

const multipleChecksError = (path: string): InputError =>
  new InputError(path, 'contains several checks: specify each one separately');

/** Parses `8080/healthz`, `//localhost:8080/healthz`, `/healthz` or `my.Service`. */
function parseAddress(spec: CheckSpec): Address {
  const { path, text, prefix, kind, tls } = spec;
  const noAddress = { word: '', port: undefined };
  if (NO_ARGUMENT.test(text)) return { ...noAddress, tail: '' };
  // A comma in a query string, as in /health?only=db,http, does not separate checks.
  const separator = /[\s,]+(\w*)/.exec(text.replace(/\?\S*/, ''));
  if (separator !== null && CHECK_KEYWORDS.has((separator[1] ?? '').toLowerCase()))
    throw multipleChecksError(path);
  if (/\s/.test(text)) {
    const fix = kind === 'http' ? `use ${prefix}${text.replaceAll(/\s/g, '%20')}` : 'remove it';
    throw new InputError(path, `${quoted(text)} contains a space: ${fix}`);
  }
  const isUrl = text.startsWith('//');
  const [, name = '', tail = ''] = /^([^/?#]*)(.*)$/.exec(isUrl ? text.slice(2) : text) ?? [];
  if (name.includes('@')) {
    throw new InputError(path, 'contains a user name or password: use an Authorization header');
  }
  if (name === '') return { ...noAddress, tail };
  const [, host, digits] = /^(?:(.*):)?(\d+)$/.exec(isIP(name) === 0 ? name : '') ?? [];
  if (digits !== undefined) {
    const port = readPort(path, digits);
    if (host !== undefined && host !== '') checkSameHost(spec, host, { word: '', port, tail });
    return { word: '', port, tail };
  }
  if (isUrl || kind === 'tcp' || (kind === 'grpc' && isAddress(name))) {
    if (/^\d/.test(name) && isIP(name) === 0) readPort(path, name);
    checkSameHost(spec, name, { ...noAddress, tail });
    const defaultPort = tls ? 443 : 80;
    return { word: '', port: kind === 'http' ? defaultPort : undefined, tail };
  }
  return { word: name, port: undefined, tail };
}

/** True if the word is a host rather than a service name or path. */
const isAddress = (word: string): boolean => word === 'localhost' || isIP(word) !== 0;

function pathOf({ path, text, prefix }: CheckSpec, { word, tail }: Address): string {
  if (word !== '') {
    const fix = isAddress(word) ? tail || '/' : `/${word}${tail}`;
    const problem = `${quoted(text)} is not a path starting with /`;
    throw new InputError(path, `${problem}: use ${prefix}${fix}`);
  }
  return tail.startsWith('/') ? tail : `/${tail}`;
}

/** Omits the port if it is the instance's own, so that the check follows port changes. */
const portOf = ({ instance }: CheckSpec, { port }: Address): { readonly port?: number } =>
  port === undefined || port === instance.port ? {} : { port };

/**
 * Only the `address` field selects another host. Loopback is accepted as an alias, because other
 * registries run checks on the instance's host.
 */
function isOwnHost(host: string, instance: CheckedAddress): boolean {
  const name = hostName(host);
  const isLoopback =
    name === 'localhost' || name === '::1' || (isIP(name) === 4 && name.startsWith('127.'));
  return isLoopback || name === hostName(instance.host);
}

function hostName(host: string): string {
  const clean = cleanHost(host);
  return clean.kind === 'host' ? clean.host : host.replace(/^\[(.*)\]$/, '$1');
}

function checkSameHost({ path, instance, prefix }: CheckSpec, host: string, rest: Address): void {
  if (isOwnHost(host, instance)) return;
  const { port = '', tail } = rest;
  const fix = `${port === instance.port ? '' : port}${tail}`;
  throw new InputError(
    path,
    `targets ${hostName(host)}, but the check probes ${instance.host} unless it sets address: use ${prefix}${fix || instance.port}`,
  );
}
