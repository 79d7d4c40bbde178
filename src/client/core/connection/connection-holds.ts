// Keeps a channel's connection open while it is held, and tells the holders when it has closed.
import { type ChannelInterface, connectivityState } from '@grpc/grpc-js';

/** Calls `onClose` at most once. Returns the function that ends the hold. */
export type HoldConnection = (onClose: () => void) => () => void;

/** A channel without calls closes its connection after this time. */
export const IDLE_TIMEOUT_MS = 45_000;

export class ConnectionHolds {
  readonly #channel: ChannelInterface;
  readonly #holders = new Set<() => void>();
  #activity: NodeJS.Timeout | undefined;
  /** Set while the channel waits to be closed. */
  #close: (() => void) | undefined;

  constructor(channel: ChannelInterface) {
    this.#channel = channel;
  }

  readonly hold: HoldConnection = (onClose) => {
    if (this.#channel.getConnectivityState(false) !== connectivityState.READY) {
      onClose();
      return () => undefined;
    }
    if (this.#activity === undefined) this.#observe();
    this.#holders.add(onClose);
    return () => {
      this.#holders.delete(onClose);
      this.#closeIfUnused();
    };
  };

  /** Closes the channel once its connection is no longer held, or `closed` is aborted. */
  retire(closed: AbortSignal): void {
    const close = (): void => {
      closed.removeEventListener('abort', close);
      this.#close = undefined;
      this.#channel.close();
    };
    if (closed.aborted || this.#holders.size === 0) return close();
    this.#close = close;
    closed.addEventListener('abort', close);
  }

  #observe(): void {
    // A request to connect restarts the idle timeout.
    this.#activity = setInterval(() => {
      if (this.#holders.size > 0) this.#channel.getConnectivityState(true);
    }, IDLE_TIMEOUT_MS / 3).unref();
    this.#channel.watchConnectivityState(connectivityState.READY, Infinity, () => {
      clearInterval(this.#activity);
      this.#activity = undefined;
      const holders = [...this.#holders];
      this.#holders.clear();
      this.#closeIfUnused();
      for (const onClose of holders) onClose();
    });
  }

  #closeIfUnused(): void {
    if (this.#holders.size === 0) this.#close?.();
  }
}
