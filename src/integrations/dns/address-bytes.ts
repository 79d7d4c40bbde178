// Encodes IP addresses as the RDATA of A and AAAA records.
import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { unmappedHost } from '../../shared/model/routing/endpoint.ts';

/** Returns 4 or 16 bytes, or undefined for a host name. Ignores an IPv4 mapping and a zone index. */
export function addressBytes(text: string): Buffer | undefined {
  const host = unmappedHost(text);
  // Validate with Node's isIP(), because ipaddr.js also accepts octal and short forms.
  const family = isIP(host);
  if (family === 0) return undefined;
  if (family === 4) return Buffer.from(host.split('.').map(Number));
  // ipaddr.js would read ::10.0.0.1 as ::ffff:10.0.0.1.
  const address = host.replace(/%.*/, '').replace(/^::(?=\d+\.)/, '::0:');
  return Buffer.from(ipaddr.IPv6.parse(address).toByteArray());
}
