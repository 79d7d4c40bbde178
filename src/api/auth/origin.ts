// The client's certificate name and address, cached per connection.
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { actorOf } from '../../shared/net/tls/subject.ts';

/** Recorded with each change for the audit log. */
export interface ClientOrigin {
  /** Name in the client certificate, or '' if there is none. */
  readonly actor: string;
  /** Client address without the port, or '' if the socket has closed. */
  readonly from: string;
}

const UNKNOWN_ORIGIN: ClientOrigin = { actor: '', from: '' };
const cache = new WeakMap<Socket, ClientOrigin>();

export function clientOriginOf(socket: Socket | undefined): ClientOrigin {
  if (socket === undefined) return UNKNOWN_ORIGIN;
  const cached = cache.get(socket);
  if (cached !== undefined) return cached;
  const address = socket.remoteAddress;
  if (address === undefined) return UNKNOWN_ORIGIN;
  const certificate =
    socket instanceof TLSSocket && socket.authorized ? socket.getPeerX509Certificate() : undefined;
  const actor = certificate === undefined ? '' : actorOf(certificate);
  // A dual-stack socket reports IPv4 clients as IPv4-mapped IPv6 addresses.
  const origin = { actor, from: address.replace(/^::ffff:(?=\d+\.)/i, '') };
  cache.set(socket, origin);
  return origin;
}
