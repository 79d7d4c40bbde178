// One active instance (docs/guides/one-active-instance.md) on a cluster from `rollcall init`. Every
// scenario ends with a check that tokens increased and that no two programs overlapped.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect } from 'vitest';
import { until } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { isGone } from '../../../support/process-state.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { isQuick, scenario } from '../../../support/scenario.ts';
import { gapMs, type Interval } from '../../../support/work-log.ts';
import { isIsolated } from '../../interop/tools/namespaces.ts';
import { createHosts, VOTERS, WEST } from '../chaos/traffic/incidents/hosts.ts';
import { ProductionCluster } from '../chaos/traffic/incidents/production-cluster.ts';
import { Workspace } from '../chaos/traffic/incidents/workspace.ts';
import { campaign, cutOff, killLeader } from './campaign.ts';
import { Election, TTL_MS } from './election.ts';
import { lateWrite, nodeExample } from './guide.ts';
import { launcherScenarios } from './launchers.ts';

const LOCK_DELAY = 'an earlier holder may still be running';
const directory = mkdtempSync(join(tmpdir(), 'rollcall-election-'));
const workspace = new Workspace(join(repositoryRoot(), 'dist/cli/main.js'), directory);
const cluster = new ProductionCluster(workspace, { isProtected: true, settings: {} });
const site = { workspace, cluster };
let hasFailed = false;

beforeAll(async () => {
  if (isIsolated) await createHosts().then(() => cluster.create());
});
beforeEach(({ skip }) => skip(!isIsolated, 'network namespaces are unavailable'));
afterEach(({ task }) => {
  hasFailed ||= task.result?.state === 'fail';
});
afterAll(async () => {
  if (isIsolated) await cluster.stop(VOTERS, 'SIGKILL');
  workspace.saveOutputs();
  if (hasFailed) print(`the timeline and the logs are in ${directory}`);
  else rmSync(directory, { recursive: true });
});

const untilStopped = ({ pid }: Interval): Promise<void> =>
  until('the program to stop', () => isGone(pid));

const isBraking = async (): Promise<boolean> =>
  (await cluster.attempt('status')).output.includes('the expiry brake keeps');

/** Declares a scenario that begins with a holder and standbys, and reports the gaps. */
function event(
  name: string,
  service: string,
  act: (election: Election, first: Interval) => Promise<unknown>,
  candidates = 2,
): void {
  scenario(name, async () => {
    await using election = new Election(site, service);
    await act(election, await election.start(candidates));
    const all = election.log.read();
    const gaps = all.slice(1).map((one, at) => `${gapMs(all[at] ?? one, one)} ms`);
    return `gaps: ${gaps.join(', ') || 'none'}`;
  });
}

event(
  '--resign and SIGTERM hand over to the oldest standby',
  'planned',
  async (election, first) => {
    let holder = first;
    for (const host of [WEST[1], WEST[2], WEST[0]]) {
      print(await election.command('active planned --resign'));
      holder = await election.next(holder);
      expect(holder.name).toBe(host);
    }
    election.candidateOf(holder).kill('SIGTERM');
    await election.candidateOf(holder).exited();
    await election.next(holder);
    for (const one of election.log.read())
      expect(election.candidateOf(one).output).not.toContain(LOCK_DELAY);
  },
  3,
);

event(
  'the host crashes, also during a registry election',
  'crash',
  async (election, first) => {
    election.candidateOf(first).killTree();
    const second = await election.next(first);
    expect(election.candidateOf(second).output).not.toContain(LOCK_DELAY);
    election.candidateOf(second).killTree();
    await killLeader(site);
    await election.next(second);
  },
  3,
);

