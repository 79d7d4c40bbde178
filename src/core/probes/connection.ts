// The connection of one check. It goes to addresses that the target rules have already allowed, and
// it ends with an orderly close: a TCP reset crashes some services, and others log it as an error.
import { connect, isIP, type LookupFunction, type Socket, type TcpNetConnectOpts } from 'node:net';
import { checkServerIdentity, connect as connectTls, TLSSocket } from 'node:tls';
import { isSelfConnection } from '../../shared/net/sockets/self-connection.ts';
import { anchorsOf, hostContext } from '../../shared/net/tls/trust.ts';
import type { Clock } from '../ports/ports.ts';
import type { TlsSettings } from '../registry/index.ts';
import { CertificateError } from './failure-messages.ts';

/** The destination of a probe. */
export interface Destination {
  /** The resolved IP addresses; at least one. */
  readonly addresses: readonly string[];
  /** The host as registered: an IP literal or a name. */
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
}

interface TlsOptions extends TlsSettings {
  /** The server name, unless `tlsServerName` overrides it. */
  readonly defaultName: string;
  readonly protocol: 'http/1.1' | 'h2';
}

/**
 * Limit on the bytes read per connection, including those discarded while waiting for the peer's
 * FIN. A peer that sends more gets a reset.
 */
const MAX_READ_BYTES = 1024 * 1024;
/**
 * Limit on connections that stay open after their probe's result. Beyond it, the oldest is
 * destroyed.
 */
const MAX_LINGERING = 1000;

/** Opens the connections of a prober, and bounds the number that outlive their probe. */
export class Connector {
  readonly #clock: Clock;
  readonly #lingering = new Set<Socket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  open(destination: Destination, tls?: TlsOptions): Connection {
    const options = connectOptions(destination);
    const socket = tls?.tls === true ? openTls(options, tls) : connect(options);
    return new Connection(socket, {
      clock: this.#clock,
      verify: tls?.tlsVerify === true,
      lingerMs: destination.timeoutMs,
      onLinger: () => this.#linger(socket),
    });
  }

  #linger(socket: Socket): void {
    this.#lingering.add(socket);
    socket.once('close', () => this.#lingering.delete(socket));
    for (const oldest of this.#lingering) {
      if (this.#lingering.size <= MAX_LINGERING) return;
      this.#lingering.delete(oldest);
      oldest.destroy();
    }
  }
}

interface ConnectionOptions {
  readonly clock: Clock;
  readonly verify: boolean;
  /** How long to wait for the peer's FIN after sending ours. */
  readonly lingerMs: number;
  readonly onLinger: () => void;
}

export class Connection {
  readonly socket: Socket;
  readonly #options: ConnectionOptions;
  #isEstablished = false;
  #isClosing = false;

  constructor(socket: Socket, options: ConnectionOptions) {
    this.socket = socket;
    this.#options = options;
  }

  /** Calls `ready` after the handshake, so that no request is sent to an unverified peer. */
  whenEstablished(ready: () => void, failed: (error: unknown) => void): void {
    const { socket } = this;
    socket.once(socket instanceof TLSSocket ? 'secureConnect' : 'connect', () => {
      if (socket.destroyed) return;
      this.#isEstablished = true;
      try {
        if (this.#options.verify && socket instanceof TLSSocket && !socket.authorized) {
          throw new CertificateError(String(socket.authorizationError));
        }
        ready();
      } catch (error) {
        failed(error);
      }
    });
  }

  /** Leaves the connection open for at most `graceMs`, and then calls `close`. */
  finish(graceMs: number, close = (): void => this.close()): void {
    const { socket } = this;
    if (socket.destroyed) return;
    if (!this.#isEstablished) {
      // TIME_WAIT of a self-connection would occupy the port that the instance wants to listen on.
      if (isSelfConnection(socket) && !(socket instanceof TLSSocket)) socket.resetAndDestroy();
      else socket.destroy();
      return;
    }
    const { lingerMs, onLinger } = this.#options;
    onLinger();
    socket.on('data', () => {
      if (socket.bytesRead > MAX_READ_BYTES) socket.destroy();
    });
    if (graceMs === 0) close();
    else this.#after(graceMs, close);
    this.#after(graceMs + lingerMs, () => socket.destroy());
  }

  /**
   * Sends a FIN and reads until the peer's FIN (a lingering close, RFC 9112, section 9.6). Closing
   * a socket that has unread data, or that receives data later, would send a reset.
   */
  close(end = (): unknown => this.socket.end()): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    // Deferred: a TLS shutdown in the middle of a read makes OpenSSL stop delivering data, and the
    // rest of the response would pile up in memory without being counted.
    this.#options.clock.defer(() => {
      if (!this.socket.destroyed) end();
    });
  }

  #after(delayMs: number, action: () => void): void {
    this.socket.once('close', this.#options.clock.after(delayMs, action));
  }
}

function openTls(options: TcpNetConnectOpts, tls: TlsOptions): TLSSocket {
  // SNI has no trailing dot (RFC 6066, section 3).
  const name = (tls.tlsServerName || tls.defaultName).replace(/\.$/, '');
  return connectTls({
    ...options,
    // `Connection.whenEstablished` rejects an unverified certificate instead, because Node would
    // reset the connection.
    rejectUnauthorized: false,
    checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
    ALPNProtocols: [tls.protocol],
    // SNI does not allow IP addresses (RFC 6066, section 3).
    ...(isIP(name) === 0 ? { servername: name } : {}),
    ...(tls.tlsVerify &&
      (tls.tlsCa === '' ? { secureContext: hostContext() } : { ca: anchorsOf(tls.tlsCa) })),
  });
}

function connectOptions({ addresses, port, timeoutMs }: Destination): TcpNetConnectOpts {
  const [first = '', ...others] = addresses;
  if (others.length === 0) return { host: first, port };
  const lookup: LookupFunction = (_host, _options, found) =>
    found(
      null,
      addresses.map((address) => ({ address, family: isIP(address) })),
    );
  const autoSelectFamilyAttemptTimeout = Math.max(10, Math.floor(timeoutMs / addresses.length));
  return {
    // A placeholder name, which makes Node call `lookup` and try each address.
    host: 'resolved',
    port,
    lookup,
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout,
  };
}
