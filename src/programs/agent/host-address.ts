// Chooses the host's address. A detected one stays for as long as the host has it, so that a new
// route, as through a VPN, does not move the services.
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { type InterfaceAddress, parseAddressTemplate } from './address-template.ts';

export interface HostNetwork {
  /** Undefined if the system does not list them. */
  readonly interfaces: () => readonly InterfaceAddress[] | undefined;
  /** The local address on the route to the registry. Rejects with ClientError. */
  readonly routeAddress: () => Promise<string>;
}

export function systemInterfaces(): readonly InterfaceAddress[] | undefined {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, list = []]) =>
      list.map(({ address }) => ({ name, address })),
    );
  } catch {
    // A sandbox may deny netlink sockets.
    return undefined;
  }
}

/**
 * `configured` is a host or a template, and `current` the address that it gave before. Resolves
 * with undefined if no interface matches the template.
 */
export async function hostAddress(
  network: HostNetwork,
  configured: string | undefined,
  current?: string,
): Promise<string | undefined> {
  const template = parseAddressTemplate(configured ?? '');
  if (configured !== undefined && template === undefined) return configured;
  const interfaces = network.interfaces()?.filter(template ?? (() => true));
  const addresses = interfaces?.map(({ address }) => address);
  if (current !== undefined && addresses?.includes(current)) return current;
  if (template === undefined || addresses === undefined) {
    const routed = await network.routeAddress();
    // A node on this host stays reachable while the network is down.
    return current !== undefined && !isLoopback(current) && isLoopback(routed) ? current : routed;
  }
  const candidates = addresses.some(isIPv4) ? addresses.filter(isIPv4) : addresses;
  const routed = candidates.length > 1 ? await network.routeAddress() : undefined;
  return candidates.find((one) => one === routed) ?? candidates[0];
}
