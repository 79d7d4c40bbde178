// Assertions that stay enabled in production. A violated invariant stops the node with exit code
// 13.

/** A violated invariant: always a bug, never bad input. The process exits with code 13. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/**
 * Throws InvariantError unless `condition` holds. `message` states the invariant that was broken.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/** Narrows away undefined where the surrounding code guarantees a value. */
export function defined<T>(value: T | undefined, message: string): T {
  assert(value !== undefined, message);
  return value;
}
