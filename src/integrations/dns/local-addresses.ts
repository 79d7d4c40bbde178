// Finds the addresses at which a wildcard socket can receive a datagram.
import { readFile } from 'node:fs/promises';
import { endianness, networkInterfaces } from 'node:os';

/** The addresses of all running interfaces; link-local ones with their zone. */
export function interfaceAddresses(): readonly string[] {
  return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map(({ address, scopeid }) => (scopeid ? `${address}%${name}` : address)),
  );
}

/**
 * For each connected UDP socket on this host whose remote port is `port`, maps its local
 * `address:port` to its remote IPv4 address. Linux accepts packets for all of 127.0.0.0/8 but lists
 * only 127.0.0.1, so this is the only way to learn that a client has queried 127.0.0.2. Empty on
 * other systems.
 */
export async function localDestinations(port: number): Promise<ReadonlyMap<string, string>> {
  const tables = await Promise.all(
    ['udp', 'udp6'].map((name) => readFile(`/proc/net/${name}`, 'latin1').catch(() => '')),
  );
  const destinations = new Map<string, string>();
  for (const match of tables.join('').matchAll(SOCKET_ROW)) {
    const [, from = '', fromPort = '', to = '', toPort = ''] = match;
    if (Number.parseInt(toPort, 16) !== port) continue;
    destinations.set(`${ipv4Of(from)}:${Number.parseInt(fromPort, 16)}`, ipv4Of(to));
  }
  return destinations;
}

/** An IPv4 address and a port in hexadecimal. Dual-stack sockets have it in IPv4-mapped form. */
const ENDPOINT = '(?:0{16}(?:FFFF0000|0000FFFF))?([0-9A-F]{8}):([0-9A-F]{4})';
const SOCKET_ROW = new RegExp(`: ${ENDPOINT} ${ENDPOINT} `, 'g');

/** The kernel prints addresses in the host's byte order. */
function ipv4Of(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  return (endianness() === 'LE' ? bytes.swap32() : bytes).join('.');
}
