// The programs of the last release, while and after its nodes are upgraded.
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'vitest';
import type * as sdk from '../../../../src/client/sdk.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { gapMs, WorkLog } from '../../../support/work-log.ts';
import { type Build, startCluster, switchNode, until, untilNewestLevel } from './roll.ts';

async function electionOn(cluster: ProcessCluster) {
  const { clientAddress } = await cluster.waitForLeader();
  const log = new WorkLog(join(cluster.directory, 'work'));
  const env = { ROLLCALL_ENDPOINTS: clientAddress };
  const cli = (main: string, args: string, ...more: readonly string[]): SpawnedProgram =>
    new SpawnedProgram([process.execPath, main, ...args.split(' '), ...more], { env });
  const candidate = (main: string, name: string, flags = '--host 127.0.0.1'): SpawnedProgram =>
    cli(main, `run --single --service billing --id ${name} ${flags} --`, ...log.writer(name));
  return { log, cli, candidate };
}

/** No planned handover waits for the lock delay, in either direction. */
export async function handOverAcrossVersions(earlier: string, current: string): Promise<string> {
  await using cluster = await ProcessCluster.start({ nodes: 1, main: current });
  const { log, cli, candidate } = await electionOn(cluster);
  using older = candidate(earlier, 'older');
  let holder = await log.next();
  using newer = candidate(current, 'newer');
  const gaps: number[] = [];
  for (const [successor, times] of [
    [newer, 1],
    [older, 1],
    [newer, 2],
  ] as const) {
    await successor.prints('standby: ', times);
    expect(await cli(current, 'active billing --resign').exited()).toBe(0);
    const next = await log.next(holder);
    gaps.push(gapMs(holder, next));
    holder = next;
  }
  expect(older.output + newer.output).not.toContain('an earlier holder may still be running');
  expect(log.violations()).toEqual([]);
  return `gaps: ${gaps.join(', ')} ms`;
}

const SERVER = `require('node:http').createServer((_, response) => response.end(process.argv[2])).listen(process.argv[1], '127.0.0.1')`;

/** An instance is replaced after the upgrade, and the callers of the earlier release follow. */
export async function keepEarlierPrograms(earlier: Build, current: Build): Promise<string> {
  await using cluster = await startCluster(earlier);
  const endpoints = cluster.endpoints.join();
  const [first = 0, second = 0, proxyPort = 0] = await freePorts(3);
  const cli = (args: string, ...more: readonly string[]): SpawnedProgram =>
    new SpawnedProgram([process.execPath, earlier.main, ...args.split(' '), ...more], {
      env: { ROLLCALL_ENDPOINTS: endpoints },
    });
  const serve = (port: number, name: string): SpawnedProgram =>
    cli(
      `run --service pay --host 127.0.0.1 --port ${port} --check / --`,
      process.execPath,
      '-e',
      SERVER,
      String(port),
      name,
    );
  const entry = pathToFileURL(join(dirname(earlier.main), '../client/sdk.js')).href;
  await using client = ((await import(entry)) as typeof sdk).rollcall({ endpoints });
  const untilBothGet = (name: string): Promise<void> =>
    until(cluster, `responses of ${name}`, async () => {
      const response = await client.service('pay').fetch('/');
      return (await response.text()) === name && (await bodyOf(proxyPort, '/')) === name;
    });
  using old = serve(first, 'old');
  using _ = cli(`proxy --http --service pay --listen 127.0.0.1:${proxyPort}`);
  await untilBothGet('old');
  for (const { id } of cluster.nodes) {
    await switchNode(cluster, id, current);
    expect(await bodyOf(proxyPort, '/')).toBe('old');
  }
  await untilNewestLevel(cluster);
  using successor = serve(second, 'new');
  await untilBothGet('new');
  old.kill('SIGTERM');
  await old.exited();
  expect((await client.instances('pay')).map(({ port }) => port)).toEqual([second]);
  successor.killTree();
  return 'its SDK and proxy followed an instance that its run registered after the upgrade';
}
