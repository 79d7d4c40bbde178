// Derives the next request of an HTTP check from a redirect (RFC 9110, section 15.4). Headers and
// the body may contain credentials, so they are sent only to the origin that they were meant for.
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { formatAddress, isWildcard } from '../../shared/net/address/address.ts';
import type { Probe } from '../ports/prober.ts';
import type { HttpTarget } from '../registry/index.ts';
import type { Redirect } from './exchange.ts';

export type NextHop =
  /** `origin` is safe to report: it has no userinfo, path or query string. */
  | { readonly kind: 'follow'; readonly probe: Probe; readonly origin: string }
  | { readonly kind: 'invalid'; readonly problem: string };

const MAX_HOST_BYTES = 253;

const invalid = (problem: string): NextHop => ({ kind: 'invalid', problem });
const parseUrl = (text: string, base?: string): URL | undefined =>
  URL.canParse(text, base) ? new URL(text, base) : undefined;

/** `target` is the request of `probe` that was redirected. */
export function nextHop(probe: Probe, target: HttpTarget, { status, location }: Redirect): NextHop {
  const scheme = target.tls ? 'https' : 'http';
  const address = formatAddress({ host: probe.host, port: target.port || probe.port });
  const direct = parseUrl(`${scheme}://${address}`);
  // The server sees the Host header, so its redirects refer to that name.
  const named = parseUrl(`${scheme}://${target.host}`) ?? direct;
  // Node decodes header values as Latin-1.
  const reference = Buffer.from(location, 'latin1').toString();
  const url = named && parseUrl(reference, `${named.origin}${target.path}`);
  if (url === undefined || !isHttpUrl(url)) return invalid('its Location is not an HTTP URL');
  const { origin } = url;
  const request = { ...withMethodFor(status, target), path: `${url.pathname}${url.search}` };
  if (origin === named?.origin)
    return { kind: 'follow', origin, probe: { ...probe, target: request } };
  if (origin === direct?.origin) {
    return { kind: 'follow', origin, probe: { ...probe, target: { ...request, host: '' } } };
  }
  if (request.body !== '')
    return invalid(`the request body is not sent to another origin, ${origin}`);
  const tls = url.protocol === 'https:';
  const port = Number(url.port || (tls ? 443 : 80));
  const name = url.hostname.replace(/^\[|\]$/g, '');
  // In the Host header, such a name stands for the probed address, not for this node.
  const isAlias = url.hostname === named?.hostname && isLocalName(name.replace(/\.$/, ''));
  const host = isAlias ? probe.host : name;
  // A server that upgrades to HTTPS presents the certificate that the check was defined for.
  const tlsServerName = host === probe.host ? target.tlsServerName : '';
  const anonymous = {
    ...request,
    tls,
    port,
    host: isAlias ? url.host : '',
    headers: new Map(),
    tlsServerName,
  };
  return { kind: 'follow', origin, probe: { ...probe, host, target: anonymous } };
}

const isLocalName = (host: string): boolean => isLoopback(host) || isWildcard(host);

const isHttpUrl = ({ protocol, port, hostname }: URL): boolean =>
  /^https?:$/.test(protocol) && port !== '0' && hostname.length <= MAX_HOST_BYTES;

/** 307 and 308 repeat the request. The others retrieve the new location without a body. */
function withMethodFor(status: number, target: HttpTarget): HttpTarget {
  if (status === 307 || status === 308) return target;
  const headers = new Map([...target.headers].filter(([name]) => !/^content-/i.test(name)));
  return { ...target, method: target.method === 'HEAD' ? 'HEAD' : 'GET', body: '', headers };
}
