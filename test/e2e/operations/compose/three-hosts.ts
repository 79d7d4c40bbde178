// Runs docs/operations/production.md on three hosts, each with its own Docker engine.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { shellWord } from '../../../../src/shared/text/printable.ts';
import { tempDir } from '../../../support/disposable.ts';
import { commandsOf, runCommands } from '../../../support/harness/runbook.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { ISOLATION } from '../../interop/tools/namespaces.ts';
import { buildImage } from './first-start.ts';
import { withTestImages } from './images.ts';
import { POLLING } from './stack.ts';
import type { Shell, Trial } from './trial.ts';

const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const part = (name: string): string => withTestImages(commandsOf('hosts', name));

/** Registers without a pause while `commands` run, and fails if one registration does. */
const underWrites = (commands: string): string => `rm -f done
  (count=0
  until [ -e done ]; do
    rollcall register --service payment --host 10.0.0.9 --port 8080 --id "p$((++count))" --permanent
  done >>acknowledged) &
  ${commands}
  touch done; wait $!`;

/** Returns the operator's shell. The hosts end with the test. */
async function startHosts(): Promise<Shell> {
  const temp = tempDir('hosts');
  const script = join(repositoryRoot(), 'test/e2e/operations/compose/three-hosts.sh');
  const init = new SpawnedProgram([...ISOLATION, 'bash', script, temp.path]);
  onTestFinished(async () => {
    init.stdin.end();
    await init.exited();
    temp[Symbol.dispose]();
  });
  const isUp = (): boolean =>
    init.count('hosts started') > 0 && init.count('API listen on') >= HOSTS.length;
  await init.until('the engines to start', isUp, 180_000);
  writeFileSync(join(temp.path, 'start-node.sh'), part('start-node.sh'));
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const setup = `cd ${temp.path}; PATH=$PWD/bin:$PATH; unset ROLLCALL_ENDPOINTS
    rollcall() { ${process.execPath} ${main} "$@"; }
    [ ! -d rollcall-cluster ] || . rollcall-cluster/operator.env\n`;
  const namespaces = `/proc/${init.pid}/ns`;
  const enter = `nsenter --net=${namespaces}/net --mount=${namespaces}/mnt --pid=${namespaces}/pid_for_children`;
  return (commands) =>
    runCommands(`${enter} bash -euc ${shellWord(setup + commands)}`, [], { timeoutMs: 600_000 });
}

export async function runOnThreeHosts(trial: Trial): Promise<void> {
  await buildImage(trial);
  const shell = await startHosts();
  await shell(part('copy the image'));
  await shell(part('create the cluster'));
  expect(await shell(commandsOf('production', 'connect a service'))).toContain('10.0.0.9:8080');
  await shell(`${commandsOf('production', 'renew the certificates')} --force`);

  const onEach = async (command: string): Promise<readonly string[]> =>
    (await shell(HOSTS.map((host) => `ssh root@${host} ${shellWord(command)}`).join('\n')))
      .trim()
      .split('\n');
  const containers = await onEach('docker ps -q');
  await shell(underWrites(part('replace the nodes')));
  expect(new Set([...containers, ...(await onEach('docker ps -q'))]).size).toBe(2 * HOSTS.length);

  // Each host in turn loses its network, so one of them is the leader's.
  for (const [at, host] of HOSTS.entries()) {
    const write = `rollcall register --service payment --host 10.0.0.9 --port 8080 --id without-${at} --permanent`;
    await shell(`ip link set port${at + 1} down; ${write} >>acknowledged
      ip link set port${at + 1} up; rollcall status --wait 60 --endpoints ${host}:7400`);
  }
  const acknowledged = (await shell('cat acknowledged')).match(/(?<=^registered )[^,]+/gm) ?? [];
  expect(acknowledged.length).toBeGreaterThan(HOSTS.length);
  const listed = (await shell('rollcall instances payment')).split(/\s+/);
  expect(listed).toEqual(expect.arrayContaining([...acknowledged]));

  const health = () => onEach('docker inspect -f {{.State.Health.Status}} rollcall');
  await expect.poll(health, POLLING).toEqual(HOSTS.map(() => 'healthy'));
  expect((await onEach('echo /var/lib/rollcall-backups/*.*')).join()).toMatch(/backups\/[^*]/);
  trial.print(`three hosts: ${acknowledged.length} writes during replacements and partitions`);
}
