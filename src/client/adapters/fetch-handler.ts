// Wraps fetch's undici handler to observe the response. Uses two fixed classes: `Object.create` on
// each handler would cost 20% per call, because V8 would see a new shape each time.

/** The handler API of undici 6 and 7. */
interface LegacyHandler {
  onConnect(abort: unknown, context: unknown): unknown;
  onResponseStarted?(): unknown;
  onHeaders(status: number, headers: unknown, resume: unknown, statusText: string): unknown;
  onData(chunk: Uint8Array): unknown;
  onComplete(trailers: unknown): unknown;
  onError(error: unknown): unknown;
}

/** The handler API of undici 8. */
interface ControllerHandler {
  onRequestStart(controller: unknown, context: unknown): unknown;
  onResponseStarted?(): unknown;
  onResponseStart(
    controller: unknown,
    status: number,
    headers: unknown,
    statusText: string,
  ): unknown;
  onResponseData(controller: unknown, chunk: Uint8Array): unknown;
  onResponseEnd(controller: unknown, trailers: unknown): unknown;
  onResponseError(controller: unknown, error: unknown): unknown;
}

export type FetchHandler = LegacyHandler | ControllerHandler;

type Abort = (reason: Error) => void;
const ABANDONED = 'the request has moved to another instance';

/** Notified before fetch's own handler. */
export interface Observer {
  /** Returns false to abort the request before its first byte, which fetch does not see. */
  onSend(): boolean;
  onStatus(status: number): void;
  onEnd(): void;
  /** Returns true if the request is being retried, which hides the error from fetch. */
  onFailure(error: unknown): boolean;
}

export const isControllerHandler = (handler: FetchHandler): handler is ControllerHandler =>
  'onRequestStart' in handler;

export const observeHandler = (handler: FetchHandler, observer: Observer): FetchHandler =>
  isControllerHandler(handler)
    ? new ControllerWrapper(handler, observer)
    : new LegacyWrapper(handler, observer);

/**
 * True if the whole body arrived despite a socket error. A draining server closes its idle
 * connections. If that happens while a slow reader has paused undici on the last chunk, undici
 * reports an error although the response is complete.
 */
function isBodyComplete(error: unknown, headers: unknown, bodyBytes: number): boolean {
  if (bodyBytes === 0 || Reflect.get(Object(error), 'code') !== 'UND_ERR_SOCKET') return false;
  // Alternating names and values up to undici 7, an object in undici 8.
  const fields: unknown[] = Array.isArray(headers)
    ? headers
    : Object.entries(Object(headers)).flat();
  const at = fields.findIndex(
    (name, index) => index % 2 === 0 && /^content-length$/i.test(String(name)),
  );
  return at >= 0 && Number(String(fields[at + 1])) === bodyBytes;
}

class LegacyWrapper implements LegacyHandler {
  readonly #handler: LegacyHandler;
  readonly #observer: Observer;
  #headers: unknown;
  #bodyBytes = 0;

  constructor(handler: LegacyHandler, observer: Observer) {
    this.#handler = handler;
    this.#observer = observer;
  }

  onConnect(abort: unknown, context: unknown): unknown {
    if (!this.#observer.onSend()) return (abort as Abort)(new Error(ABANDONED));
    return this.#handler.onConnect(abort, context);
  }

  onResponseStarted(): unknown {
    return this.#handler.onResponseStarted?.();
  }

  onHeaders(status: number, headers: unknown, resume: unknown, statusText: string): unknown {
    this.#headers = headers;
    this.#observer.onStatus(status);
    return this.#handler.onHeaders(status, headers, resume, statusText);
  }

  onData(chunk: Uint8Array): unknown {
    this.#bodyBytes += chunk.length;
    return this.#handler.onData(chunk);
  }

  onComplete(trailers: unknown): unknown {
    this.#observer.onEnd();
    return this.#handler.onComplete(trailers);
  }

  onError(error: unknown): unknown {
    if (isBodyComplete(error, this.#headers, this.#bodyBytes)) return this.onComplete([]);
    return this.#observer.onFailure(error) ? undefined : this.#handler.onError(error);
  }
}

class ControllerWrapper implements ControllerHandler {
  readonly #handler: ControllerHandler;
  readonly #observer: Observer;
  #headers: unknown;
  #bodyBytes = 0;

  constructor(handler: ControllerHandler, observer: Observer) {
    this.#handler = handler;
    this.#observer = observer;
  }

  onRequestStart(controller: unknown, context: unknown): unknown {
    if (!this.#observer.onSend())
      return (controller as { abort: Abort }).abort(new Error(ABANDONED));
    return this.#handler.onRequestStart(controller, context);
  }

  onResponseStarted(): unknown {
    return this.#handler.onResponseStarted?.();
  }

  onResponseStart(
    controller: unknown,
    status: number,
    headers: unknown,
    statusText: string,
  ): unknown {
    this.#headers = headers;
    this.#observer.onStatus(status);
    return this.#handler.onResponseStart(controller, status, headers, statusText);
  }

  onResponseData(controller: unknown, chunk: Uint8Array): unknown {
    this.#bodyBytes += chunk.length;
    return this.#handler.onResponseData(controller, chunk);
  }

  onResponseEnd(controller: unknown, trailers: unknown): unknown {
    this.#observer.onEnd();
    return this.#handler.onResponseEnd(controller, trailers);
  }

  onResponseError(controller: unknown, error: unknown): unknown {
    if (isBodyComplete(error, this.#headers, this.#bodyBytes))
      return this.onResponseEnd(controller, {});
    return this.#observer.onFailure(error)
      ? undefined
      : this.#handler.onResponseError(controller, error);
  }
}
