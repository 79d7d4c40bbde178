// Tests cluster/compose/dns.yml from another project, with the files and commands of
// docs/operations/compose.md: `include`, the named network, DNS and TLS.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { sweepProject } from '../../../support/harness/environments/container-sweep.ts';
import { onProcessExit } from '../../../support/harness/environments/process-exit.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { buildImage, containerCommands } from './first-start.ts';
import { runSecured } from './secured.ts';
import type { Shell, Trial } from './trial.ts';

export const POLLING = { timeout: 120_000, interval: 1000 };
const SERVICE_NAME = 'payment.default.svc.cluster.local';

/** Starts a project in a directory next to the checkout, and waits until `shop` reaches `payment`. */
async function startProject(
  { cluster }: Trial,
  name: string,
  files: Readonly<Record<string, string>>,
  host = SERVICE_NAME,
): Promise<Shell> {
  const temp = tempDir('stack');
  onTestFinished(() => temp[Symbol.dispose]());
  symlinkSync(repositoryRoot(), join(temp.path, 'rollcall'));
  const directory = join(temp.path, 'shop');
  mkdirSync(directory);
  for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, file), text);
  const shell: Shell = (commands) =>
    cluster.run(`cd '${directory}'; export COMPOSE_PROJECT_NAME=${name}\n${commands}`);
  await shell('docker compose up -d');
  await expect.poll(() => request(shell, host), POLLING).toContain('nginx');
  return shell;
}

/** Repeats the request, because CoreDNS chooses a random node for each query. */
const request = (shell: Shell, host: string): Promise<string> =>
  shell(
    `docker compose exec -T shop sh -ec 'for _ in $(seq 10); do timeout 10 wget -qO- http://${host}/; done'`,
  );

/** Replaces the host's name servers with one that knows an external name. */
const upstream = {
  Corefile: '. {\n hosts {\n 127.0.0.1 external.test\n }\n}\n',
  'compose.override.yaml': `services:
  rollcall-dns: {dns: 10.74.0.99}
  upstream:
    extends: {file: ../rollcall/cluster/compose/dns.yml, service: rollcall-dns}
    volumes: ["./Corefile:/etc/coredns/Corefile:ro"]
    networks: {default: {ipv4_address: 10.74.0.99}}`,
};

export async function includeStack(trial: Trial): Promise<void> {
  const { cluster, print } = trial;
  const file = commandsOf('stack', 'include');
  const shell = await startProject(trial, cluster.project, { 'compose.yaml': file, ...upstream });
  expect(
    await shell('docker compose exec -T shop wget -qO- http://n1:7403/v1/catalog/services'),
  ).toContain('payment');
  for (const { id } of cluster.nodes) {
    for (const action of ['kill', 'start']) {
      await shell(`docker compose ${action} ${id}`);
      for (const host of [SERVICE_NAME, 'payment.service.consul', 'payment', 'external.test'])
        expect(await request(shell, host)).toContain('nginx');
    }
    await cluster.waitForEqualHashes();
  }
  print('service, Consul, Compose and external names resolve while each node is down or starting');
  await shell(`docker compose rm -sf n2; docker volume rm ${cluster.project}_n2-data`);
  const replace = containerCommands('replace the member').replaceAll(/ -f \S+/g, '');
  expect(await shell(replace)).toContain('n2 is now a voter');
  await cluster.waitForEqualHashes();
  await shell('docker compose kill rollcall-agent');
  const listed = (): Promise<string> =>
    shell('docker compose exec -T shop wget -qO- http://n1:7402/v1/services/payment/instances');
  await expect.poll(listed, { timeout: 120_000, interval: 2000 }).toMatch(/last_resort/i);
  expect(await request(shell, SERVICE_NAME)).toContain('nginx');
}

async function joinNetwork(trial: Trial): Promise<Shell> {
  const { project } = trial.cluster;
  const name = `${project}-shop`;
  onTestFinished(onProcessExit(() => sweepProject(name)));
  const file = commandsOf('stack', 'join').replace('name: rollcall', `name: ${project}`);
  const shell = await startProject(
    trial,
    name,
    { 'compose.yaml': file },
    `payment.${name}.svc.cluster.local`,
  );
  expect(await request(shell, 'payment')).toContain('nginx');
  return shell;
}

/** Switches an existing cluster to the stack, which must keep its data. */
export async function joinStack(trial: Trial): Promise<void> {
  const { cluster } = trial;
  await buildImage(trial);
  await cluster.run(containerCommands('start'));
  await cluster.run('rollcall register --service kept --host 127.0.0.1 --port 1 --permanent');
  await cluster.run(containerCommands('stop'));
  await cluster.run(commandsOf('stack', 'start separately'));
  await joinNetwork(trial);
  expect(await cluster.run('rollcall services')).toContain('kept');
}

export async function joinSecuredStack(trial: Trial): Promise<void> {
  await buildImage(trial);
  await runSecured(trial, async (shell) => {
    await shell(containerCommands('stop'));
    await shell(commandsOf('stack', 'start separately'));
    const shop = await joinNetwork(trial);
    const host = `payment.${trial.cluster.project}-shop.rollcall.internal`;
    await expect.poll(() => request(shop, host), POLLING).toContain('nginx');
    await expect(shell('unset ${!ROLLCALL_TLS_@}; rollcall services')).rejects.toThrow(
      'speaks TLS',
    );
  });
}
