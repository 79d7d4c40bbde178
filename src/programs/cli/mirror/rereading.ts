// Keeps credentials current that are rotated in their files.
import type { ClientRuntime } from '../../../client/index.ts';

const REREAD_MS = 2000;

/** Calls `read` now, which may throw, and again when its result is needed and REREAD_MS old. */
export function rereading<T>(read: () => T, runtime: Pick<ClientRuntime, 'now'>): () => T {
  let value = read();
  let readMs = runtime.now();
  return () => {
    if (runtime.now() - readMs < REREAD_MS) return value;
    readMs = runtime.now();
    try {
      value = read();
    } catch {
      // A file may be partly written, so the last value stays in use.
    }
    return value;
  };
}