describe.concurrent('independent services', () => {
  scenario('the check fails', async () => {
    await using election = new Election(site, 'checked');
    // The program starts so slowly that its check fails first.
    election.args = [
      '--check',
      `http:${election.port + 1}/`,
      '--',
      'sh',
      '-c',
      'sleep 4; exec "$0" "$@"',
    ];
    const first = await election.start();
    process.kill(first.pid, 'SIGUSR2');
    const second = await election.next(first);
    expect(second.name).not.toBe(first.name);
    expect(election.candidateOf(first).output).toContain('a health check fails');
    return `the successor was healthy ${Date.now() - second.firstMs} ms after it opened its port`;
  });

  scenario('PostgreSQL rejects a late write', () => lateWrite(site));

  event('the program exits', 'exits', async (election, first) => {
    process.kill(first.pid, 'SIGKILL');
    const second = await election.next(first);
    process.kill(second.pid, 'SIGKILL');
    expect([second.name, (await election.next(second)).name]).toEqual([WEST[1], WEST[0]]);
  });

  event('the program hangs after SIGTERM', 'hangs', async (election, first) => {
    process.kill(first.pid, 'SIGSTOP');
    election.candidateOf(first).kill('SIGTERM');
    expect(await election.candidateOf(first).exited()).toBe(137);
    await election.next(first);
  });

  for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
    event(`run gets ${signal}`, signal.toLowerCase(), async (election, first) => {
      election.candidateOf(first).kill(signal);
      await election.next(first);
      expect(isGone(first.pid)).toBe(true);
      election.candidateOf(first).kill('SIGCONT');
    });

  for (const [service, command] of Object.entries({
    removed: 'deregister removed:active --force --drain-ms 0',
    replaced:
      'register --id replaced:active --service replaced --host 127.0.0.1 --port 1 --ttl-ms 2000',
  }))
    event(
      `the lease is ${service} without the holder's knowledge`,
      service,
      async (election, first) => {
        election.candidateOf(first).kill('SIGSTOP');
        await cluster.command(command);
        expect(election.candidateOf(await election.next(first)).output).toContain(LOCK_DELAY);
        election.candidateOf(first).kill('SIGCONT');
      },
    );

  event(
    'a former holder with an open port is no last resort',
    'alone',
    async (election, first) => {
      await election.resolvesTo().finally(election.freezeHost(first));
      await election.next(first);
    },
    1,
  );

  event(
    'maintenance of the lease does not pass to the successor',
    'by-id',
    async (election, first) => {
      await election.command('maintenance on by-id:active');
      expect((await election.next(first)).name).not.toBe(first.name);
    },
  );
});

event(
  'maintenance of a host moves the role and keeps it away',
  'by-host',
  async (election, first) => {
    await cluster.command(`maintenance on --host ${first.name}`);
    const second = await election.next(first);
    await election.candidateOf(first).prints('standby: in maintenance mode');
    process.kill(second.pid, 'SIGKILL');
    const third = await election.next(second);
    await cluster.command(`maintenance off --host ${first.name}`);
    await election.command('active by-host --resign');
    expect([third.name, (await election.next(third)).name]).toEqual([second.name, first.name]);
  },
);

describe.concurrent('launchers', () => launcherScenarios(site));

scenario("the guide's Node example", () => nodeExample(site));

event('leader kills cause no handover', 'steady', async (election, first) => {
  for (let kills = isQuick() ? 2 : 20; kills > 0; kills--) await killLeader(site);
  expect(election.log.read()).toEqual([first]);
  expect(election.candidateOf(first).output).not.toMatch(/stopping|resigning/);
});

event('no instance is active without a quorum', 'quorum', async (election, first) => {
  await cluster.stop(VOTERS.slice(1), 'SIGKILL');
  await untilStopped(first);
  await until('the end of the lease', () => Date.now() > first.lastMs + 2 * TTL_MS);
  expect(election.log.read()).toEqual([first]);
  await cluster.start(VOTERS.slice(1));
  await election.next(first);
});

scenario('a campaign of faults', () => campaign(site, isQuick() ? 40_000 : 300_000));

event('the expiry brake does not keep the lease', 'braked', async (election, first) => {
  const instances = Array.from({ length: 60 }, (_, at) => ({
    service_name: 'crowd',
    instance_id: `crowd-${at}`,
    host: '127.0.0.1',
    port: 100 + at,
    // With a healthy instance, protection leaves the others to the brake.
    ttl_ms: at === 0 ? 600_000 : 2000,
  }));
  await cluster.command(
    `register --file ${workspace.write('crowd.json', JSON.stringify(instances))}`,
  );
  await until('the brake to engage', isBraking);
  await cutOff(first.name, () => election.next(first));
  expect(election.candidateOf(await election.next(first)).output).not.toContain(LOCK_DELAY);
  expect(await isBraking()).toBe(true);
});

event('a restore forgets the latest holder', 'restored', async (election, first) => {
  await cluster.command('snapshot save registry.backup');
  await election.command('active restored --resign');
  const second = await election.next(first);
  await cluster.lose();
  await cluster.restore('registry.backup');
  expect(election.candidateOf(await election.next(second)).output).toContain(LOCK_DELAY);
});
