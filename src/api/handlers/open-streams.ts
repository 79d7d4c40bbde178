// Tracks a server's open streams, so that graceful shutdown can end each with an error status.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';

/** Ends a stream with this error. Must not throw, and must be a no-op if the stream has ended. */
export type EndStream = (error: RegistryError) => void;

export class OpenStreams {
  readonly #endCallbacks = new Set<EndStream>();
  #stopping = false;

  get count(): number {
    return this.#endCallbacks.size;
  }

  /** A stream that opens during shutdown is ended at once. */
  add(end: EndStream): void {
    if (this.#stopping) end(shuttingDown());
    else this.#endCallbacks.add(end);
  }

  remove(end: EndStream): void {
    this.#endCallbacks.delete(end);
  }

  /** Ends all current and future streams. */
  endAll(): void {
    this.#stopping = true;
    for (const end of this.#endCallbacks) end(shuttingDown());
    this.#endCallbacks.clear();
  }
}

function shuttingDown(): RegistryError {
  return new RegistryError('shuttingDown', 'this node is shutting down: reconnect to another node');
}
