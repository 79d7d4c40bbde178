// The Host allow-list, against DNS rebinding: a web site points a name of its own at a node, and
// the browser then treats the node's responses as that site's.
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { isFromBrowser } from '../../shared/model/browser-request.ts';
import type { OriginRules } from './origins.ts';
import { HttpError } from './status.ts';

export interface HostRules {
  /** Which requests are checked (--http-host-check). */
  readonly check: 'off' | 'browsers' | 'all';
  /** Lower-case names (--http-hosts). `*.example.com` matches every name below example.com. */
  readonly allowed: readonly string[];
}

/** The error for a request whose Host header is not allowed, or undefined. */
export function hostError(
  headers: IncomingHttpHeaders,
  { check, allowed }: HostRules,
  origins: OriginRules,
): HttpError | undefined {
  // Browsers always send the header. HTTP/1.0 health checks of load balancers may not.
  if (check === 'off' || headers.host === undefined) return undefined;
  if (check === 'browsers' && !isFromBrowser((name) => headers[name]?.toString())) return undefined;
  const name = hostName(headers.host);
  const matches = (pattern: string): boolean =>
    pattern.startsWith('*.') ? name.endsWith(pattern.slice(1)) : name === pattern;
  // IP addresses and localhost names (RFC 6761) do not depend on DNS, so they cannot be rebound.
  if (isIP(name) !== 0 || ['localhost', '*.localhost', ...allowed].some(matches)) return undefined;
  const known = [...origins.allowed.map((origin) => new URL(origin).host), ...origins.members()];
  if (known.some((authority) => hostName(authority) === name)) return undefined;
  return new HttpError(
    403,
    'permission_denied',
    'permission_denied: the Host header names a host that is not allowed: add it to --http-hosts',
    // The body is not read.
    { connection: 'close' },
  );
}

/** The host of `host[:port]` in lower case, without brackets or a trailing dot; '' if malformed. */
function hostName(authority: string): string {
  const [, ipv6, name] = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d*)?$/i.exec(authority) ?? [];
  return (ipv6 ?? name ?? '').toLowerCase().replace(/\.$/, '');
}
