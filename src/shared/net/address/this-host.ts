// Decides, without a DNS lookup, whether a host is this machine.
import { hostname, networkInterfaces } from 'node:os';
import { isLoopback } from './address-range.ts';
import { isWildcard } from './address.ts';

export function isThisHost(host: string): boolean {
  const name = host.toLowerCase();
  if (isWildcard(name) || isLoopback(name)) return true;
  try {
    const interfaces = Object.values(networkInterfaces()).flat();
    return name === hostname().toLowerCase() || interfaces.some((one) => one?.address === name);
  } catch {
    // Some sandboxes deny the list of network interfaces.
    return false;
  }
}
