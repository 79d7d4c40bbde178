// The gRPC call interface for handlers, implemented by the built-in server and the grpc-js adapter.
import type { Socket } from 'node:net';
import type { CallFailure } from './response-headers.ts';
import type { Status } from './status.ts';

export interface Clock {
  /** Monotonic milliseconds. */
  now(): number;
  after(delayMs: number, callback: () => void): () => void;
}

export interface CallLimits {
  /** Maximum bytes of a received message and of a sent message. */
  readonly messageIn: number;
  readonly messageOut: number;
}

/**
 * The handler of a method. With `requests: 'many'` it starts when the call opens. With `'one'` it
 * starts once the client has sent its only message and half-closed.
 */
export type Method = {
  /** Called once for each call, however it ends. */
  readonly onEnd?: (code: Status, durationMs: number) => void;
} & (
  | { readonly requests: 'one'; readonly begin: (call: Call, request: Buffer) => void }
  | { readonly requests: 'many'; readonly begin: (call: Call) => void }
);

/** The connection of a call; one object for all of its calls. */
export interface Connection {
  readonly socket: Socket;
  /** Remote address and port, unique among open connections. Still set after the close. */
  readonly peer: string;
  /**
   * False once the connection is broken or closing, so `onCancel` can tell a disconnect from a
   * cancel.
   */
  readonly isOpen: boolean;
  /** Sends GOAWAY: accepts no new calls, and closes after the open ones. */
  shutdown(): void;
}

export interface Call {
  readonly path: string;
  readonly connection: Connection;
  /** Monotonic milliseconds; undefined without a deadline. */
  readonly deadlineMs: number | undefined;
  /** The call has been finished or failed, or the client has cancelled or disconnected. */
  readonly hasEnded: boolean;
  /** Bytes that were written and that flow control has not let through yet. */
  readonly pendingBytes: number;
  /** Receives each request message. Set by the handlers of client-streaming methods. */
  onMessage: (message: Buffer) => void;
  /** The client has sent its last message. */
  onHalfClosed: () => void;
  /**
   * The call ended before the handler finished it: cancel, broken connection, deadline or bad
   * message.
   */
  onCancel: () => void;
  /** A request header as Latin-1; repeated headers are joined with commas. */
  header(name: string): string | undefined;
  /** Sends the only response message and OK. */
  respond(message: Buffer): void;
  write(message: Buffer): void;
  /**
   * Writes the concatenation of the parts as one message, whose size the caller has checked. The
   * built-in server does not copy large parts, so calls can share them.
   */
  writeParts(parts: readonly Uint8Array[]): void;
  /**
   * Writes messages that already have their length prefixes. The same bytes may be written to
   * several calls.
   */
  writeFramed(framed: Uint8Array): void;
  /** Sends the response headers ahead of the first message. */
  sendHeaders(): void;
  /** Ends the call with OK. */
  finish(): void;
  fail(failure: CallFailure): void;
  /**
   * Calls back once, asynchronously, when `pendingBytes` is 0; never if the client has cancelled or
   * disconnected. Replaces an earlier callback.
   */
  whenFlushed(callback: () => void): void;
  /** Delivers no message until `resume`; flow control then stops the client. */
  pause(): void;
  resume(): void;
}

export const peerAddressOf = ({
  remoteAddress,
  remotePort,
}: {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}): string => (remoteAddress === undefined ? 'unknown' : `${remoteAddress}:${remotePort}`);
