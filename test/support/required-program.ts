// For tests that run a program which the host may lack.
import type { TestContext } from 'vitest';
import { whyNoProgram } from './harness/environments/command.ts';

/**
 * Skips the test unless one of the programs is installed. The CI scripts install them and set
 * TEST_REQUIRE_TOOLS, which fails the test instead.
 */
export function requireProgram(context: TestContext, ...names: readonly string[]): void {
  if (names.some((name) => whyNoProgram(name) === undefined)) return;
  const reason = `${names[0]} is not installed`;
  if (process.env['TEST_REQUIRE_TOOLS']) throw new Error(reason);
  context.skip(reason);
}
