// The end-to-end scenarios, test/e2e/**/*.e2e.ts. They run the programs in dist/ and build/.
import { defineConfig } from 'vitest/config';

/** Only catches hangs: scenarios have their own deadlines, and may have to install a tool first. */
const HANGS_MS = 30 * 60_000;

export default defineConfig({
  test: {
    include: ['test/e2e/**/*.e2e.ts'],
    tags: [{ name: 'extended', description: 'runs in .ci/extended, but not in .ci/run' }],
    // Scenarios judge latency, and some use fixed ports.
    fileParallelism: false,
    reporters: ['verbose'],
    testTimeout: HANGS_MS,
    hookTimeout: HANGS_MS,
  },
});
