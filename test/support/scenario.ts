// Declares the tests of the end-to-end suites (vitest.e2e.config.ts).
import { afterEach, beforeEach, test, type TestContext, type TestOptions } from 'vitest';

/** The options of a scenario that `--quick` leaves out. */
export const FULL: TestOptions = { tags: ['full'] };

/** Declares a test that resolves with a one-line summary, which the report shows. */
export function scenario(
  name: string,
  run: (context: TestContext) => Promise<string>,
  options: TestOptions = {},
): void {
  test(name, options, async (context) => {
    await context.annotate(await run(context));
  });
}

/** For a file whose scenarios build on each other: after a failure, the rest are skipped. */
export function stopAtFirstFailure(): void {
  let hasFailed = false;
  beforeEach(({ skip }) => skip(hasFailed, 'an earlier step failed'));
  afterEach(({ task }) => {
    hasFailed ||= task.result?.state === 'fail';
  });
}
