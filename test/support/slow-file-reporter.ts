// A vitest reporter that lists the files of `quick` that belong in `thorough`. It never fails a
// run, because CPU time depends on the machine.
import type { Reporter } from 'vitest/node';

declare module 'vitest' {
  interface TaskMeta {
    /** The worker's CPU time for a file's hooks and tests, without its imports. Set by setup.ts. */
    cpuMs?: number;
  }
}

/** Twice the limit of `quick`: a file that runs early in its worker also pays for compilation. */
const SLOW_MS = 2000;

export function slowFileReporter(): Reporter {
  return {
    onTestRunEnd(modules) {
      for (const module of modules) {
        const { cpuMs = 0 } = module.meta();
        if (module.project.name !== 'quick' || cpuMs <= SLOW_MS) continue;
        if (module.relativeModuleId.startsWith('test/repo/')) continue;
        const seconds = (cpuMs / 1000).toFixed(1);
        process.stdout.write(`slow: ${module.relativeModuleId}: ${seconds} s of CPU\n`);
      }
    },
  };
}
