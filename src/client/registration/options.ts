// The public types of `Rollcall.register` and `Rollcall.runActive`.
import type { Definition } from './definition.ts';
import type { ShutdownOptions } from './shutdown.ts';

export interface RegisterOptions extends Definition, ShutdownOptions {
  /** Default: the client's namespace. */
  readonly namespace?: string;
  /**
   * By default, SIGTERM and SIGINT deregister and drain the instance. Then the application's own
   * handlers are called; if it has none, the server is closed and the process exits. With false,
   * the SDK ignores signals and the application calls `leave`.
   */
  readonly signals?: boolean;
  /** Closes the server after the drain, as in `() => app.close()`. Default: `server.close()`. */
  readonly close?: () => unknown;
  /** Cancels a pending registration, which rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** `id` names the standby, `ttlMs` defaults to 10000, and `signal` ends the candidacy. */
export interface ActiveOptions extends Omit<RegisterOptions, 'status' | 'permanent'> {
  /**
   * How long the work may run after its `signal` is aborted, from 0 to 3600000 milliseconds. Then
   * `runActive` rejects, and a standby takes over one TTL later. Default 30000.
   */
  readonly stopTimeoutMs?: number;
}

/** Works until `signal` is aborted. `token` is the fencing token, a decimal integer. */
export type ActiveWork = (lease: {
  readonly token: string;
  readonly signal: AbortSignal;
}) => Promise<unknown>;
