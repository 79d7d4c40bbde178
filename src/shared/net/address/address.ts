// Formats and splits host:port strings. IPv6 literals are in brackets.

export interface Address {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** An instance from another system may have no port. */
export const instanceAddress = (instance: Address): string =>
  instance.port === 0 ? instance.host : formatAddress(instance);

/**
 * Expects text validated by shared/config/address.ts. Invalid text yields an address that sockets
 * reject.
 */
export function splitAddress(text: string): Address {
  const at = text.lastIndexOf(':');
  const host = text.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(text.slice(at + 1)) };
}

/** A wildcard address can be bound but not dialled. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';
