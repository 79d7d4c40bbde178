// The CORS allow-list: origins of cluster members and origins configured by the operator. Checking
// the Origin header stops other web sites from modifying a registry on the user's host or network
// (CSRF).
import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { parseAddress } from '../../shared/config/address.ts';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import { HttpError } from './status.ts';

export interface OriginRules {
  /** From --http-origins, such as https://dash.example. */
  readonly allowed: readonly string[];
  /** The members' HTTP addresses, as host:port. */
  readonly members: () => readonly string[];
  /** All addresses that the members advertise, as host:port. */
  readonly memberAddresses: () => readonly string[];
}

/** The rules for a node with these configured origins. */
export const originRules = (node: RegistryNode, allowed: readonly string[]): OriginRules => ({
  allowed,
  members: () => node.status().members.flatMap(({ httpAddress }) => httpAddress ?? []),
  memberAddresses: () =>
    node
      .status()
      .members.flatMap((one) => [one.httpAddress ?? [], one.clientAddress, one.peerAddress].flat()),
});

/** CORS response headers for an allowed origin. */
export const CROSS_ORIGIN_HEADERS = {
  'access-control-allow-methods': 'GET, POST, PUT, DELETE',
  'access-control-allow-headers': 'authorization, content-type, idempotency-key, last-event-id',
  'access-control-expose-headers': 'link, retry-after, x-rollcall-revision',
  'access-control-max-age': '600',
};

/** Throws HttpError if the origin is not allowed. */
export function checkOrigin(
  origin: string,
  { headers: { host }, socket }: IncomingMessage,
  { allowed, members }: OriginRules,
): void {
  if (allowed.includes(origin)) return;
  // With TLS, accept only https:// origins: an on-path attacker could forge an http:// page, and
  // its requests would carry the browser's client certificate.
  const pattern = socket instanceof TLSSocket ? /^https:\/\/(.+)$/ : /^https?:\/\/(.+)$/;
  const pageHost = pattern.exec(origin)?.[1] ?? '';
  // Allow same-origin requests, as through a published port or a tunnel, but only for localhost and
  // IP addresses. Other names are open to DNS rebinding.
  if (pageHost === host && /^(?:localhost|[\d.]+|\[[\da-f:.]+\])(?::\d+)?$/i.test(pageHost)) return;
  const normalized = normalizedOrigin(
    pageHost.includes(':', pageHost.lastIndexOf(']') + 1) ? pageHost : `${pageHost}:80`,
  );
  if (
    normalized !== undefined &&
    members().some((member) => normalizedOrigin(member) === normalized)
  )
    return;
  throw new HttpError(
    403,
    'permission_denied',
    'permission_denied: this origin is not allowed (CORS): add it to --http-origins',
  );
}

/**
 * Normalizes host:port so that all loopback hosts, such as localhost and 127.0.0.1, compare equal.
 */
function normalizedOrigin(text: string): string | undefined {
  const address = parseAddress(text);
  if (address === undefined) return undefined;
  const host = address.host.toLowerCase();
  return `${isLoopback(host) ? 'localhost' : host}:${address.port}`;
}
