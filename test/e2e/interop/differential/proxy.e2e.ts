// npm run suite -- differential: the same raw requests directly, through HAProxy and through
// `rollcall proxy --http`, against Node, Python and nginx; then third-party clients.
import { aroundAll, expect } from 'vitest';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { FIXED_CASES } from './cases.ts';
import { curlWithH2c, javaWithH2c, socketIo } from './clients.ts';
import { compare } from './comparison.ts';
import { Environment } from './environment.ts';
import { generatedCases } from './generator.ts';

let environment: Environment;
let backends: Awaited<ReturnType<Environment['startBackends']>>;

aroundAll(async (runScenarios) => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  await using started = new Environment(cluster);
  environment = started;
  backends = await environment.startBackends();
  await runScenarios();
});

/** Compares every back end, also after a difference. */
async function compareAll(count: number): Promise<string> {
  const cases = [...FIXED_CASES, ...(await generatedCases(TEST_SEED, count))];
  const summaries: string[] = [];
  for (const paths of backends) {
    const summary = await compare(paths, cases).catch((error: unknown) => {
      expect.soft(error, paths.backend).toBeUndefined();
      return 'failed';
    });
    summaries.push(`${paths.backend}: ${summary}`);
  }
  return summaries.join('; ');
}

const url = (): string => `http://127.0.0.1:${backends[0]?.rollcall}/`;

scenario(`seed ${TEST_SEED}, 150 cases`, () => compareAll(150));
scenario(`seed ${TEST_SEED}, 3000 cases`, () => compareAll(3000), FULL);
scenario('curl --http2', () => curlWithH2c(url()));
scenario('Socket.IO', () => socketIo(environment));
scenario("Java's HttpClient", () => javaWithH2c(url()));
