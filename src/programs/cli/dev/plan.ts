// Addresses and data directories of the development nodes. The compose file uses the same layout.
import { join } from 'node:path';

export interface PlannedNode {
  readonly name: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly dnsAddress: string;
  /** Absent from n6 on, whose port would be n1's DNS port. */
  readonly consulAddress?: string;
  readonly dataDir: string;
  /** Arguments for `rollcall`, including the subcommand. */
  readonly arguments: readonly string[];
}

const HOST = '127.0.0.1';
/** Port stride between nodes, and the offset of each listener. */
const PORTS_PER_NODE = 10;
const PEER_OFFSET = 1;
const HTTP_OFFSET = 2;
const CONSUL_OFFSET = 3;
const DNS_OFFSET = 53;
const MAX_CONSUL_NODES = (DNS_OFFSET - CONSUL_OFFSET) / PORTS_PER_NODE;

/** The highest port that the cluster uses. */
export const highestPort = (nodes: number, basePort: number): number =>
  basePort + PORTS_PER_NODE * (nodes - 1) + DNS_OFFSET;

/**
 * Node k uses port base + 10 (k - 1) for clients, the next three ports for peers, HTTP and the
 * Consul-compatible API, and base + 53 + 10 (k - 1) for DNS.
 */
export function planNodes(
  nodes: number,
  basePort: number,
  directory: string,
  servesConsul: (name: string) => boolean = () => true,
): readonly PlannedNode[] {
  const layouts = Array.from({ length: nodes }, (_, position) => {
    const port = basePort + PORTS_PER_NODE * position;
    const name = `n${position + 1}`;
    return {
      name,
      clientAddress: `${HOST}:${port}`,
      peerAddress: `${HOST}:${port + PEER_OFFSET}`,
      httpAddress: `${HOST}:${port + HTTP_OFFSET}`,
      dnsAddress: `${HOST}:${port + DNS_OFFSET}`,
      ...(servesConsul(name) &&
        position < MAX_CONSUL_NODES && { consulAddress: `${HOST}:${port + CONSUL_OFFSET}` }),
      dataDir: join(directory, name),
    };
  });
  const members = layouts.map((node) => `${node.name}=${node.peerAddress}`).join(',');
  return layouts.map((node) => ({
    ...node,
    arguments: [
      'server',
      `--node-id=${node.name}`,
      `--data-dir=${node.dataDir}`,
      `--listen-client=${node.clientAddress}`,
      `--listen-peer=${node.peerAddress}`,
      `--listen-http=${node.httpAddress}`,
      `--listen-dns=${node.dnsAddress}`,
      `--listen-consul=${node.consulAddress ?? 'off'}`,
      `--initial-members=${members}`,
      '--log-format=json',
    ],
  }));
}
