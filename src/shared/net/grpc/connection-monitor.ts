// Keepalive and idle timeout for the connections of the built-in server and of grpc-js.
import type { Socket } from 'node:net';
import type { Clock } from './call.ts';

export interface MonitoredConnection {
  /** The number of open streams. */
  readonly streams: number;
  /** A call has started since the monitor last cleared this. */
  wasUsed: boolean;
  ping(): void;
  /** Sends GOAWAY, and closes after the open calls. */
  shutdown(): void;
  destroy(): void;
  /** Called at each check, to enforce limits that the gRPC implementation does not. */
  sweep?(): void;
}

export interface MonitorOptions {
  readonly clock: Clock;
  /** A connection without a call for this long gets GOAWAY. */
  readonly idleMs: number;
  /**
   * The check interval. A silent connection is pinged after one interval, and closed after three.
   */
  readonly checkMs: number;
  /**
   * A ping queues behind the data in socket buffers and proxies. If this rate is set, a silent
   * connection stays open for as long as a client reading at this rate would need to reach the
   * ping.
   */
  readonly minReadBytesPerSecond?: number | undefined;
}

interface Activity {
  readonly socket: Socket;
  bytesRead: number;
  bytesWritten: number;
  /** Bytes that the slowest supported client would not have read yet. */
  backlogBytes: number;
  /** Consecutive checks without received bytes (`silentChecks`) or calls (`idleChecks`). */
  silentChecks: number;
  idleChecks: number;
}

const MAX_SILENT_CHECKS = 3;
/**
 * Caps the estimated backlog. It exceeds Linux's default socket buffers for one connection: 4 MiB
 * to send and 6 MiB to receive.
 */
const MAX_BACKLOG_BYTES = 16 << 20;

export class ConnectionMonitor {
  readonly #options: MonitorOptions;
  readonly #connections = new Map<MonitoredConnection, Activity>();
  #isClosing = false;
  #cancelCheck = (): void => undefined;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** Monitors the connection until its socket closes. */
  add(socket: Socket, connection: MonitoredConnection): void {
    if (this.#connections.size === 0) this.#scheduleCheck();
    this.#connections.set(connection, {
      socket,
      bytesRead: -1,
      bytesWritten: 0,
      backlogBytes: 0,
      silentChecks: 0,
      idleChecks: 0,
    });
    socket.once('close', () => {
      this.#connections.delete(connection);
      if (this.#connections.size === 0) this.#cancelCheck();
    });
    // This connection's TLS handshake was in progress when the shutdown began.
    if (this.#isClosing) connection.shutdown();
  }

  shutdownAll(): void {
    this.#isClosing = true;
    for (const connection of this.#connections.keys()) connection.shutdown();
  }

  destroyAll(): void {
    for (const connection of this.#connections.keys()) connection.destroy();
  }

  #scheduleCheck(): void {
    const { clock, checkMs } = this.#options;
    this.#cancelCheck = clock.after(checkMs, () => {
      for (const [connection, activity] of this.#connections) this.#check(connection, activity);
      if (this.#connections.size > 0) this.#scheduleCheck();
    });
  }

  #check(connection: MonitoredConnection, activity: Activity): void {
    const { idleMs, checkMs, minReadBytesPerSecond = Infinity } = this.#options;
    const { bytesRead, bytesWritten } = activity.socket;
    const backlogBytes = activity.backlogBytes + bytesWritten - activity.bytesWritten;
    const readableBytes = (minReadBytesPerSecond * checkMs) / 1000;
    activity.backlogBytes = Math.min(MAX_BACKLOG_BYTES, Math.max(0, backlogBytes - readableBytes));
    activity.silentChecks = bytesRead === activity.bytesRead ? activity.silentChecks + 1 : 0;
    activity.idleChecks =
      connection.streams > 0 || connection.wasUsed ? 0 : activity.idleChecks + 1;
    activity.bytesRead = bytesRead;
    activity.bytesWritten = bytesWritten;
    connection.wasUsed = false;
    connection.sweep?.();
    const isDead = activity.silentChecks >= MAX_SILENT_CHECKS && activity.backlogBytes === 0;
    if (isDead) connection.destroy();
    else if (activity.idleChecks * checkMs > idleMs) connection.shutdown();
    else if (activity.silentChecks === 1) connection.ping();
  }
}
