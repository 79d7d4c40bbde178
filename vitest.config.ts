// Defines the quick tests, which `npm test` runs, and the other projects, which `npm run check` adds.
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { requirePosix } from './test/support/require-posix.ts';
import { skipReporter } from './test/support/skip-reporter.ts';
import { slowFileReporter } from './test/support/slow-file-reporter.ts';

requirePosix();

/** Files that take more than 1 s of CPU, or that need a program other than Node. */
const thorough = ['test/sim/**/*.test.ts', 'test/**/*.thorough.test.ts'];

/** Files that start server processes, or that leave their own process unfit for other files. */
const isolated = ['test/integration/**/*.test.ts', 'test/**/*{-process,.isolated}.test.ts'];

/** Longer forms of other files, with further seeds. Only `.ci/extended` runs them. */
const campaigns = ['test/**/*.campaign.test.ts'];

/** Files that show a bound on memory: their process ends if it needs a larger heap. */
const smallHeap = ['test/**/*.small-heap.test.ts'];

/** The tests of the gRPC transport run a second time, with `--grpc-server grpc-js`. */
const grpcTransport = [
  'grpc/backpressure',
  'grpc/guards',
  'grpc/idle-connections',
  'grpc/large-messages',
  'grpc/slow-readers',
  'grpc/stopping',
  'grpc/watches',
  'tls-listeners',
].map((name) => `test/unit/api/${name}{,.thorough}.test.ts`);

/** Only catches hangs. Tests have their own deadlines, and simulations slow down on a busy host. */
const HANGS_MS = 300_000;

const EXPECTED_WARNINGS = [
  'OUTAGE',
  'REFUSED',
  'HEARTBEATS_REFUSED',
  'ABORTED',
  'DRAIN_TIMEOUT',
  'SHUTDOWN_FAILED',
  'IGNORED_OPTION',
  'INVALID_INSTANCE',
];

const shared = {
  testTimeout: HANGS_MS,
  hookTimeout: HANGS_MS,
  expect: { poll: { timeout: 60_000 } },
  setupFiles: ['test/support/setup.ts'],
  // Tests cause these SDK warnings on purpose. Listeners of 'warning' still receive them.
  execArgv: EXPECTED_WARNINGS.map((code) => `--disable-warning=ROLLCALL_${code}`),
};

const onGrpcJs = {
  env: { ROLLCALL_TEST_GRPC_SERVER: 'grpc-js' },
  isolate: false,
  // These tests mostly wait.
  maxWorkers: availableParallelism() + 1,
  sequence: { groupOrder: 2 },
  ...shared,
};

export default defineConfig({
  test: {
    // Node's own loader takes less CPU than Vite's module runner. Its hooks only serve module mocks.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    reporters: ['minimal', skipReporter(), slowFileReporter()],
    coverage: {
      include: ['src/**/*.{ts,tsx}'],
      exclude: ['src/shared/schema/gen/**'],
      reporter: ['text-summary', 'html'],
    },
    projects: [
      {
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [...thorough, ...isolated, ...campaigns, ...smallHeap],
          // A worker's files share one process, because startup takes longer than most test files.
          isolate: false,
          // One more than the CPU count, because most tests sometimes wait for I/O.
          maxWorkers: availableParallelism() + 1,
          ...shared,
        },
      },
      {
        test: {
          name: 'thorough',
          include: thorough,
          exclude: [...isolated, ...campaigns],
          isolate: false,
          maxWorkers: availableParallelism(),
          // Run after the quick tests.
          sequence: { groupOrder: 1 },
          ...shared,
        },
      },
      { test: { name: 'grpc-js', include: grpcTransport, ...onGrpcJs } },
      {
        test: {
          // The other gRPC tests. Only `.ci/extended` runs them on grpc-js.
          name: 'grpc-js-campaign',
          include: ['test/unit/api/grpc/*.test.ts'],
          exclude: grpcTransport,
          ...onGrpcJs,
        },
      },
      {
        test: {
          name: 'isolated',
          include: isolated,
          exclude: campaigns,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 3 },
          ...shared,
        },
      },
      {
        test: {
          name: 'small-heap',
          include: smallHeap,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 3 },
          ...shared,
          execArgv: [...shared.execArgv, '--max-old-space-size=256'],
        },
      },
      {
        test: {
          name: 'campaign',
          include: campaigns,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 4 },
          ...shared,
        },
      },
    ],
  },
});
