// npm run suite -- consul-differential: the same seeded requests to Consul and to Rollcall. Every
// difference fails the suite, unless differential-known.ts lists it.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, aroundAll } from 'vitest';
import { nodeUuid } from '../../../../src/shared/model/consul/names.ts';
import { clientFor } from '../../../support/client-for.ts';
import { installConsul, startConsul } from '../../../support/consul-agent.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { integerVariable, TEST_SEED } from '../../../support/test-variables.ts';
import { unprotect } from '../../../support/unprotect.ts';
import { compareAgentFiles } from './agent-files.ts';
import { CLEANUP, EXPIRING, fixedCases, setup } from './differential-cases.ts';
import { Comparison } from './differential-comparison.ts';
import { Generator } from './differential-generator.ts';
import { AGENT, get, put, textOf } from './differential-http.ts';

const MAX_REPORTED = 10;

let comparison: Comparison;
/** The address of the server that the health checks probe. */
let target: string;
let hasFailed = false;

async function runFixedCases(): Promise<string> {
  await comparison.reset();
  const problems: string[] = [];
  for (const request of setup(target)) problems.push(...(await comparison.compare(request)));
  problems.push(...(await comparison.converge()));
  const cases = fixedCases(target);
  for (const request of cases) {
    problems.push(...(await comparison.compare(request)));
    if (request.body !== undefined) for (const cleanup of CLEANUP) await comparison.send(cleanup);
  }
  problems.push(...(await comparison.compare(EXPIRING)));
  await until('the TTL to expire', async () =>
    (await comparison.send(get('agent/health/service/id/web-2'))).every(
      ({ status }) => status === 503,
    ),
  );
  // This also shows that no rejected request has changed anything.
  problems.push(...(await comparison.converge()));
  if (problems.length > 0) throw new Error(`\n${problems.join('\n')}`);
  return `${cases.length} requests`;
}

/** Stops at the first step with a difference, and reports the writes that led to it. */
async function runSequence(seed: number, steps: number): Promise<string> {
  await comparison.reset();
  const generator = new Generator(seed, target);
  const writes: string[] = [];
  for (let number = 1; number <= steps; number++) {
    const step = generator.next();
    if (step.kind === 'write') writes.push(`  ${number}. ${textOf(step.request)}`);
    if (step.kind === 'target')
      writes.push(`  ${number}. the checks' target returns ${step.status}`);
    const problems = await comparison.apply(step);
    if (problems.length === 0) continue;
    const reported = problems.slice(0, MAX_REPORTED);
    throw new Error(
      [`step ${number} differs`, ...reported, 'after these writes:', ...writes].join('\n'),
    );
  }
  return `${steps} steps, ${writes.length} of them writes`;
}

aroundAll(async (runScenarios) => {
  const [port = 0] = await freePorts(1);
  // By default, Consul delays a change of a check's output by minutes.
  const config = { node_id: nodeUuid(AGENT), check_update_interval: '0s' };
  await using consul = await startConsul({ binary: installConsul(), config });
  await using cluster = await ProcessCluster.start({
    nodes: 1,
    flags: ['--listen-consul', `127.0.0.1:${port}`, '--consul-kv-reads', 'empty'],
  });
  // Consul has neither a last resort nor a guard.
  await unprotect(cluster.endpoints);
  using client = clientFor(cluster.endpoints);
  const consulServer = {
    port: Number(new URL(consul.url).port),
    node: consul.agents[0]?.node ?? '',
  };
  comparison = new Comparison([consulServer, { port, node: AGENT }], client);
  await until('both servers to accept writes', async () =>
    (await comparison.send(put('agent/maintenance?enable=false'))).every(
      ({ status }) => status === 200,
    ),
  );
  await using server = createServer(({ url }, response) => {
    const status = url === '/redirect' ? 302 : comparison.targetStatus;
    response.writeHead(status, { location: '/status', connection: 'close' }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  await runScenarios();
  if (hasFailed) print(cluster.logTails());
  print('known differences seen:');
  for (const [name, count] of comparison.counts) print(`${String(count).padStart(9)}  ${name}`);
});
afterEach(({ task }) => {
  hasFailed ||= task.result?.state === 'fail';
});

scenario('fixed cases', runFixedCases);
scenario('agent files', compareAgentFiles);
for (const seed of [TEST_SEED, TEST_SEED + 1]) {
  scenario(`seed ${seed}, 50 steps`, () => runSequence(seed, 50));
}
for (let seed = TEST_SEED; seed < TEST_SEED + integerVariable('SEQUENCES', 30); seed++) {
  scenario(`seed ${seed}, 100 steps`, () => runSequence(seed, 100), FULL);
}
