// Parses what an active Consul check probes: the URL of an HTTP check, or the address of a TCP or
// gRPC check. Errors do not quote a URL, which may contain a password.
import { unescape } from 'node:querystring';
import { isWildcard } from '../../../shared/net/address/address.ts';
import { FRAMING_HEADERS } from '../../../shared/model/instance/check-rules.ts';
import { hostProblem } from '../../../shared/model/values/host.ts';
import type { RawValue } from '../../../shared/input/raw-value.ts';
import {
  type CheckTarget,
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
} from '../../../core/registry/index.ts';
import { type Fields, readText } from './json-fields.ts';

type Kind = 'HTTP' | 'TCP' | 'GRPC';
type Option =
  | 'Method'
  | 'Header'
  | 'Body'
  | 'DisableRedirects'
  | 'GRPCUseTLS'
  | 'TLSServerName'
  | 'TLSSkipVerify';
type CheckFields = Pick<Fields<Kind | Option>, 'value' | 'text' | 'flag' | 'map' | 'error'>;

interface Probe {
  readonly target: CheckTarget;
  /** '' for the agent's address. */
  readonly host: string;
}

const MAX_REDIRECTS = 10;
const MAX_PORT = 65_535;
/** A Consul agent runs checks on the service's own host, where these addresses reach that host. */
const AGENT_HOSTS = new Set(['', 'localhost', '127.0.0.1', '::1', '0.0.0.0', '::']);

/** `isOnHost`: the check runs on the service's host, so a loopback address keeps its meaning. */
export function readProbe(kind: Kind, fields: CheckFields, isOnHost: boolean): Probe {
  const { host: given, target } = kind === 'HTTP' ? readHttp(fields) : readHostPort(kind, fields);
  const local = isOnHost ? given || 'localhost' : '';
  const host = AGENT_HOSTS.has(given) ? local : given;
  if (target.kind === 'tcp' || !target.tls || fields.value('TLSSkipVerify'))
    return { host, target };
  // Consul expects the name in the check's address, whatever the Host header is.
  const tlsServerName = target.tlsServerName || given;
  return { host, target: { ...target, tlsVerify: true, tlsServerName } };
}

function readHostPort(kind: Kind, fields: CheckFields): Probe {
  const match = /^(\[[^\]]*\]|[^:/]*):(\d{1,5})(?:\/(.*))?$/.exec(fields.text(kind));
  const [, name = '', digits, service] = match ?? [];
  if (digits === undefined || (kind === 'TCP' && service !== undefined)) {
    const form = kind === 'TCP' ? 'host:port' : 'host:port or host:port/service';
    throw fields.error(kind, `must be ${form}, as in localhost:8080`);
  }
  const { host, port } = readAddress(kind, fields, name, Number(digits));
  if (kind === 'TCP') return { host, target: { kind: 'tcp', port } };
  const tls = tlsSettings(fields.flag('GRPCUseTLS'), fields);
  return { host, target: { ...EMPTY_GRPC_TARGET, port, service: service ?? '', ...tls } };
}

function readAddress(
  kind: Kind,
  fields: CheckFields,
  name: string,
  port: number,
): { readonly host: string; readonly port: number } {
  if (port < 1 || port > MAX_PORT) throw fields.error(kind, `the port must be 1 to ${MAX_PORT}`);
  const host = plainHost(name);
  if (AGENT_HOSTS.has(host)) return { host: isWildcard(host) ? '' : host, port };
  const problem = hostProblem(host);
  if (problem !== undefined) throw fields.error(kind, `the host ${problem}`);
  return { host, port };
}

/** In lower case, and without brackets or a trailing dot. */
export const plainHost = (text: string): string =>
  text
    .toLowerCase()
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/(?<=.)\.$/, '');

const tlsSettings = (
  tls: boolean,
  fields: CheckFields,
): { readonly tls: boolean; readonly tlsServerName: string } => ({
  tls,
  tlsServerName: tls ? plainHost(fields.text('TLSServerName')) : '',
});

function readHttp(fields: CheckFields): Probe {
  const text = fields.text('HTTP');
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) {
    throw fields.error('HTTP', 'must be a URL, such as http://localhost:8080/health');
  }
  const url = new URL(text);
  const tls = url.protocol === 'https:';
  const urlPort = Number(url.port || (tls ? 443 : 80));
  const { host, port } = readAddress('HTTP', fields, url.hostname, urlPort);
  const target = {
    ...EMPTY_HTTP_TARGET,
    ...tlsSettings(tls, fields),
    ...readHeaders(fields, url),
    port,
    path: `${url.pathname}${url.search}`,
    method: fields.text('Method'),
    body: fields.text('Body'),
    maxRedirects: fields.flag('DisableRedirects') ? 0 : MAX_REDIRECTS,
    warningStatuses: '429',
  };
  return { host, target };
}

/** Each header has a list of values. */
const readHeaderValues = (path: string, value: RawValue): readonly string[] =>
  value === null ? [] : [value].flat().map((one) => readText(path, one));

function readHeaders(
  fields: CheckFields,
  url: URL,
): { readonly host: string; readonly headers: ReadonlyMap<string, string> } {
  const headers = new Map<string, string>();
  let { host } = url;
  let needsAuthorization = url.username !== '' || url.password !== '';
  for (const [name, values] of fields.map('Header', readHeaderValues)) {
    // The probe frames its own request, as Consul's does.
    if (values.length === 0 || FRAMING_HEADERS.has(name.toLowerCase())) continue;
    if (name.toLowerCase() === 'authorization') needsAuthorization = false;
    if (name.toLowerCase() === 'host') host = values[0] || host;
    else headers.set(name, values.join(', '));
  }
  if (needsAuthorization) {
    const credentials = `${unescape(url.username)}:${unescape(url.password)}`;
    headers.set('Authorization', `Basic ${Buffer.from(credentials).toString('base64')}`);
  }
  return { host, headers };
}
