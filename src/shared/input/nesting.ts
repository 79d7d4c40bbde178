// The limit on the nesting of JSON and YAML, which bounds the stack and the memory of their readers.

/** The number of lists and mappings that may enclose a value. */
export const MAX_DEPTH = 128;

export const TOO_DEEP = `is nested too deeply, limit ${MAX_DEPTH} levels`;

/** The message can follow "cannot be read:". */
export class NestingError extends Error {
  override readonly name = 'NestingError';

  constructor() {
    super(`it ${TOO_DEEP}`);
  }
}

export function checkDepth(depth: number): void {
  if (depth > MAX_DEPTH) throw new NestingError();
}
