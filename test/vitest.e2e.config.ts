// The end-to-end scenarios, test/e2e/**/*.e2e.ts. They run the programs in dist/ and build/, so
// start them with `npm run suite`.
import { defineConfig } from 'vitest/config';
import { skipReporter } from './support/skip-reporter.ts';

/** Only catches hangs: scenarios have their own deadlines, and may have to install a tool first. */
const HANGS_MS = 30 * 60_000;

export default defineConfig({
  test: {
    experimental: { viteModuleRunner: false, nodeLoader: false },
    include: ['test/e2e/**/*.e2e.ts'],
    tags: [{ name: 'full', description: 'left out by --quick' }],
    setupFiles: ['test/e2e/setup.ts'],
    // Scenarios judge latency, and some use fixed ports.
    fileParallelism: false,
    reporters: ['verbose', skipReporter()],
    hideSkippedTests: true,
    testTimeout: HANGS_MS,
    hookTimeout: HANGS_MS,
  },
});
