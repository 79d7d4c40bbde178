// Holds back the application's listeners for a signal until the SDK has drained.
//
// An emitter cannot stop an event from reaching its other listeners, so each one is replaced by a
// placeholder. Like the wrappers of `once`, a placeholder exposes the original as `listener`, which
// keeps `process.off`, `process.listeners` and `process.listenerCount` working.
import type { EventEmitter } from 'node:stream';

export type SignalListener = ((...args: unknown[]) => unknown) & { listener?: unknown };

const emitter: EventEmitter = process;

export class SignalGate {
  readonly #signal: NodeJS.Signals;
  readonly #onSignal: SignalListener;
  /** The raw listener that each placeholder stands for. */
  readonly #originals = new WeakMap<SignalListener, SignalListener>();
  #isClosed = true;
  #isReplacing = false;

  /**
   * Until `open`, the signal calls `onSignal` (once per listener) instead of the application's
   * listeners.
   */
  constructor(signal: NodeJS.Signals, onSignal: (args: readonly unknown[]) => void) {
    this.#signal = signal;
    this.#onSignal = (...args) => onSignal(args);
    emitter.on(signal, this.#onSignal).on('newListener', this.#onNewListener);
    this.#interceptListeners();
  }

  /** True if the application handles the signal. */
  get hasHandlers(): boolean {
    return this.#listeners.length > signalExitListeners();
  }

  /** Restores the application's listeners and removes the SDK's. */
  open(): void {
    this.#isClosed = false;
    emitter.off('newListener', this.#onNewListener);
    this.#replace((listener) => this.#originals.get(listener) ?? listener);
    emitter.off(this.#signal, this.#onSignal);
  }

  /** Calls the listeners as `emit` does, and returns their results. */
  deliver(args: readonly unknown[]): readonly unknown[] {
    return this.#listeners.map((listener) => listener.call(process, ...args));
  }

  get #listeners(): readonly SignalListener[] {
    const all = emitter.rawListeners(this.#signal) as SignalListener[];
    return all.filter((listener) => listener !== this.#onSignal);
  }

  /**
   * 'newListener' fires before the listener is added, so the new listener is replaced in a
   * microtask. No signal can be dispatched in between.
   */
  readonly #onNewListener = (event: unknown): void => {
    if (event !== this.#signal || this.#isReplacing) return;
    void Promise.resolve().then(() => this.#interceptListeners());
  };

  #interceptListeners(): void {
    if (!this.#isClosed) return;
    this.#replace((original) => {
      if (this.#originals.has(original)) return original;
      const placeholder: SignalListener = (...args) =>
        (this.#isClosed ? this.#onSignal : original).call(process, ...args);
      placeholder.listener = original.listener ?? original;
      this.#originals.set(placeholder, original);
      return placeholder;
    });
  }

  /**
   * Replaces all listeners, keeping their order. The SDK's listener stays, so the signal never
   * reverts to its default action.
   */
  #replace(replacement: (listener: SignalListener) => SignalListener): void {
    const listeners = this.#listeners;
    this.#isReplacing = true;
    for (const listener of listeners) emitter.off(this.#signal, listener);
    for (const listener of listeners) emitter.on(this.#signal, replacement(listener));
    this.#isReplacing = false;
  }
}

/**
 * Counts the listeners of the package signal-exit (versions 3 and 4), which many libraries load.
 * They only run exit hooks, which `process.exit()` does too, and then kill the process.
 */
function signalExitListeners(): number {
  const emitters = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ] as readonly ({ readonly count?: number } | undefined)[];
  return emitters.reduce((sum, one) => sum + (one?.count ?? 0), 0);
}
