// Interrupts nodes during startup when their logs are compacted, so the state is the only copy.
// `EVERY_STOPPAGE=1 npx vitest run test/integration/interrupted-start.test.ts` runs every
// combination and takes about half an hour.
import { afterEach, describe, expect, test } from 'vitest';
import type { ProcessCluster } from '../support/process-cluster.ts';
import {
  expectNoDataLoss,
  interrupt,
  signals,
  stages,
  type Interruption,
  targets,
  compactedCluster,
} from '../support/interrupted-startup.ts';

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop('SIGKILL'));

const some: readonly Interruption[] = [
  { signal: 'SIGINT', target: 'everything', stage: 'reads 50' },
  { signal: 'SIGTERM', target: 'everything', stage: 'reads 150' },
  { signal: 'SIGKILL', target: 'reader', stage: 'reads 50' },
  { signal: 'SIGINT', target: 'group', stage: 'reads' },
];
const every = signals.flatMap((signal) =>
  targets.flatMap((target) => stages.map((stage) => ({ signal, target, stage }))),
);
const isExhaustive = process.env['EVERY_STOPPAGE'] !== undefined;
const stoppages = isExhaustive ? every : some;

describe('G1: a signal while the state is read', () => {
  test.for([1, 3])(
    'loses no data in a cluster of %i',
    { timeout: isExhaustive ? 3_600_000 : 240_000 },
    async (nodes) => {
      cluster = await compactedCluster(nodes);
      for (const stoppage of stoppages) await interrupt(cluster, stoppage);
      await expect(expectNoDataLoss(cluster)).resolves.toBeUndefined();
    },
  );
});
