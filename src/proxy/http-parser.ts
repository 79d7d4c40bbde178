// Parses HTTP/1.x with llhttp, the parser inside Node.js, without the streams of node:http.
// This is the only file that uses Node's `_http_common` module (ADR 0027).
import { createRequire } from 'node:module';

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
  /** Alternating names and values, in their original order and case. */
  readonly fields: readonly string[];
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

export interface ParseError {
  /** An llhttp error name, such as `HPE_HEADER_OVERFLOW`. */
  readonly code: string;
  readonly reason: string;
}

/** Limit for the start line and header fields of a message. */
export const MAX_HEAD_BYTES = 262_144;

interface NativeParser {
  [callback: number]: unknown;
  initialize(type: number, resource: object, maxHeadBytes: number, lenientFlags: number): void;
  execute(bytes: Buffer): number | ParseError;
  finish(): ParseError | undefined;
  close(): void;
}

type Callback = `kOn${'MessageBegin' | 'Headers' | 'HeadersComplete' | 'Body' | 'MessageComplete'}`;
type Leniency =
  `kLenient${'Headers' | 'ChunkedLength' | 'OptionalCRBeforeLF' | 'SpacesAfterChunkSize'}`;

interface Binding {
  readonly HTTPParser: (new () => NativeParser) &
    Record<Callback | 'REQUEST' | 'RESPONSE', number> &
    Partial<Record<Leniency, number>>;
  readonly methods: readonly string[];
  readonly allMethods?: readonly string[];
}

let loaded: Binding | undefined;

/**
 * Loads the module on first use, so that commands other than the HTTP proxy do not depend on it.
 */
function binding(): Binding {
  loaded ??= createRequire(import.meta.url)('node:_http_common') as Binding;
  return loaded;
}

/** Results of llhttp's `on_headers_complete` callback. */
const READ_BODY = 0;
const SKIP_BODY = 1;
const SWITCH_PROTOCOL = 2;

