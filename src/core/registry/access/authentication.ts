// Authentication: maps the credentials of a client to a grant.
import type { GrantTable } from '../catalog/contract.ts';
import { type Grant, isExpired } from '../model/grant.ts';
import { networkGrant } from './networks.ts';

export interface PresentedCredentials {
  /** Hex SHA-256 of the token; '' without a token. */
  readonly digest: string;
  /** The name in the client certificate; '' without a certificate. */
  readonly actor: string;
  /** The client's source address. */
  readonly from: string;
}

export interface Authentication {
  /** Whether access control is enabled, so that clients without a grant are denied. */
  readonly enabled: boolean;
  /** May be an expired grant. */
  readonly grant: Grant | undefined;
}

/**
 * Precedence: token, then certificate, then source network. An expired certificate grant falls back
 * to the network.
 */
export function resolveGrant(
  grants: GrantTable,
  { digest, actor, from }: PresentedCredentials,
  unixMs: number,
): Authentication {
  const { enabled } = grants;
  if (digest !== '') return { enabled, grant: grants.byDigest(digest) };
  if (!enabled) return { enabled, grant: undefined };
  const namedGrant = actor === '' ? undefined : grants.byName(actor);
  const certGrant = namedGrant?.credential.kind === 'certificate' ? namedGrant : undefined;
  if (certGrant !== undefined && !isExpired(certGrant, unixMs))
    return { enabled, grant: certGrant };
  const network = networkGrant(grants, from, unixMs);
  // If both have expired, return the certificate's grant, so that the error names it.
  const isValid = network !== undefined && !isExpired(network, unixMs);
  return { enabled, grant: isValid ? network : (certGrant ?? network) };
}
