// Turns the bytes of a connection into HTTP/1.x messages. llhttp parses heads and chunks, and
// http-framing.ts decides which kind of body follows a head.
import { Fields, trimBlanks } from './http-fields.ts';
import { declaredFraming, type Framing, hasContent } from './http-framing.ts';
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

/** Limit for the start line and header fields of a message. */
export const MAX_HEAD_BYTES = 262_144;

const HEAD_OVERFLOW = { code: 'HPE_HEADER_OVERFLOW', reason: 'Header overflow' };
/** Heads that put llhttp into the state in which it expects chunks. */
const CHUNKED_HEADS = {
  request: 'PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n',
  response: 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n',
} as const;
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
      const isPlainBody = message !== undefined && message.framing !== 'chunked';
      at += isPlainBody ? this.#readBody(message, rest) : this.#parse(rest);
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
    this.#headBytes += text.length;
    if (kind === 'start-line') this.#startLine += text;
    else if (fields.length % 2 === (kind === 'name' ? 0 : 1)) fields.push(text);
    else fields.push((fields.pop() ?? '') + text);
  }

  onBody(bytes: Buffer): void {
    if (this.#current === undefined || bytes.length === 0) return;
    this.#current.body.push(Buffer.from(bytes));
    this.#current.bodyBytes += bytes.length;
  }

  /** Reads a body that has no chunks. Returns the number of bytes consumed. */
  #readBody(message: Message, bytes: Buffer): number {
    const { framing, bodyBytes } = message;
    const missing = typeof framing === 'number' ? framing - bodyBytes : Infinity;
    const part = bytes.length > missing ? bytes.subarray(0, missing) : bytes;
    this.onBody(part);
    if (part.length === missing) this.#complete(message);
    return part.length;
  }

  /** Parses a head or chunks. Returns the number of bytes consumed. */
  #parse(bytes: Buffer): number {
    const startsRequest = this.#isIdle && this.#kind === 'request';
    const result = this.#llhttp.execute(bytes);
    if (this.#headBytes >= MAX_HEAD_BYTES) this.error = HEAD_OVERFLOW;
    else if (result === 'end') {
      if (this.#current === undefined) this.#endHead();
      else this.#complete(this.#current);
    } else if (result !== 'more') {
      if (startsRequest) return this.#recoverRequestLine(result, bytes);
      this.#recoverLength(result);
    }
    return this.#llhttp.consumedBytes;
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
    this.#isIdle = false;
    this.#method = method;
    this.#startLine = target;
    this.#headBytes = target.length;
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
    else if (framing === 'chunked') llhttp.restart(CHUNKED_HEADS[this.#kind]);
  }

  /** Sets `error` and returns undefined if the framing is invalid. */
  #framingOf(fields: Fields, status: number, isTunnel: boolean): Framing | undefined {
    const declared = declaredFraming(fields);
    if (typeof declared === 'string') return this.#rejectFraming(declared);
    const { framing, isRepaired } = declared;
    if (this.#kind === 'request') {
      const isValid = framing === 'chunked' || (framing !== 'close' && !isRepaired);
      return isValid
        ? (framing ?? 0)
        : this.#rejectFraming('Transfer-Encoding must end with chunked');
    }
    // A 304 or a response to HEAD may describe a body without sending it. A 1xx or 204 may not.
    const maySendBody = (status < 200 || status === 204) && (framing ?? 0) !== 0;
    this.hasIrregularFraming ||= isRepaired || maySendBody;
    return !isTunnel && hasContent(this.requestMethod, status) ? (framing ?? 'close') : 0;
  }

  #rejectFraming(reason: string): undefined {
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
