// Binds the C API of llhttp, compiled to WebAssembly. The build bundles the binary
// (docs/design/clients.md).
// @ts-expect-error -- the file has no types; it exports a Buffer
import wasmBytes from 'undici/lib/llhttp/llhttp-wasm.js';

export interface ParseError {
  /** An llhttp error name, such as `HPE_HEADER_OVERFLOW`. */
  readonly code: string;
  readonly reason: string;
}

export type TextKind = 'start-line' | 'name' | 'value';

/** The callbacks must not throw or call a parser. */
export interface Callbacks {
  onBegin(): void;
  /** A part of a request target or reason phrase (`start-line`), or of a header or trailer. */
  onText(kind: TextKind, text: string): void;
}

type Leniency = 'headers' | 'chunked_length' | 'optional_cr_before_lf';
type Property = 'http_major' | 'http_minor' | 'method' | 'status_code' | 'upgrade';
type FunctionName =
  | `llhttp_${'alloc' | 'free' | 'reset' | 'execute' | 'should_keep_alive'}`
  | `llhttp_${'errno' | 'method'}_name`
  | `llhttp_get_${Property | 'error_pos' | 'error_reason'}`
  | `llhttp_set_lenient_${Leniency}`
  | 'malloc';
type Api = Record<FunctionName, (...values: number[]) => number> & {
  readonly memory: { readonly buffer: ArrayBuffer };
};

/** The subset of WebAssembly used here. Its types ship only with the browser typings. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Api };
};

const TYPES = { request: 1, response: 2 } as const;
const HPE_OK = 0;
const HPE_PAUSED = 21;
/** The size of one read from a socket. */
const INPUT_BYTES = 65_536;
const DECODED_BYTES = 1024;

/** All parsers share one instance, which only the HTTP proxy loads. */
let loaded: Api | undefined;
let memory = Buffer.alloc(0);
let inputAt = 0;
/** The callbacks of the running parser. Undefined during `restart`. */
let active: Callbacks | undefined;
const methodNames: string[] = [];
/** Decoded input from the address `decodedAt` on. */
let decoded = '';
let decodedAt = 0;
/** The address at which the current input ends. */
let inputEnd = 0;

/** Decoding costs far more per call than per byte, so a typical head is decoded at once. */
function textAt(at: number, size: number): string {
  if (at < decodedAt || at + size > decodedAt + decoded.length) {
    const end = Math.max(at + size, Math.min(at + DECODED_BYTES, inputEnd));
    decoded = memory.toString('latin1', at, end);
    decodedAt = at;
  }
  return decoded.slice(at - decodedAt, at - decodedAt + size);
}

const textCallback =
  (kind: TextKind) =>
  (_parser: number, at: number, size: number): number => {
    active?.onText(kind, textAt(at, size));
    return HPE_OK;
  };

const pause = (): number => (active === undefined ? HPE_OK : HPE_PAUSED);

function load(): Api {
  const env = {
    wasm_on_message_begin(): number {
      active?.onBegin();
      return HPE_OK;
    },
    wasm_on_url: textCallback('start-line'),
    wasm_on_status: textCallback('start-line'),
    wasm_on_header_field: textCallback('name'),
    wasm_on_header_value: textCallback('value'),
    wasm_on_headers_complete: pause,
    // The caller reads bodies itself.
    wasm_on_body: (): number => HPE_OK,
    wasm_on_message_complete: pause,
  };
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasmBytes), { env });
  inputAt = exports.malloc(INPUT_BYTES);
  return exports;
}

const stringAt = (at: number): string => memory.toString('latin1', at, memory.indexOf(0, at));

export class Llhttp {
  /** How many bytes the last `execute` consumed. */
  consumedBytes = 0;
  readonly #api = (loaded ??= load());
  readonly #parser: number;
  readonly #callbacks: Callbacks;

  constructor(kind: keyof typeof TYPES, callbacks: Callbacks) {
    const api = this.#api;
    this.#callbacks = callbacks;
    this.#parser = api.llhttp_alloc(TYPES[kind]);
    // An allocation may grow the memory, which detaches its buffer.
    if (memory.length === 0) memory = Buffer.from(api.memory.buffer);
    if (kind === 'request') return;
    // Clients tolerate these protocol violations in responses, and responseHead() repairs them.
    api.llhttp_set_lenient_headers(this.#parser, 1);
    api.llhttp_set_lenient_chunked_length(this.#parser, 1);
    api.llhttp_set_lenient_optional_cr_before_lf(this.#parser, 1);
  }

  get version(): string {
    const major = this.#api.llhttp_get_http_major(this.#parser);
    const minor = this.#api.llhttp_get_http_minor(this.#parser);
    return major === 1 && minor === 1 ? '1.1' : `${major}.${minor}`;
  }

  get method(): string {
    const method = this.#api.llhttp_get_method(this.#parser);
    return (methodNames[method] ??= stringAt(this.#api.llhttp_method_name(method)));
  }

  get status(): number {
    return this.#api.llhttp_get_status_code(this.#parser);
  }

  get isUpgrade(): boolean {
    return this.#api.llhttp_get_upgrade(this.#parser) !== 0;
  }

  get keepAlive(): boolean {
    return this.#api.llhttp_should_keep_alive(this.#parser) !== 0;
  }

  /**
   * Parses a prefix of `bytes`. Stops with `end` after a head or trailers; `restart` must follow.
   */
  execute(bytes: Buffer): 'more' | 'end' | ParseError {
    const api = this.#api;
    const input = bytes.length > INPUT_BYTES ? bytes.subarray(0, INPUT_BYTES) : bytes;
    memory.set(input, inputAt);
    inputEnd = inputAt + input.length;
    decoded = '';
    active = this.#callbacks;
    const code = api.llhttp_execute(this.#parser, inputAt, input.length);
    active = undefined;
    this.consumedBytes = input.length;
    if (code === HPE_OK) return 'more';
    this.consumedBytes = api.llhttp_get_error_pos(this.#parser) - inputAt;
    if (code === HPE_PAUSED) return 'end';
    return {
      code: stringAt(api.llhttp_errno_name(code)),
      reason: stringAt(api.llhttp_get_error_reason(this.#parser)),
    };
  }

  /** Starts a message with `prefix`, without callbacks. Returns false if the prefix is invalid. */
  restart(prefix = ''): boolean {
    this.#api.llhttp_reset(this.#parser);
    if (prefix === '') return true;
    const size = memory.write(prefix, inputAt, INPUT_BYTES, 'latin1');
    return this.#api.llhttp_execute(this.#parser, inputAt, size) === HPE_OK;
  }

  /** The parser must not be used afterwards. */
  free(): void {
    this.#api.llhttp_free(this.#parser);
  }
}
