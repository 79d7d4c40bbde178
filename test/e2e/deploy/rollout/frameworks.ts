// Rolling deployments of Express, Fastify, NestJS and gunicorn services under mixed traffic, while
// the registry's leader is killed.
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { rollcall } from '../../../../src/client/sdk.ts';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { tempDir } from '../../../support/disposable.ts';
import { pythonWith } from '../../interop/python/environment.ts';
import { describeFailure } from '../../../support/deployment/calls.ts';
import { Deployment, type Launch, underRun } from '../../../support/deployment/deployment.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import type { ProcessCluster } from '../../../support/process-cluster.ts';
import { ProxyProcess } from '../../../support/proxy-process.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const run = promisify(execFile);
const NODE_SERVICES = ['express', 'fastify', 'nestjs'];
const REPLACEMENTS = 3;
const DRAIN_MS = 60_000;
/** A drain that is shorter than this has not waited for a 20 s request. */
const LONG_DRAIN_MS = 10_000;
/** NestJS and programs without a handler are terminated by the signal. */
const exitStatuses = [0, 128 + constants.signals.SIGTERM, 'SIGTERM'];
/** Sends all that a program logs to standard output, and its descriptor 3 to standard error. */
const REDIRECTED = ['sh', '-c', 'exec "$@" 3>&2 2>&1', 'sh'];

/** Installs the programs with the SDK and the packages of examples/node. */
async function install(folder: string): Promise<void> {
  const root = repositoryRoot();
  cpSync(join(root, 'test/e2e/deploy/rollout/programs'), folder, { recursive: true });
  cpSync(join(root, 'examples/node/package.json'), join(folder, 'package.json'));
  await run(process.execPath, [join(root, 'build/packaging/client-package.js')]);
  const args = ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--install-links'];
  await run('npm', [...args, join(root, 'build/client-package')], { cwd: folder });
}

const wrapped =
  (program: (port: number) => readonly string[]): Launch =>
  (placement) =>
    underRun(placement, `--drain-ms ${DRAIN_MS} --check http:/healthz`, program(placement.port));

/** By service name. */
function launches(folder: string, withSdk: boolean): Readonly<Record<string, Launch>> {
  const node = (file: string, port: number): string[] => [
    process.execPath,
    join(folder, file),
    String(port),
  ];
  const launchOf = (name: string): Launch =>
    withSdk
      ? ({ id, port }) => [...REDIRECTED, ...node('with-sdk.mjs', port), name, id, String(DRAIN_MS)]
      : wrapped((port) => node(`${name}.mjs`, port));
  const all = Object.fromEntries(NODE_SERVICES.map((name) => [name, launchOf(name)]));
  if (withSdk) return all;
  const gunicorn = [pythonWith(['gunicorn==23.0.0']), '-m', 'gunicorn', '--chdir', folder];
  const options = '--workers 2 --threads 64 --log-level warning shop:app'.split(' ');
  return {
    ...all,
    gunicorn: wrapped((port) => [...gunicorn, '--bind', `127.0.0.1:${port}`, ...options]),
  };
}

/** `duringDrain` runs once the instance of the second replacement has been signalled. */
async function roll(
  { endpoints }: ProcessCluster,
  service: string,
  launch: Launch,
  duringDrain: () => Promise<void>,
): Promise<string> {
  const flags = ['--http', '--service', service, '--listen', '127.0.0.1:0'];
  await using proxy = await ProxyProcess.start(endpoints, flags);
  await using deployment = new Deployment({ endpoints, service, exitStatuses });
  deployment.addCaller({ route: 'mixed', endpoints, service, proxy: proxy.addresses[0] ?? '' });
  await deployment.add(launch);
  await deployment.add(launch);
  await using observer = rollcall({ endpoints });
  let longestMs = 0;
  const stops: string[] = [];
  for (let replacement = 1; replacement <= REPLACEMENTS; replacement++) {
    await deployment.add(launch);
    // As a supervisor does, wait until the new instance is healthy.
    await observer.service(service).ready({ min: 3, signal: AbortSignal.timeout(DRAIN_MS) });
    const startMs = monotonicMs();
    const stopping = `${monotonicMs().toFixed(0)} ms: stopping port ${deployment.oldest.port}`;
    const last = await deployment.removeOldest(replacement === 2 ? duringDrain : undefined);
    stops.push(stopping, `${monotonicMs().toFixed(0)} ms: ${last}`);
    longestMs = Math.max(longestMs, monotonicMs() - startMs);
  }
  const calls = await deployment.finish();
  const { failures, logged } = deployment;
  assert(
    failures.length === 0,
    `${service}: ${calls}:\n${[...failures.slice(0, 10).map(describeFailure), ...stops].join('\n')}`,
  );
  assert(logged.length === 0, `${service} logged:\n${logged.slice(0, 20).join('\n')}`);
  assert(longestMs > LONG_DRAIN_MS, `inconclusive: no drain of ${service} met a long request`);
  return `${service}: ${calls}, longest drain ${Math.round(longestMs / 1000)} s`;
}

/** `withSdk`: the Node services register themselves, instead of running under `rollcall run`. */
export async function rollFrameworks(cluster: ProcessCluster, withSdk: boolean): Promise<string> {
  using temp = tempDir('rollout');
  // Serialize the kills, one per service, so that a quorum remains.
  let kills = Promise.resolve();
  const killLeader = (): Promise<void> =>
    (kills = kills.then(async () => {
      const leader = await cluster.waitForLeader(DRAIN_MS);
      await leader.kill('SIGKILL');
      await cluster.waitForLeader(DRAIN_MS);
      leader.start();
      await cluster.waitForEqualHashes(cluster.nodes, DRAIN_MS);
    }));
  await install(temp.path);
  const rolls = Object.entries(launches(temp.path, withSdk)).map(([service, launch]) =>
    roll(cluster, service, launch, killLeader),
  );
  const errors = (await Promise.allSettled(rolls)).flatMap((result) =>
    result.status === 'rejected' ? [String(result.reason)] : [],
  );
  if (errors.length > 0) throw new Error(errors.join('\n'));
  return (await Promise.all(rolls)).join('; ');
}
