// Declares the tests of the end-to-end suites (test/vitest.e2e.config.ts).
import {
  afterEach,
  beforeEach,
  test,
  type TestContext,
  type TestOptions,
  TestRunner,
} from 'vitest';
import { print } from './print.ts';

/** The options of a scenario that `--quick` leaves out. */
export const FULL: TestOptions = { tags: ['full'] };

/** For a scenario that `--quick` shortens. */
export const isQuick = (): boolean => !TestRunner.matchesTags(['full']);

/** Declares a test that resolves with a short summary, which the report shows. */
export function scenario(
  name: string,
  run: (context: TestContext) => Promise<string>,
  options: TestOptions = {},
): void {
  test(name, options, async (context) => {
    const summary = await run(context);
    // After a failed `expect.soft`, vitest rejects annotations.
    if (context.task.result?.state === 'fail') print(`${name}: ${summary}`);
    else await context.annotate(summary);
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
