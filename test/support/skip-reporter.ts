// A vitest reporter that prints a line for each skipped test, which .ci/stages.sh copies to its
// final table. It fails a run in which no test ran, as after a filter that matches nothing.
import type { Reporter } from 'vitest/node';

export function skipReporter(): Reporter {
  let isFiltered = false;
  return {
    onInit({ config }) {
      isFiltered = config.testNamePattern !== undefined || config.tagsFilter !== undefined;
    },
    onTestRunEnd(modules, _errors, reason) {
      if (reason === 'interrupted') return;
      const tests = modules.flatMap((module) => [...module.children.allTests()]);
      for (const test of tests) {
        const result = test.result();
        // A filter also skips tests, without a note.
        if (result.state !== 'skipped' || (isFiltered && result.note === undefined)) continue;
        const note = result.note ?? `see ${test.module.relativeModuleId}`;
        process.stdout.write(`skipped: ${test.fullName}: ${note}\n`);
      }
      if (reason === 'failed' || tests.some((test) => test.result().state === 'passed')) return;
      process.stdout.write('no test ran\n');
      process.exitCode = 1;
    },
  };
}
