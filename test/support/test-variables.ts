// The environment variables that vary a test run.

export function integerVariable(name: string, fallback: number): number {
  const value = Number(process.env[name] || fallback);
  if (!Number.isSafeInteger(value) || value < 0) throw new Error(`${name} must be a whole number`);
  return value;
}

/** The seed of all property tests and scenarios. */
export const TEST_SEED = integerVariable('TEST_SEED', 1);
