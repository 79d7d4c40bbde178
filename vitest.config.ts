// Defines the quick tests, which `npm test` runs, and the thorough and long ones, which
// `npm run check` adds.
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/** Files that take more than 1.5 s on an idle machine, or that start server processes. */
const thorough = [
  'test/**/*-process.test.ts',
  'test/integration/**/*.test.ts',
  'test/sim/**/*.test.ts',
  'test/unit/raft/{slow-disks,upheaval,schedules/*}.test.ts',
  'test/unit/api/{at-revision,definitions,hidden-work,revoked-streams,tenants,tls-listeners}.test.ts',
  'test/unit/api/dns/drains.test.ts',
  'test/unit/api/grpc/{access,availability,drains,expiry-brake,slow-readers,watches,xds}.test.ts',
  'test/support/checkers/model-history.test.ts',
  'test/support/harness/{report/report,verdict/judge}.test.ts',
  'test/unit/client/{discovery/{drains,retention,streams},registration/leaving}.test.ts',
  'test/unit/cli/{definitions,proxy,recovery}.test.ts',
  'test/unit/server/{join-cluster,open-storage,failed-start,young-generation}.test.ts',
  'test/unit/conformance/{log,state}-store.test.ts',
  'test/e2e/faults/damage/respool.test.ts',
  'test/unit/node/{lifecycle,members/readmission,members/membership}.test.ts',
  'test/unit/node/checks/{checks,check-options,removals}.test.ts',
  'test/unit/node/loop/{idle-sleep,quiescence,writes}.test.ts',
  'test/unit/node/leases/{expiry-brake,lease-audit}.test.ts',
  'test/unit/node/snapshots/snapshot-{crash,install}.test.ts',
  'test/unit/node/watches/watch-stream.test.ts',
  'test/unit/ports/lost-log.test.ts',
  'test/unit/registry/{access/grant-changes,definitions/replicas,journal,model,query,retries,state-hash}.test.ts',
  'test/unit/storage/{data-*,disk-mark,flipped-bits,later-versions,lost-data,restore,state-*,survivor}.test.ts',
  'test/unit/storage/wal/{*-model,power-cut,recycling,corruption,torn-tail}.test.ts',
  'test/unit/net/tls/certificate-matrix.test.ts',
  'test/unit/transport/{garbage,link-streams}.test.ts',
];

/** The slowest of those files: runbooks on server processes, and further seeds. */
const long = [
  'test/integration/{access-manual,autopilot,ca-rotation,chaos-clients,damaged-log,history}.test.ts',
  'test/integration/{interrupted-start,operations,traffic-process}.test.ts',
  'test/sim/more-seeds.test.ts',
];

/** The API tests that reach a gRPC listener run a second time, with `--grpc-server grpc-js`. */
const onGrpcJs = {
  include: ['test/unit/api/grpc/*.test.ts', 'test/unit/api/tls-listeners.test.ts'],
  exclude: ['test/unit/api/grpc/{cluster-changes,decode,plain-instance,status}.test.ts'],
};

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
  'ZERO_WEIGHT',
];

const shared = {
  testTimeout: HANGS_MS,
  hookTimeout: HANGS_MS,
  setupFiles: ['test/support/setup.ts'],
  // Tests cause these SDK warnings on purpose. Listeners of 'warning' still receive them.
  execArgv: EXPECTED_WARNINGS.map((code) => `--disable-warning=ROLLCALL_${code}`),
};

export default defineConfig({
  test: {
    // Caches modules by content in node_modules, because most are unchanged between runs.
    experimental: { fsModuleCache: true },
    coverage: {
      include: ['src/**/*.{ts,tsx}'],
      exclude: ['src/schema/gen/**'],
      reporter: ['text-summary', 'html'],
    },
    projects: [
      {
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: thorough,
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
          exclude: long,
          maxWorkers: availableParallelism(),
          // Run after the quick tests.
          sequence: { groupOrder: 1 },
          ...shared,
        },
      },
      {
        test: {
          name: 'grpc-js',
          ...onGrpcJs,
          env: { ROLLCALL_TEST_GRPC_SERVER: 'grpc-js' },
          isolate: false,
          // These tests mostly wait.
          maxWorkers: availableParallelism() + 1,
          sequence: { groupOrder: 2 },
          ...shared,
        },
      },
      {
        test: {
          name: 'long',
          include: long,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 3 },
          ...shared,
        },
      },
    ],
  },
});
