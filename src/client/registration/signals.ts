// SIGTERM and SIGINT for all registrations of the process: drain first, then either call the
// application's own handlers or close the servers and exit (docs/design/clients.md).
import { constants } from 'node:os';
import type { ClientEvent } from '../core/events.ts';
import { processRuntime, processSingleton } from '../core/process.ts';
import { SignalGate } from './signal-gate.ts';

/** A registration that shuts down on a signal. `Shutdown` documents the steps. */
export interface SignalParticipant {
  readonly graceMs: number;
  drain(): Promise<unknown>;
  settle(): Promise<void>;
  handOver(): void;
  afterHandlers(): Promise<void>;
  close(): Promise<void>;
  closeIfOpen(): Promise<void>;
  abort(): Promise<void>;
  report(event: ClientEvent): void;
}

const SIGNALS = ['SIGTERM', 'SIGINT'] as const;
type Signal = (typeof SIGNALS)[number];

/**
 * A signal within this time of the first is a duplicate: npm forwards a signal that the terminal
 * has already sent to the whole process group.
 */
const DUPLICATE_WINDOW_MS = 500;

/** Includes the registration in the shutdown on a signal. Returns a function that removes it. */
export function shutDownOnSignal(participant: SignalParticipant): () => void {
  return processSingleton('signals.v1', () => new ProcessShutdown()).add(participant);
}

class ProcessShutdown {
  readonly #participants = new Set<SignalParticipant>();
  readonly #gates = new Map<Signal, SignalGate>();
  readonly #secondSignal = Promise.withResolvers<void>();
  #signalAtMs: number | undefined;

  add(participant: SignalParticipant): () => void {
    this.#participants.add(participant);
    if (this.#signalAtMs !== undefined) void participant.drain();
    else if (this.#gates.size === 0) {
      for (const signal of SIGNALS) {
        this.#gates.set(signal, new SignalGate(signal, (args) => this.#onSignal(signal, args)));
      }
    }
    return () => {
      if (this.#signalAtMs !== undefined) return;
      this.#participants.delete(participant);
      if (this.#participants.size === 0) this.#openGates();
    };
  }

  #openGates(): void {
    for (const gate of this.#gates.values()) gate.open();
    this.#gates.clear();
  }

  #onSignal(signal: Signal, args: readonly unknown[]): void {
    const gate = this.#gates.get(signal);
    if (gate === undefined) return;
    if (this.#signalAtMs === undefined) {
      this.#signalAtMs = processRuntime.now();
      void this.#shutDown(signal, gate, args);
    } else if (processRuntime.now() - this.#signalAtMs > DUPLICATE_WINDOW_MS) {
      this.#secondSignal.resolve();
    }
  }

  async #runAll(step: (participant: SignalParticipant) => Promise<unknown>): Promise<void> {
    await Promise.allSettled([...this.#participants].map(step));
  }

  /** Resolves with false if a second signal interrupts the work. */
  #unlessInterrupted(work: Promise<unknown>): Promise<boolean> {
    return Promise.race([this.#secondSignal.promise.then(() => false), work.then(() => true)]);
  }

  async #shutDown(signal: Signal, gate: SignalGate, args: readonly unknown[]): Promise<void> {
    const release = processRuntime.keepAlive?.();
    const duplicateWindow = processRuntime.sleep(DUPLICATE_WINDOW_MS);
    const isDrained = await this.#unlessInterrupted(this.#runAll((one) => one.drain()));
    if (!gate.hasHandlers) {
      if (isDrained && (await this.#unlessInterrupted(this.#runAll((one) => one.close()))))
        return exit();
      this.#openGates();
      process.kill(process.pid, signal);
      // PID 1 in a container ignores signals that it does not handle.
      return exit(128 + constants.signals[signal]);
    }
    // The SDK removes its listeners before it calls the application's handlers, so that they can
    // re-raise the signal. It therefore first waits until no duplicate of the first signal can
    // arrive.
    await this.#unlessInterrupted(duplicateWindow.then(() => this.#runAll((one) => one.settle())));
    for (const participant of this.#participants) participant.handOver();
    // Call the handlers outside this async function, so that an error in one of them stays an
    // uncaught exception, but in this iteration of the event loop, while the accept queue is empty.
    process.nextTick(() => {
      release?.();
      this.#openGates();
      void this.#supervise(gate.deliver(args));
    });
  }

  /** Lets the process exit by itself, and forces the exit after the grace period. */
  async #supervise(results: readonly unknown[]): Promise<void> {
    const participants = [...this.#participants];
    const graceMs = Math.max(...participants.map((one) => one.graceMs));
    let isHandlerRunning = true;
    // A rejection stays unhandled, as it would without the SDK.
    void Promise.all(results).finally(() => {
      isHandlerRunning = false;
      void this.#runAll((one) => one.afterHandlers());
    });
    const closeServers = async (): Promise<void> => {
      // A handler that is still running may be in the middle of the same `close`.
      if (!isHandlerRunning) await this.#runAll((one) => one.closeIfOpen());
    };
    process.once('beforeExit', () => void closeServers());
    await processRuntime.sleep(graceMs);
    processRuntime.keepAlive?.();
    participants[0]?.report({ kind: 'forced-exit', graceMs });
    await closeServers();
    await this.#runAll((one) => one.abort());
    exit();
  }
}

/** Exits once pending warnings have been printed. */
function exit(code?: number): void {
  setImmediate(() => process.exit(code ?? process.exitCode));
}
