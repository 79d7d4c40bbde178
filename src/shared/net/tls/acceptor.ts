// The TLS acceptor: detects plaintext clients by their first byte, and reports why each connection
// was rejected, so that the node can log it. The client only sees its connection close.
import type { Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Slicer } from '../../scheduling/time-slicing.ts';
import { ExpiryWatch } from './expiry.ts';
import { HandshakeQueue } from './handshake-queue.ts';
import { rejectionReason, verificationError } from './rejection.ts';
import type { TlsFiles } from './tls-files.ts';

/** The content type of a TLS handshake record. */
const HANDSHAKE_RECORD = 0x16;

/** The TLS configuration of a node's listeners. */
export interface NodeTls {
  readonly files: TlsFiles;
  /** The node's --cluster-id. */
  readonly cluster: string;
  /** Also accept plaintext clients, and connect to peers that do not use TLS. */
  readonly optional: boolean;
}

type OnConnection = (socket: Socket) => void;
type OnSecure = (socket: TLSSocket) => void;

export interface AcceptorRules {
  /** Serves or rejects a plaintext connection. */
  readonly onPlaintext: (socket: Socket) => void;
  /**
   * Checks a certificate that passed CA verification. Returns the problem, phrased to follow "its
   * certificate", or undefined.
   */
  readonly verify: (certificate: {
    readonly subjectAltName: string | undefined;
  }) => string | undefined;
  /**
   * Decides about a client without a certificate, on a server whose handshake allows that. Returns
   * true to serve it, and otherwise closes the socket.
   */
  readonly admitsAnonymous?: (socket: TLSSocket) => boolean;
  /** `from`: address and port, or '' if unknown. */
  readonly onRejected: (from: string, reason: string) => void;
  /** Timeout for the first byte. */
  readonly timeoutMs: number;
}

export interface TlsAcceptor {
  /** Closes connections that have sent nothing yet, which the server does not track. */
  closeIdle(): void;
  /** Closes every connection, including those still in the handshake. */
  closeAll(): void;
}

/** `server` must be a TLS server with no connections yet. */
export function createAcceptor(server: Server, rules: AcceptorRules, slicer: Slicer): TlsAcceptor {
  verifySubjects(server, rules);
  const addresses = new WeakMap<object, string>();
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket: TLSSocket) => {
    const reason = rejectionReason(error, socket);
    // The TLS socket no longer knows its remote address, so look it up by the underlying TCP
    // socket, which only the private `_parent` exposes.
    const parent = Reflect.get(socket, '_parent') as object | null | undefined;
    if (reason !== undefined) rules.onRejected(addresses.get(parent ?? socket) ?? '', reason);
  });
  const tlsHandlers = server.listeners('connection') as OnConnection[];
  server.removeAllListeners('connection');
  const open = new Set<Socket>();
  const idle = new Set<Socket>();
  const handshakes = new HandshakeQueue(slicer, (socket) => {
    for (const listener of tlsHandlers) listener.call(server, socket);
  });
  server.once('close', () => handshakes.close());
  server.on('connection', (socket: Socket) => {
    const destroy = (): void => void socket.destroy();
    slicer.postpone();
    addresses.set(socket, addressOf(socket));
    open.add(socket);
    idle.add(socket);
    socket.once('close', () => {
      open.delete(socket);
      idle.delete(socket);
    });
    socket.setTimeout(rules.timeoutMs, destroy);
    socket.once('error', destroy);
    socket.once('readable', () => {
      const first: unknown = socket.read();
      socket.off('error', destroy);
      socket.off('timeout', destroy);
      socket.setTimeout(0);
      idle.delete(socket);
      if (!(first instanceof Uint8Array)) {
        destroy();
        return;
      }
      if (first[0] === HANDSHAKE_RECORD) return handshakes.add(socket, first);
      socket.unshift(first);
      rules.onPlaintext(socket);
    });
  });
  return { closeIdle: () => destroyAll(idle), closeAll: () => destroyAll(open) };
}

/**
 * Passes on only connections whose certificate is accepted, and closes each when its certificate
 * expires.
 */
function verifySubjects(server: Server, rules: AcceptorRules): void {
  const { verify, onRejected, admitsAnonymous } = rules;
  const listeners = server.listeners('secureConnection') as OnSecure[];
  server.removeAllListeners('secureConnection');
  const serve = (socket: TLSSocket): void => {
    for (const listener of listeners) listener.call(server, socket);
  };
  const reject = (socket: TLSSocket, reason: string): void => {
    onRejected(addressOf(socket), reason);
    socket.on('error', () => undefined);
    socket.destroy();
  };
  const expiry = new ExpiryWatch((socket) => reject(socket, 'its certificate has expired'));
  server.on('secureConnection', (socket: TLSSocket) => {
    const certificate = socket.getPeerCertificate(true);
    // Not `socket.authorized`, which is also true for a resumed session without a certificate.
    if (Object.keys(certificate).length === 0) {
      if (admitsAnonymous === undefined) reject(socket, 'it presented no certificate');
      else if (admitsAnonymous(socket)) serve(socket);
      return;
    }
    const unverified = verificationError(socket);
    if (unverified !== undefined) return reject(socket, unverified);
    const problem = verify({ subjectAltName: certificate.subjectaltname });
    if (problem !== undefined) reject(socket, `its certificate ${problem}`);
    else if (expiry.add(socket, certificate)) serve(socket);
  });
}

const addressOf = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress}:${remotePort}`;

function destroyAll(sockets: ReadonlySet<Socket>): void {
  for (const socket of sockets) socket.destroy();
}

/**
 * Sends a fixed response to the first input, and closes the connection. A browser may connect before
 * it has a request, and reports an earlier response as a network error.
 */
export function endWith(socket: Socket, response: string, timeoutMs: number): void {
  const end = (): void => void socket.destroy();
  socket.on('error', end);
  socket.setTimeout(timeoutMs, end);
  socket.once('data', () => socket.end(response));
  socket.resume();
}
