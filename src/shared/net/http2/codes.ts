// HTTP/2 frame types, flags, settings and error codes (RFC 9113, 6 and 7), and connection errors.

export const FRAME_TYPE = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const ERROR_CODE = {
  noError: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export type Http2ErrorCode = (typeof ERROR_CODE)[keyof typeof ERROR_CODE];

/** The client connection preface (RFC 9113, 3.4). */
export const CONNECTION_PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

/** HTTP/1 methods start with a capital letter; a TLS handshake does not. */
export const startsLikeHttp1 = ([first = 0]: Buffer): boolean => first >= 65 && first <= 90;

export const FRAME_HEADER_BYTES = 9;
/** The initial SETTINGS_MAX_FRAME_SIZE, which this implementation never raises (RFC 9113, 4.2). */
export const DEFAULT_MAX_FRAME_SIZE = 16_384;
/** The initial size of every flow-control window (RFC 9113, 6.9.2). */
export const INITIAL_WINDOW_SIZE = 65_535;
export const MAX_WINDOW_SIZE = 2 ** 31 - 1;

/** A connection error (RFC 9113, 5.4.1): the connection ends with a GOAWAY that carries `code`. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  readonly code: Http2ErrorCode;

  constructor(code: Http2ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** Throws a ConnectionError unless the condition holds. */
export function assertProtocol(condition: boolean, code: Http2ErrorCode, message: string): void {
  if (!condition) throw new ConnectionError(code, message);
}

/** The peer did not send the HTTP/2 connection preface. */
export class InvalidPrefaceError extends ConnectionError {
  /** The bytes received instead. */
  readonly received: Buffer;

  constructor(received: Buffer) {
    super(ERROR_CODE.protocol, 'invalid HTTP/2 connection preface');
    this.received = received;
  }
}
