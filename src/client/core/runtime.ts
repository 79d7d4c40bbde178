// The client's clock and random source, injected so that tests are deterministic.

export interface ClientRuntime {
  /** Monotonic milliseconds. */
  now(): number;
  /** Milliseconds of a coarse clock that, unlike `now`, counts a suspend. NaN if unknown. */
  uptimeMs?(): number;
  /** Unix milliseconds; gRPC deadlines are wall-clock times. */
  unixNow(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** Resolves after `delayMs`, or at once when the signal is aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
  /**
   * Keeps the process alive until the returned function is called. A runtime without this method
   * keeps the process alive during `sleep` instead.
   */
  keepAlive?(): () => void;
  /** Replaces the restart timeout of an instance that states none. */
  readonly defaultRestartTimeoutMs?: number;
}
