// Notices a client that has stopped during an exchange without causing an event.
import type { Socket } from 'node:net';

/** How long a request body may pause while the proxy waits for it. The same as in nginx. */
export const BODY_IDLE_MS = 60_000;
const PROBE_MS = 1000;

export class ClientTimers {
  readonly #socket: Socket;
  readonly #onStall: () => void;
  #stall: NodeJS.Timeout | undefined;
  #probe: NodeJS.Timeout | undefined;

  constructor(socket: Socket, onStall: () => void) {
    this.#socket = socket;
    this.#onStall = onStall;
  }

  /** Called after each event of an exchange, so that a response in progress is no stall. */
  update(awaitsBody: boolean, isPaused: boolean): void {
    if (awaitsBody) this.#stall = this.#stall?.refresh() ?? setTimeout(this.#onStall, BODY_IDLE_MS);
    else if (this.#stall !== undefined) {
      clearTimeout(this.#stall);
      this.#stall = undefined;
    }
    if (isPaused) this.#probe ??= setInterval(() => this.#checkForReset(), PROBE_MS);
    else if (this.#probe !== undefined) {
      clearInterval(this.#probe);
      this.#probe = undefined;
    }
  }

  stop(): void {
    this.update(false, false);
  }

  /** A socket that is not being read reports a reset only to a write, which may be empty. */
  #checkForReset(): void {
    if (this.#socket.writable && this.#socket.writableLength === 0) this.#socket.write('');
  }
}
