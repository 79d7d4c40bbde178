// One HTTP connection to an instance: its socket, its response parser and its state.
import type { Socket } from 'node:net';
import { KEEP_ALIVE } from '../dial.ts';
import { MessageParser } from './parser.ts';
import { UpstreamSocket } from '../upstream-socket.ts';

/** Shared by all connections: the parser copies what it keeps. */
const READ_BUFFER = Buffer.allocUnsafeSlow(65_536);

const ignore = (): void => undefined;

export class Upstream {
  readonly socket: UpstreamSocket;
  readonly parser = new MessageParser('response');
  /** Called after each event. Set by the current owner: an exchange or the pool. */
  onActivity: () => void = ignore;
  /** No more input will arrive. */
  isClosed = false;
  error: Error | undefined;
  /** When the connection was last taken from the pool. */
  reusedAtMs = Number.NEGATIVE_INFINITY;
  /** The last response was a 5xx, after which some servers close without announcing it. */
  mayClose = false;
  #isTunnel = false;

  constructor() {
    const onread = { buffer: READ_BUFFER, callback: (size: number) => this.#read(size) };
    const options = { allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE, onread };
    this.socket = new UpstreamSocket(options);
    this.socket.on('drain', () => this.onActivity());
    this.socket.on('error', (error) => {
      this.error = error;
    });
    this.socket.on('end', () => {
      if (!this.socket.wasReset) this.parser.finish();
      this.isClosed = true;
      this.onActivity();
    });
    this.socket.on('close', () => {
      this.parser.close();
      this.isClosed = true;
      this.onActivity();
    });
  }

  /** Stops parsing and returns the socket as an ordinary stream. */
  detach(): Socket {
    this.#isTunnel = true;
    this.onActivity = ignore;
    this.parser.close();
    return this.socket;
  }

  destroy(): void {
    this.onActivity = ignore;
    this.socket.destroy();
  }

  /** Returns false to stop reading. */
  #read(size: number): boolean {
    const bytes = READ_BUFFER.subarray(0, size);
    if (this.#isTunnel) return this.socket.push(Buffer.from(bytes));
    this.parser.feed(bytes);
    this.onActivity();
    return true;
  }
}

/** The error for a connection that closed before its response was complete. */
export function closedEarly({ error: cause }: Upstream): Error {
  const closed = `the instance closed the connection${cause ? ` (${cause.message})` : ''}`;
  return new Error(`${closed} before it responded, and may have processed the request`, { cause });
}

export const invalidResponse = (reason: string): Error =>
  new Error(`invalid response from the instance: ${reason}`);
