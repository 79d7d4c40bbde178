// Certificate expiry on established connections. TLS checks validity only during a full handshake,
// so an open connection or a resumed session would otherwise outlive the certificate.
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/**
 * Timers are monotonic but expiry is in wall time. This bounds how late a clock step is noticed.
 */
const MAX_SWEEP_INTERVAL_MS = 60_000;

export class ExpiryWatch {
  readonly #onExpired: (socket: TLSSocket) => void;
  /** Unix time at which each open connection expires. */
  readonly #sockets = new Map<TLSSocket, number>();
  /**
   * Leaf fingerprint -> earliest issuer expiry, for leaf certificates that outlive an issuer.
   * Cached because a resumed TLS session carries no intermediate certificates.
   */
  readonly #issuerExpiry = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;
  #sweepAtMs = Number.POSITIVE_INFINITY;

  /** `onExpired` must close the socket. */
  constructor(onExpired: (socket: TLSSocket) => void) {
    this.#onExpired = onExpired;
  }

  /**
   * Watches a verified connection. If its certificate has already expired, calls `onExpired` and
   * returns false.
   */
  add(socket: TLSSocket, certificate: DetailedPeerCertificate): boolean {
    const expiresAtMs = this.#expiryOf(certificate, socket.isSessionReused());
    if (expiresAtMs <= Date.now()) {
      this.#onExpired(socket);
      return false;
    }
    this.#sockets.set(socket, expiresAtMs);
    socket.once('close', () => this.#sockets.delete(socket));
    this.#schedule(expiresAtMs);
    return true;
  }

  #expiryOf(leaf: DetailedPeerCertificate, isResumed: boolean): number {
    const leafMs = Date.parse(leaf.valid_to);
    if (isResumed) return this.#issuerExpiry.get(leaf.fingerprint256) ?? leafMs;
    const chain = new Set([leaf]);
    // Iterating a Set also visits the items added during the loop. The loop ends at the root, which
    // is its own issuer.
    for (const { issuerCertificate } of chain as Set<Partial<DetailedPeerCertificate>>) {
      if (issuerCertificate !== undefined) chain.add(issuerCertificate);
    }
    // An issuer that has expired already is not on the path that the handshake just verified.
    const expiries = [...chain]
      .map((one) => Date.parse(one.valid_to))
      .filter((ms) => ms > Date.now());
    const earliest = Math.min(leafMs, ...expiries);
    if (earliest < leafMs) this.#issuerExpiry.set(leaf.fingerprint256, earliest);
    else this.#issuerExpiry.delete(leaf.fingerprint256);
    return earliest;
  }

  #schedule(expiresAtMs: number): void {
    const nowMs = Date.now();
    const atMs = Math.min(expiresAtMs, nowMs + MAX_SWEEP_INTERVAL_MS);
    if (atMs >= this.#sweepAtMs) return;
    clearTimeout(this.#timer);
    this.#sweepAtMs = atMs;
    this.#timer = setTimeout(() => this.#sweep(), atMs - nowMs).unref();
  }

  #sweep(): void {
    const nowMs = Date.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [socket, expiresAtMs] of this.#sockets) {
      if (expiresAtMs > nowMs) nextMs = Math.min(nextMs, expiresAtMs);
      else if (this.#sockets.delete(socket)) this.#onExpired(socket);
    }
    this.#sweepAtMs = Number.POSITIVE_INFINITY;
    if (this.#sockets.size > 0) this.#schedule(nextMs);
  }
}
