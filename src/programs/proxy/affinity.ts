// Session affinity: derives the key that the picker hashes to choose an instance.
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import type { Socket } from 'node:net';
import type { ServiceCaller } from '../../client/index.ts';
import { type Fields, isToken } from './http/fields.ts';

export type Affinity =
  | { readonly kind: 'source' }
  | { readonly kind: 'header'; readonly name: string }
  /** With `isIssued`, the proxy sets the cookie for a client that lacks it. */
  | { readonly kind: 'cookie'; readonly name: string; readonly isIssued: boolean };

export interface Session {
  /** The affinity key. If undefined, the load balancing policy chooses the instance. */
  readonly key: string | undefined;
  /** Header lines to add to the response. */
  readonly responseLines: string;
}

const DEFAULT_COOKIE = 'rollcall-affinity';
const NO_SESSION: Session = { key: undefined, responseLines: '' };
const HOST_NAME = hostname();

/** Parses `source`, `cookie`, `cookie:NAME` or `header:NAME`. Undefined for any other text. */
export function parseAffinity(text: string): Affinity | undefined {
  const [, word = '', name] = /^(\w+)(?::(.*))?$/.exec(text.trim()) ?? [];
  const kind = word.toLowerCase();
  if (name === undefined) {
    if (kind === 'cookie') return { kind, name: DEFAULT_COOKIE, isIssued: true };
    return kind === 'source' ? { kind } : undefined;
  }
  if (!isToken(name)) return undefined;
  if (kind === 'cookie') return { kind, name, isIssued: false };
  return kind === 'header' ? { kind, name } : undefined;
}

/** The client option that makes `ServiceCaller.keyOf` read the header or cookie. */
export function affinityOption(
  affinity: Affinity | undefined,
): { affinity: { header: string } | { cookie: string } } | undefined {
  if (affinity === undefined || affinity.kind === 'source') return undefined;
  const { kind, name } = affinity;
  return { affinity: kind === 'header' ? { header: name } : { cookie: name } };
}

export const clientAddress = ({ remoteAddress = '' }: Socket): string =>
  remoteAddress.replace(/^::ffff:/, '');

/**
 * The key of a source address. Local clients have the same address on every host, which would send
 * them all to one instance, so they use the host name, as the SDK does.
 */
export function sourceKey(address: string): string {
  if (address === '127.0.0.1' || address === '::1') return HOST_NAME;
  return address.startsWith('127.') ? `${HOST_NAME} ${address}` : address;
}

export function sessionOf(
  affinity: Affinity | undefined,
  balancer: ServiceCaller,
  address: string,
  fields: Fields,
): Session {
  if (affinity === undefined) return NO_SESSION;
  if (affinity.kind === 'source') return { key: sourceKey(address), responseLines: '' };
  const key = balancer.keyOf((name) => fields.get(name, name === 'cookie' ? '; ' : ', '));
  if (key !== undefined || affinity.kind === 'header' || !affinity.isIssued) {
    return { key, responseLines: '' };
  }
  const issued = randomBytes(12).toString('base64url');
  const cookie = `${affinity.name}=${issued}; Path=/; HttpOnly; SameSite=Lax`;
  return { key: issued, responseLines: `Set-Cookie: ${cookie}\r\n` };
}
