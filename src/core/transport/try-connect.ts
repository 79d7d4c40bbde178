// Finds out whether a TCP port is open, without sending anything to it.
import { connect } from 'node:net';
import { splitAddress } from '../../shared/net/address/address.ts';
import { isSelfConnection } from '../../shared/net/sockets/self-connection.ts';
import type { ConnectResult } from '../ports/registry-node.ts';

const TIMEOUT_MS = 1000;

/** `address` is host:port. Never rejects. */
export function tryConnect(address: string): Promise<ConnectResult> {
  return new Promise<ConnectResult>((resolve) => {
    const socket = connect({ ...splitAddress(address), timeout: TIMEOUT_MS }).unref();
    const end = (result: ConnectResult): void => {
      socket.destroy();
      resolve(result);
    };
    socket.once('connect', () => end(isSelfConnection(socket) ? 'refused' : 'accepted'));
    socket.once('timeout', () => end('failed'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'failed'),
    );
  }).catch(() => 'failed');
}
