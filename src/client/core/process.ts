// The SDK's access to environment variables, time and randomness.
import { randomBytes } from 'node:crypto';
import { uptime } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { unquote } from '../../shared/text/unquote.ts';
import type { ClientRuntime } from './runtime.ts';

const MAX_TIMER_MS = 2 ** 31 - 1;

export function uptimeMs(): number {
  try {
    return 1000 * uptime();
  } catch {
    // A sandbox may deny it.
    return Number.NaN;
  }
}

/** The real runtime. `sleep` does not keep the process alive. */
export const processRuntime: ClientRuntime = {
  now: () => performance.now(),
  uptimeMs,
  unixNow: () => Date.now(),
  random: () => Math.random(),
  sleep: (delayMs, signal) =>
    delay(delayMs, undefined, { ref: false, ...(signal === undefined ? {} : { signal }) }).catch(
      () => undefined,
    ),
  keepAlive() {
    const timer = setInterval(() => undefined, MAX_TIMER_MS);
    return () => clearInterval(timer);
  },
};

export const randomHex = (bytes: number): string => randomBytes(bytes).toString('hex');

/** Reads the variable `ROLLCALL_<name>`; undefined if it is unset or empty. */
export const readEnv = (
  name:
    | 'CACHE_FILE'
    | 'CLIENT_NAME'
    | 'ENDPOINTS'
    | 'ENDPOINT_ORDER'
    | 'NAMESPACE'
    | 'TLS_CA'
    | 'TLS_CERT'
    | 'TLS_KEY'
    | 'TOKEN'
    | 'TOKEN_FILE',
): string | undefined => {
  const text = unquote(process.env[`ROLLCALL_${name}`] ?? '');
  return text === '' ? undefined : text;
};

/**
 * Returns a process-wide singleton, shared even by several loaded copies of the SDK. The copies may
 * be of different versions: if the value's interface changes, use a new `name`.
 */
export function processSingleton<T>(name: string, create: () => T): T {
  const values = globalThis as unknown as Record<symbol, T | undefined>;
  return (values[Symbol.for(`rollcall.${name}`)] ??= create());
}

/** Resolves with true once `work` has fulfilled, or with false after `timeoutMs` of real time. */
export async function finishesWithin(work: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  const finished = new AbortController();
  const timeout = processRuntime.sleep(timeoutMs, finished.signal).then(() => false);
  try {
    return await Promise.race([work.then(() => true), timeout]);
  } finally {
    finished.abort();
  }
}
