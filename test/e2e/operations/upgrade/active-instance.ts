// `run --single` beside candidates, and on nodes, of earlier releases.
import { join } from 'node:path';
import { expect } from 'vitest';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { gapMs, WorkLog } from '../../../support/work-log.ts';

async function electionOn(cluster: ProcessCluster) {
  const { clientAddress } = await cluster.waitForLeader();
  const log = new WorkLog(join(cluster.directory, 'work'));
  const env = { ROLLCALL_ENDPOINTS: clientAddress };
  const cli = (main: string, args: string, ...more: readonly string[]): SpawnedProgram =>
    new SpawnedProgram([process.execPath, main, ...args.split(' '), ...more], { env });
  const candidate = (main: string, name: string, flags = '--host 127.0.0.1'): SpawnedProgram =>
    cli(main, `run --single --service billing --id ${name} ${flags} --`, ...log.writer(name));
  return { clientAddress, log, cli, candidate };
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

/** These nodes keep the lease of a dead holder as a last resort. */
export async function takeOverOnEarlierNodes(earlier: string, current: string): Promise<string> {
  await using cluster = await ProcessCluster.start({ nodes: 1, main: earlier });
  const { log, cli, candidate, clientAddress } = await electionOn(cluster);
  expect(await cli(earlier, 'protect --all').exited()).toBe(0);
  // The node's own port passes the check, also after the holder's death.
  const flags = `--host 127.0.0.1 --port ${clientAddress.split(':')[1]} --check tcp`;
  using first = candidate(current, 'first', flags);
  const holder = await log.next();
  using second = candidate(current, 'second', flags);
  await second.prints('older than 0.6.0');
  first.killTree();
  const next = await log.next(holder);
  expect(log.violations()).toEqual([]);
  return `the takeover took ${gapMs(holder, next)} ms`;
}
