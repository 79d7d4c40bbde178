// Detects TCP self-connections. When dialling a local port that has no listener, the kernel may
// choose that same port as the source port and connect the socket to itself.
import type { Socket } from 'node:net';

/** Whether the socket is connected to itself. */
export function isSelfConnection(socket: Socket): boolean {
  const { localPort, localAddress, remotePort, remoteAddress } = socket;
  return localPort !== undefined && localPort === remotePort && localAddress === remoteAddress;
}
