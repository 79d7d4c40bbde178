// The Host allow-list, against DNS rebinding: a web site points a name of its own at a node, and
// the browser then treats the node's responses as that site's.
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { TLSSocket } from 'node:tls';
import { isFromBrowser } from '../../shared/model/access/browser-request.ts';
import type { OriginRules } from './origins.ts';
import { HttpError } from './status.ts';

/**
 * The error for a browser's request whose Host header is not allowed, or undefined. `allowed` has
 * lower-case names (--http-hosts), of which `*.example.com` matches every name below example.com.
 */
export function hostError(
  { headers, socket }: IncomingMessage,
  allowed: readonly string[],
  origins: OriginRules,
): HttpError | undefined {
  // Over TLS, the browser has verified that the node's certificate has this name.
  if (headers.host === undefined || socket instanceof TLSSocket) return undefined;
  if (!isFromBrowser((name) => headers[name]?.toString())) return undefined;
  const name = hostName(headers.host);
  const matches = (pattern: string): boolean =>
    pattern.startsWith('*.') ? name.endsWith(pattern.slice(1)) : name === pattern;
  // IP addresses and localhost names (RFC 6761) do not depend on DNS, so they cannot be rebound.
  if (isIP(name) !== 0 || ['localhost', '*.localhost', ...allowed].some(matches)) return undefined;
  const known = [
    ...origins.allowed.map((origin) => new URL(origin).host),
    ...origins.memberAddresses(),
  ];
  if (name !== '' && known.some((authority) => hostName(authority) === name)) return undefined;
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