const METHOD = /^[!#$%&'*+.^`|~\w-]{1,64}(?= )/;
const METHOD_AND_TARGET = /^[\w-]+ ([!-~\x80-\xff]+) /;
const NON_ASCII = /[\x80-\xff]/g;
const NO_FIELDS: readonly string[] = [];

export class MessageParser {
  /** Messages whose head has been parsed, oldest first. The consumer removes them. */
  readonly messages: Message[] = [];
  /** Set once the input is invalid. Later input is ignored. */
  error: ParseError | undefined;
  /** The unparsed bytes that follow a complete message with `isUpgrade`. */
  remainder: Buffer | undefined;
  /** The method of the request that the next response belongs to. */
  requestMethod = '';
  readonly #kind: 'request' | 'response';
  readonly #native = new (binding().HTTPParser)();
  #current: Message | undefined;
  #isIdle = true;
  #isClosed = false;
  /** Collects the fields of a long head, and all trailers, which llhttp delivers in parts. */
  #fields: string[] = [];
  #target = '';
  #unknownMethod: string | undefined;
  #nonAsciiTarget: string | undefined;

  constructor(kind: 'request' | 'response') {
    this.#kind = kind;
    const { HTTPParser } = binding();
    // The callbacks only store what was parsed: an exception in one would bypass the caller's error
    // handling.
    this.#native[HTTPParser.kOnMessageBegin] = (): void => {
      this.#isIdle = false;
    };
    this.#native[HTTPParser.kOnHeaders] = (fields: readonly string[], target: string): void => {
      this.#fields.push(...fields);
      this.#target += target;
    };
    this.#native[HTTPParser.kOnHeadersComplete] = this.#onHead.bind(this);
    this.#native[HTTPParser.kOnBody] = (bytes: Buffer): void => {
      if (this.#current === undefined || bytes.length === 0) return;
      this.#current.body.push(bytes);
      this.#current.bodyBytes += bytes.length;
    };
    this.#native[HTTPParser.kOnMessageComplete] = this.#onComplete.bind(this);
    this.#initialize();
  }

  /** True between messages, when all input so far was valid and has been consumed. */
  get isIdle(): boolean {
    return this.#isIdle && this.messages.length === 0 && this.error === undefined;
  }

  /** Parses more input. Keeps no reference to `bytes`. */
  feed(bytes: Buffer): void {
    if (this.error !== undefined || this.#isClosed) return;
    if (this.remainder !== undefined) {
      this.remainder = Buffer.concat([this.remainder, bytes]);
      return;
    }
    const wasIdle = this.#isIdle;
    const count = this.messages.length;
    const result = this.#native.execute(bytes);
    if (typeof result !== 'number') {
      const isFirst = wasIdle && this.messages.length === count;
      if (isFirst && result.code === 'HPE_INVALID_METHOD' && this.#feedUnknownMethod(bytes)) return;
      if (isFirst && result.code === 'HPE_INVALID_URL' && this.#feedNonAsciiTarget(bytes)) return;
      this.error = result;
    } else if (this.#current?.isUpgrade === true && this.#current.isComplete) {
      this.remainder = Buffer.from(bytes.subarray(result));
    } else if (result !== bytes.length) {
      // Node reports no error for the body of an upgrade request: it only stops early.
      this.error = { code: 'HPE_INVALID_CHUNK_SIZE', reason: 'Invalid chunked encoding' };
    }
  }

  /** Continues with HTTP after an upgrade request that did not switch protocols. */
  resume(): void {
    const { remainder } = this;
    if (remainder === undefined || this.#isClosed) return;
    this.remainder = undefined;
    this.#initialize();
    if (remainder.length > 0) this.feed(remainder);
  }

  /** Signals the end of input, which completes a response that has no declared length. */
  finish(): void {
    if (this.error === undefined && !this.#isClosed) this.#native.finish();
  }

  /** Frees the native parser. */
  close(): void {
    if (!this.#isClosed) this.#native.close();
    this.#isClosed = true;
  }

  #initialize(): void {
    const { HTTPParser: parser } = binding();
    this.#current = undefined;
    this.#isIdle = true;
    if (this.#kind === 'request') {
      return this.#native.initialize(parser.REQUEST, {}, MAX_HEAD_BYTES, 0);
    }
    // Clients tolerate these protocol violations in responses, and responseHead() repairs them.
    const lenient =
      (parser.kLenientHeaders ?? 0) |
      (parser.kLenientChunkedLength ?? 0) |
      (parser.kLenientOptionalCRBeforeLF ?? 0) |
      (parser.kLenientSpacesAfterChunkSize ?? 0);
    this.#native.initialize(parser.RESPONSE, {}, MAX_HEAD_BYTES, lenient);
  }

  /**
   * llhttp has a fixed list of methods. Others, such as Vault's LIST, are parsed as POST, and the
   * original method is restored.
   */
  #feedUnknownMethod(bytes: Buffer): boolean {
    const [method] = METHOD.exec(bytes.toString('latin1', 0, 65)) ?? [];
    if (method === undefined || this.#unknownMethod !== undefined) return false;
    this.#unknownMethod = method;
    this.#restart('POST', bytes.subarray(method.length));
    return true;
  }

  /**
   * llhttp rejects raw UTF-8 in a target, which curl sends. The request is parsed with an ASCII
   * placeholder instead, and the original target is restored.
   */
  #feedNonAsciiTarget(bytes: Buffer): boolean {
    const [start = '', target] = METHOD_AND_TARGET.exec(bytes.toString('latin1')) ?? [];
    const ascii = start.replaceAll(NON_ASCII, 'x');
    if (ascii === start) return false;
    this.#nonAsciiTarget = target;
    this.#restart(ascii, bytes.subarray(start.length));
    return true;
  }

  /** Parses the current request again, with a substitute for its first bytes. */
  #restart(start: string, rest: Buffer): void {
    this.#initialize();
    this.feed(Buffer.concat([Buffer.from(start), rest]));
  }

  #onHead(
    major: number,
    minor: number,
    fields: readonly string[] | undefined,
    method: number | undefined,
    target: string | undefined,
    status = 0,
    reason = '',
    isUpgrade = false,
    keepAlive = false,
  ): number {
    const { methods, allMethods = methods } = binding();
    const action = this.#kind === 'request' ? READ_BODY : this.#afterResponseHead(status);
    this.#current = {
      version: major === 1 && minor === 1 ? '1.1' : `${major}.${minor}`,
      method: this.#unknownMethod ?? (method === undefined ? '' : (allMethods[method] ?? '')),
      target: this.#nonAsciiTarget ?? target ?? this.#target,
      status,
      reason,
      fields: fields ?? this.#takeFields(),
      isUpgrade: isUpgrade || action === SWITCH_PROTOCOL,
      keepAlive,
      body: [],
      bodyBytes: 0,
      trailers: NO_FIELDS,
      isComplete: false,
    };
    this.#unknownMethod = undefined;
    this.#nonAsciiTarget = undefined;
    this.messages.push(this.#current);
    return action;
  }

  #afterResponseHead(status: number): number {
    const isTunnel = this.requestMethod === 'CONNECT' && status >= 200 && status < 300;
    if (status === 101 || isTunnel) return SWITCH_PROTOCOL;
    return hasContent(this.requestMethod, status) ? READ_BODY : SKIP_BODY;
  }

  #onComplete(): void {
    this.#isIdle = true;
    if (this.#current === undefined) return;
    if (this.#fields.length > 0) this.#current.trailers = this.#takeFields();
    this.#current.isComplete = true;
  }

  #takeFields(): readonly string[] {
    const fields = this.#fields;
    this.#fields = [];
    this.#target = '';
    return fields;
  }
}

/** Whether a response can have a body (RFC 9112, section 6.3). */
export const hasContent = (method: string, status: number): boolean =>
  method !== 'HEAD' && status >= 200 && status !== 204 && status !== 304;
