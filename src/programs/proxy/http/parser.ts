// Turns the bytes of a connection into HTTP/1.x messages. llhttp parses heads and trailers, and
// http-framing.ts decides which kind of body follows a head.
import { ChunkReader } from './chunks.ts';
import { Fields, trimBlanks } from './fields.ts';
import { declaredFraming, type Framing, hasContent } from './framing.ts';
import { type Callbacks, Llhttp, type ParseError, type TextKind } from './llhttp.ts';

/** A request or a response. All text is Latin-1, so each character is one byte of the wire. */
export interface Message {
  /** `1.1`, for example. */
  readonly version: string;
  /** Empty in a response. */
  readonly method: string;
  /** The request target, such as `/path?query`. */
  readonly target: string;
  /** 0 in a request. */
  readonly status: number;
  readonly reason: string;
  readonly fields: Fields;
  /** 0 if the message has no body, whatever its fields declare. */
  readonly framing: Framing;
  /** Parsing stops after this message, because another protocol may follow it. */
  readonly isUpgrade: boolean;
  readonly keepAlive: boolean;
  /** Received content without chunked framing. The consumer removes what it no longer needs. */
  readonly body: Buffer[];
  /** Total bytes of content received so far. */
  bodyBytes: number;
  trailers: readonly string[];
  isComplete: boolean;
}

/** Limit for the start line and header section of a message, and for its trailers, on the wire. */
export const MAX_HEAD_BYTES = 262_144;

