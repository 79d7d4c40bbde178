// Detects that this node's certificate, or its CA, has expired, so that every handshake fails.
import { utcMinute } from '../../../shared/model/access/grant-expiry.ts';
import type { Environment } from './environment.ts';

/** Returns a message for clients, or undefined. */
export function expiredCertificate({
  clock,
  options,
}: Pick<Environment, 'clock' | 'options'>): string | undefined {
  const validity = options.certificates?.();
  if (validity?.node === undefined) return undefined;
  const atMs = Math.min(validity.node.expiresAtMs, validity.ca?.expiresAtMs ?? Infinity);
  if (clock.unixNow() < atMs) return undefined;
  return `the TLS certificate of this node expired at ${utcMinute(atMs)} UTC`;
}
