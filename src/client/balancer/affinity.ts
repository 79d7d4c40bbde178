// Session affinity: requests with the same key go to the same instance (weighted rendezvous
// hashing). Only the keys of an instance that joins or leaves move, and all clients agree.
import { hostname } from 'node:os';
import { hashText, mix } from '../../shared/text/text-hash.ts';
import type { Endpoint } from './endpoint.ts';

/** The source of the affinity key: the calling host, a request header, or a cookie. */
export type Affinity = 'source' | { readonly header: string } | { readonly cookie: string };

/** Returns the value of a request header, given its lower-case name. */
export type HeaderLookup = (name: string) => string | undefined;

/** Header and cookie names are tokens (RFC 9110, section 5.6.2). */
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

/** Validates the `affinity` option, which may come from untyped code. Throws a TypeError. */
export function parseAffinity(given: Affinity | undefined): Affinity | undefined {
  if (given === undefined || given === 'source') return given;
  const [first, ...others] = Object.entries<unknown>(given ?? {});
  const [kind, name] = first ?? [];
  if (others.length === 0 && typeof name === 'string' && TOKEN.test(name)) {
    if (kind === 'header') return { header: name.toLowerCase() };
    if (kind === 'cookie') return { cookie: name };
  }
  throw new TypeError(
    `affinity: invalid value ${JSON.stringify(given)}: use 'source', { header: NAME } or { cookie: NAME }`,
  );
}

/** The affinity key of a request, or undefined if the request lacks the header or cookie. */
export function affinityKey(affinity: Affinity, header: HeaderLookup): string | undefined {
  if (affinity === 'source') return hostname();
  if ('header' in affinity) return header(affinity.header) || undefined;
  const prefix = `${affinity.cookie}=`;
  const pairs = header('cookie')?.split(';') ?? [];
  const pair = pairs.map((text) => text.trim()).find((text) => text.startsWith(prefix));
  return pair?.slice(prefix.length) || undefined;
}

/** The usable endpoint with the highest score for `key`. */
export function endpointFor(
  key: string,
  endpoints: readonly Endpoint[],
  mayUse: (endpoint: Endpoint) => boolean,
): Endpoint | undefined {
  const keyHash = hashText(key);
  let best: Endpoint | undefined;
  let bestScore = Number.NEGATIVE_INFINITY;
  for (const endpoint of endpoints) {
    const uniform = (mix(keyHash ^ endpoint.addressHash) + 0.5) / 2 ** 32;
    const score = Math.log(uniform) / endpoint.weight;
    if (score <= bestScore || !mayUse(endpoint)) continue;
    best = endpoint;
    bestScore = score;
  }
  return best;
}
