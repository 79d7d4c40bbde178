// npm run suite -- consul-differential: the same seeded requests to Consul and to Rollcall. Every
// difference fails the suite, unless differential-known.ts lists it.
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Command } from 'commander';
import { integerArg } from '../../../../src/cli/options/client-options.ts';
import { nodeUuid } from '../../../../src/consul/names.ts';
import { installConsul, startConsul } from '../../../support/consul-agent.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { interruption, print, runTrials, summarize, type Trial } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { CLEANUP, EXPIRING, fixedCases, setup } from './differential-cases.ts';
import { Comparison } from './differential-comparison.ts';
import { Generator } from './differential-generator.ts';
import { AGENT, get, put, textOf } from './differential-http.ts';

const MAX_SEED = 2 ** 30;
const MAX_REPORTED = 10;

const command = new Command('consul-differential')
  .option(
    '--seeds <n>',
    'number of sequences (default: 30, or 1 with --seed)',
    integerArg(1, 10_000),
  )
  .option('--seed <n>', 'seed of the first sequence (default: random)', integerArg(0, MAX_SEED))
  .option('--steps <n>', 'steps in each sequence (default: 100)', integerArg(1, 10_000));
const options = usageOrExit((args) =>
  parseUsage(command, args).opts<{ seeds?: number; seed?: number; steps?: number }>(),
);
const {
  seed: first = randomInt(MAX_SEED),
  seeds = options.seed === undefined ? 30 : 1,
  steps = 100,
} = options;

const replay = (seed: number): string =>
  `npm run suite -- consul-differential --seed ${seed} --steps ${steps}`;

async function runFixedCases(comparison: Comparison, target: string): Promise<string> {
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
async function runSequence(comparison: Comparison, target: string, seed: number): Promise<string> {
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

async function run(binary: string): Promise<number> {
  const [port = 0] = await freePorts(1);
  // By default, Consul delays a change of a check's output by minutes.
  const config = { node_id: nodeUuid(AGENT), check_update_interval: '0s' };
  await using consul = await startConsul({ binary, config });
  await using cluster = await ProcessCluster.start({
    nodes: 1,
    flags: ['--listen-consul', `127.0.0.1:${port}`],
  });
  const comparison = new Comparison([
    { port: Number(new URL(consul.url).port), node: consul.agents[0]?.node ?? '' },
    { port, node: AGENT },
  ]);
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
  const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const trials: Trial[] = [
    { name: 'fixed cases', replay: replay(first), run: () => runFixedCases(comparison, target) },
    ...Array.from({ length: seeds }, (_, offset) => first + offset).map((seed) => ({
      name: `seed ${seed}`,
      replay: replay(seed),
      run: () => runSequence(comparison, target, seed),
    })),
  ];
  const results = await runTrials(trials, print, interruption());
  if (results.failed.length > 0) print(cluster.logTails());
  print('known differences seen:');
  for (const [name, count] of comparison.counts) print(`${String(count).padStart(9)}  ${name}`);
  return summarize(results, 0, print);
}

const installation = installConsul();
if (installation.kind === 'unavailable') throw new Error(installation.reason);
process.exitCode = await run(installation.binary);