const HEAD_OVERFLOW = { code: 'HPE_HEADER_OVERFLOW', reason: 'Header overflow' };
const TLS_HANDSHAKE = { code: 'TLS_HANDSHAKE', reason: 'TLS handshake' };
/** Messages that put llhttp into the state in which it expects trailers. */
const BEFORE_TRAILERS = {
  request: 'PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n',
  response: 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n',
} as const;
const CR = 0x0d;
const LF = 0x0a;
const LETTER_H = 0x48;
const TLS_HANDSHAKE_RECORD = 0x16;
const isText = (byte: number): boolean => byte >= 0x20 || byte === CR;
const METHOD_AND_TARGET = /^([!#$%&'*+.^`|~\w-]{1,64}) ([!-~\x80-\xff]*)/;
const NON_ASCII = /[\x80-\xff]/g;
const NO_FIELDS: readonly string[] = [];

export class MessageParser implements Callbacks {
  /** Messages whose head has been parsed, oldest first. The consumer removes them. */
  readonly messages: Message[] = [];
  /** Set once the input is invalid. Later input is ignored. */
  error: ParseError | undefined;
  /** The unparsed bytes that follow a complete message with `isUpgrade`. */
  remainder: Buffer | undefined;
  /** The method of the request that the next response belongs to. */
  requestMethod = '';
  /** The sender may disagree on where a message ended, so the connection must not be reused. */
  hasIrregularFraming = false;
  readonly #kind: 'request' | 'response';
  readonly #llhttp: Llhttp;
  /** The message whose body is being read. */
  #current: Message | undefined;
  /** Set while the chunks of `#current` are being read. */
  #chunks: ChunkReader | undefined;
  /** The start of a request line whose end has not arrived, or undefined once it is parsed. */
  #partialLine: string | undefined;
  /** llhttp also accepts the request lines of RTSP and ICE, and does not report the protocol. */
  #isHttp = true;
  #isIdle = true;
  #isClosed = false;
  /** Alternating names and values of the head or the trailers that are being read. */
  #fields: string[] = [];
  /** The request target or the reason phrase. */
  #startLine = '';
  #headBytes = 0;
  /** Set if llhttp was given a substitute. */
  #method: string | undefined;

  constructor(kind: 'request' | 'response') {
    this.#kind = kind;
    this.#llhttp = new Llhttp(kind, this);
  }

  /** True between messages, when all input so far was valid and has been consumed. */
  get isIdle(): boolean {
    return this.#isIdle && this.messages.length === 0 && this.error === undefined;
  }

  /** Parses more input. Keeps no reference to `bytes`. */
  feed(bytes: Buffer): void {
    for (let at = 0; at < bytes.length && this.error === undefined && !this.#isClosed;) {
      const rest = at === 0 ? bytes : bytes.subarray(at);
      if (this.remainder !== undefined) {
        this.remainder = Buffer.concat([this.remainder, rest]);
        return;
      }
      const message = this.#current;
      if (message === undefined) at += this.#readHead(rest);
      else if (message.framing !== 'chunked') at += this.#readBody(message, rest);
      else at += this.#chunks ? this.#readChunks(this.#chunks, rest) : this.#parse(rest);
    }
  }

  /** Continues with HTTP after an upgrade request that did not switch protocols. */
  resume(): void {
    const { remainder } = this;
    if (remainder === undefined || this.#isClosed) return;
    this.remainder = undefined;
    this.feed(remainder);
  }

  /** Signals the end of input, which completes a response that has no declared length. */
  finish(): void {
    if (this.#current?.framing === 'close' && !this.#isClosed) this.#complete(this.#current);
  }

  /** Frees llhttp's memory. */
  close(): void {
    if (!this.#isClosed) this.#llhttp.free();
    this.#isClosed = true;
  }

  onBegin(): void {
    this.#isIdle = false;
  }

  onText(kind: TextKind, text: string): void {
    const fields = this.#fields;
    if (kind === 'start-line') this.#startLine += text;
    else if (fields.length % 2 === (kind === 'name' ? 0 : 1)) fields.push(text);
    else fields.push((fields.pop() ?? '') + text);
  }

  #addBody(bytes: Buffer): void {
    if (this.#current === undefined || bytes.length === 0) return;
    this.#current.body.push(Buffer.from(bytes));
    this.#current.bodyBytes += bytes.length;
  }

  /** Reads a body that has no chunks. Returns the number of bytes consumed. */
  #readBody(message: Message, bytes: Buffer): number {
    const { framing, bodyBytes } = message;
    const missing = typeof framing === 'number' ? framing - bodyBytes : Infinity;
    const part = bytes.length > missing ? bytes.subarray(0, missing) : bytes;
    this.#addBody(part);
    if (part.length === missing) this.#complete(message);
    return part.length;
  }

  #readChunks(chunks: ChunkReader, bytes: Buffer): number {
    const consumed = chunks.read(bytes);
    if (chunks.error !== undefined) this.#reject(chunks.error);
    else if (chunks.state === 'last') {
      this.#chunks = undefined;
      this.#llhttp.restart(BEFORE_TRAILERS[this.#kind]);
    }
    return consumed;
  }

  /** Gives llhttp a request line only as a whole, so that the result does not depend on reads. */
  #readHead(bytes: Buffer): number {
    const partial = this.#partialLine;
    if (this.#kind === 'response' || (!this.#isIdle && partial === undefined)) {
      return this.#parse(bytes);
    }
    // Empty lines may precede a request (RFC 9112, section 2.2).
    if (this.#isIdle && (bytes[0] === CR || bytes[0] === LF)) return 1;
    this.#isIdle = false;
    const lineBytes = bytes.indexOf(LF) + 1;
    if (lineBytes === 0 && bytes.every(isText)) {
      this.#partialLine = (partial ?? '') + bytes.toString('latin1');
      if (this.#partialLine.length > MAX_HEAD_BYTES) this.error = HEAD_OVERFLOW;
      return bytes.length;
    }
    if (partial !== undefined) {
      this.#partialLine = undefined;
      this.#isIdle = true;
      this.feed(Buffer.concat([Buffer.from(partial, 'latin1'), bytes]));
      return bytes.length;
    }
    this.#isHttp = bytes[lineBytes - 'HTTP/1.1\r\n'.length] === LETTER_H;
    if (bytes[0] !== TLS_HANDSHAKE_RECORD) return this.#parse(bytes, true);
    this.error = TLS_HANDSHAKE;
    return bytes.length;
  }

  /** Parses a head or trailers. Returns the number of bytes consumed. */
  #parse(bytes: Buffer, startsRequest = false): number {
    const result = this.#llhttp.execute(bytes);
    const { consumedBytes } = this.#llhttp;
    this.#headBytes += consumedBytes;
    if (this.#headBytes > MAX_HEAD_BYTES) this.error = HEAD_OVERFLOW;
    else if (result === 'end') {
      if (this.#current === undefined) this.#endHead();
      else this.#complete(this.#current);
    } else if (result !== 'more') {
      if (startsRequest) return this.#recoverRequestLine(result, bytes);
      this.#recoverLength(result);
    }
    return consumedBytes;
  }

  /**
   * llhttp has a fixed list of methods, without Vault's LIST for example, and rejects raw UTF-8 in
   * a target, which curl sends. It is given substitutes. Returns the number of bytes consumed.
   */
  #recoverRequestLine(error: ParseError, bytes: Buffer): number {
    const line = bytes.toString('latin1', 0, bytes.indexOf('\n') + 1 || bytes.length);
    const [start = '', method, target = ''] = METHOD_AND_TARGET.exec(line) ?? [];
    const prefix = `${method === 'CONNECT' ? method : 'POST'} ${target.replaceAll(NON_ASCII, 'x')}`;
    const applies = error.code === 'HPE_INVALID_METHOD' || error.code === 'HPE_INVALID_URL';
    if (!applies || method === undefined || !this.#llhttp.restart(prefix)) this.error = error;
    this.#method = method;
    this.#startLine = target;
    this.#headBytes = start.length;
    return start.length;
  }

  /**
   * llhttp stops at a repeated Content-Length, even an equal one. In a response it continues as if
   * in the value of an ordinary field, and `declaredFraming` compares the values.
   */
  #recoverLength(error: ParseError): void {
    const isInValue = this.#fields.length % 2 === 0;
    const code = isInValue ? 'HPE_INVALID_CONTENT_LENGTH' : 'HPE_UNEXPECTED_CONTENT_LENGTH';
    if (this.#kind === 'response' && this.#current === undefined && error.code === code) {
      const { version, status } = this.#llhttp;
      this.hasIrregularFraming = true;
      if (this.#llhttp.restart(`HTTP/${version} ${status} OK\r\nX: x`)) return;
    }
    this.error = error;
  }

  #endHead(): void {
    const llhttp = this.#llhttp;
    const { status } = llhttp;
    const isRequest = this.#kind === 'request';
    const isTunnel = this.requestMethod === 'CONNECT' && status >= 200 && status < 300;
    const fields = new Fields(this.#takeFields());
    const framing = this.#framingOf(fields, status, isTunnel);
    if (framing === undefined) return;
    if (!this.#isHttp) return this.#reject('the request line must end with HTTP/1.1');
    const message: Message = {
      version: llhttp.version,
      method: isRequest ? (this.#method ?? llhttp.method) : '',
      target: isRequest ? this.#startLine : '',
      status,
      reason: isRequest ? '' : this.#startLine,
      fields,
      framing,
      isUpgrade: isRequest ? llhttp.isUpgrade : status === 101 || isTunnel,
      keepAlive: llhttp.keepAlive,
      body: [],
      bodyBytes: 0,
      trailers: NO_FIELDS,
      isComplete: false,
    };
    this.#method = undefined;
    this.#startLine = '';
    this.#current = message;
    this.messages.push(message);
    if (framing === 0) this.#complete(message);
    else if (framing === 'chunked') {
      this.#chunks = new ChunkReader(this.#kind, (bytes) => this.#addBody(bytes));
    }
  }

  /** Sets `error` and returns undefined if the framing is invalid. */
  #framingOf(fields: Fields, status: number, isTunnel: boolean): Framing | undefined {
    const declared = declaredFraming(fields, this.#kind);
    if (typeof declared === 'string') return this.#reject(declared);
    const { framing, isRepaired } = declared;
    if (this.#kind === 'request') {
      const isValid = framing === 'chunked' || (framing !== 'close' && !isRepaired);
      return isValid ? (framing ?? 0) : this.#reject('Transfer-Encoding must end with chunked');
    }
    this.hasIrregularFraming ||= isRepaired;
    if (!isTunnel && hasContent(this.requestMethod, status)) return framing ?? 'close';
    // A 304 or a response to HEAD may describe a body without sending it. A 1xx or 204 may not.
    const mayDescribeBody = status >= 200 && status !== 204 && !isTunnel;
    const isMisleading = mayDescribeBody ? status === 304 && framing === 'chunked' : !!framing;
    if (isMisleading) {
      // Some clients would wait for the body that these fields announce.
      fields.replace('content-length', undefined);
      fields.replace('transfer-encoding', undefined);
      this.hasIrregularFraming = true;
    }
    return 0;
  }

  #reject(reason: string): undefined {
    this.error = { code: 'HPE_USER', reason };
  }

  #complete(message: Message): void {
    if (this.#fields.length > 0) message.trailers = this.#takeFields();
    message.isComplete = true;
    if (message.isUpgrade) this.remainder = Buffer.alloc(0);
    this.#current = undefined;
    this.#isIdle = true;
    this.#llhttp.restart();
  }

  #takeFields(): readonly string[] {
    const fields = this.#fields;
    for (let at = 1; at < fields.length; at += 2) fields[at] = trimBlanks(fields[at] ?? '');
    this.#fields = [];
    this.#headBytes = 0;
    return fields;
  }
}
