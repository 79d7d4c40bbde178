// Queries over UDP: one datagram in, at most one out.
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import type { Clock } from '../../core/ports/ports.ts';
import type { ResponseRateLimiter } from './rate-limit.ts';
import type { Pending } from './resolver.ts';
import type { QueryClient, Responder } from './responder.ts';
import type { ServiceCache } from './service-cache.ts';
import type { DnsCounters } from './counters.ts';

/** What the UDP and TCP listeners share. */
export interface ListenerContext {
  readonly clock: Clock;
  readonly responder: Responder;
  readonly services: ServiceCache;
  readonly counters: DnsCounters;
  readonly rateLimit: ResponseRateLimiter;
  /** Concurrent TCP connections, for each address. */
  readonly maxConnections: number;
  /** Logs an event, at most once a minute. */
  readonly warn: (event: 'dns_rate_limited' | 'dns_connections_full', detail: string) => void;
}

export interface UdpSocket {
  /** Answers a query that another socket has received, from this socket's address. */
  respond(message: Buffer, sender: RemoteInfo): void;
  close(): void;
}

interface UdpOptions {
  readonly address: string;
  readonly port: number;
  /** SO_REUSEADDR, which lets a wildcard socket and the per-address sockets share the port. */
  readonly reuseAddr?: boolean;
  /** Called for each query that is within the rate limit. */
  readonly onQuery?: (message: Buffer, sender: RemoteInfo) => void;
}

/**
 * The socket receive buffer. Datagrams queue here while the thread is busy; overflow is dropped.
 */
const RECEIVE_BUFFER_BYTES = 4 << 20;

export const isWildcard = (address: string): boolean => address === '0.0.0.0' || address === '::';

/** Rejects if the address cannot be bound. */
export async function openUdpSocket(
  { clock, responder, services, counters, rateLimit, warn }: ListenerContext,
  { address, port, reuseAddr = false, onQuery }: UdpOptions,
): Promise<UdpSocket> {
  const socket = await bind(address, port, reuseAddr);
  const localAddress = isWildcard(address) ? '' : address;
  let isOpen = true;
  const reportLimited = (client: string): void => {
    counters.countLimited();
    warn('dns_rate_limited', client);
  };
  const respond = (
    message: Buffer,
    sender: RemoteInfo,
    isRateLimited = false,
    earlier?: Pending,
  ): void => {
    if (!isOpen) return;
    const { address: from } = sender;
    const client: QueryClient = {
      transport: 'udp',
      rotationOffset: rotationOffsetOf(from),
      isRateLimited,
      address: from,
      localAddress,
    };
    const reply = responder.respond(message, client, earlier);
    if (reply === undefined) return;
    if ('lookup' in reply)
      services.whenReady(reply.lookup, () => respond(message, sender, false, reply));
    else if (rateLimit.allowsSize(from, reply.length, clock.now()))
      socket.send(reply, sender.port, from);
    else {
      reportLimited(from);
      respond(message, sender, true);
    }
  };
  socket.on('message', (message: Buffer, sender: RemoteInfo) => {
    // `send` throws for port 0.
    if (sender.port === 0) return;
    const action = rateLimit.actionFor(sender.address, clock.now());
    if (action === 'answer') onQuery?.(message, sender);
    else reportLimited(sender.address);
    if (action !== 'drop') respond(message, sender, action === 'truncate');
  });
  const close = (): void => {
    isOpen = false;
    socket.close();
  };
  return { respond, close };
}

function bind(address: string, port: number, reuseAddr: boolean): Promise<Socket> {
  const family = address.includes(':') ? 6 : 4;
  const socket = createSocket({
    type: `udp${family}`,
    reuseAddr,
    // Skip name resolution: responses always go to IP addresses.
    lookup: (host, _options, done) => done(null, host, family),
  });
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      socket.close();
      reject(error);
    };
    socket.once('error', fail);
    socket.bind({ address, port, exclusive: true }, () => {
      socket.off('error', fail);
      // A response that could not be sent is like one that was lost: the client retries.
      socket.on('error', () => undefined);
      try {
        socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES);
      } catch {
        // Linux caps the size at its limit. BSD kernels may reject it, which leaves the default.
      }
      resolve(socket);
    });
  });
}

/**
 * Hashes a client's address to the offset by which its address records are rotated. Neighbouring
 * addresses get neighbouring values.
 */
export function rotationOffsetOf(address: string): number {
  let hash = 0;
  for (let index = 0; index < address.length; index++) {
    hash = (hash * 31 + address.charCodeAt(index)) % 0x100_0000;
  }
  return hash;
}
