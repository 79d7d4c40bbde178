// The interface shared by HTTP, TCP and gRPC checks: a connection, a request and a result.
import type { Socket } from 'node:net';

/** The limit on response headers, the same as curl's. */
export const MAX_HEADER_BYTES = 300 * 1024;

/** Node's defaults allow only 128 headers and 64 KiB. */
export const HTTP2_LIMITS = {
  maxHeaderListPairs: 2000,
  settings: { maxHeaderListSize: MAX_HEADER_BYTES },
} as const;

/** A redirect response to an HTTP check that follows redirects. */
export interface Redirect {
  readonly status: number;
  readonly location: string;
}

/** Receives the result of an exchange. Only the first call counts. */
export interface ResultSink {
  /** The instance responded. `output` is a short description, such as the status code. */
  readonly responded: (passed: boolean, output: string) => void;
  /** The instance responded with a status that passes with a warning. */
  readonly warned: (output: string) => void;
  /** The check has failed, however the exchange ends. May be repeated as the body arrives. */
  readonly failing: (output: string, body: string) => void;
  readonly redirected: (redirect: Redirect) => void;
  readonly failed: (error: unknown) => void;
}

export interface Exchange {
  /** May still be connecting. */
  readonly socket: Socket;
  /** Sends the request once the connection is established. */
  readonly start: (sink: ResultSink) => void;
  /**
   * Called once the result is known. Reads the rest of the response in the background, for at most
   * `remainingMs`, and then closes the connection.
   */
  readonly finish: (remainingMs: number) => unknown;
}
