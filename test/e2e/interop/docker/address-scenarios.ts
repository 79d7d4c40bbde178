// Engine-assigned addresses through freezes, network changes and restarts of the engine.
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { expect } from 'vitest';
import { splitAddress } from '../../../../src/shared/net/address/address.ts';
import type { Catalogue } from '../../../support/docker/catalogue.ts';
import { IMAGE } from '../../../support/docker/image.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { until } from '../../../support/poll.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import { CHECKED, HOST, type PrivateEngine } from './private-engine.ts';

const NETWORK = '--network=back';
const AGENT = ['agent', '--docker-network=back'];
const REGISTRY_PORT = 17_400;

export function addressScenarios(docker: PrivateEngine, catalogue: () => Catalogue): void {
  scenario('a thawed agent renews no reused address', () => thaw(docker, catalogue()), FULL);
  scenario(
    'a passing HEALTHCHECK needs an address that works',
    () => deadAddresses(docker, catalogue()),
    FULL,
  );
  scenario(
    'an agent in a container survives live restore',
    () => liveRestore(docker, catalogue()),
    FULL,
  );
}

const startAgent = (docker: PrivateEngine, catalogue: Catalogue, ttlMs: number): SpawnedProgram =>
  catalogue.rollcall([...AGENT, `--docker=${docker.socket}`, `--ttl-ms=${ttlMs}`]);

async function thaw(docker: PrivateEngine, catalogue: Catalogue): Promise<string> {
  const agent = startAgent(docker, catalogue, 3000);
  let id = await docker.run('web0', NETWORK);
  await catalogue.becomes('web0', 'HEALTHY');
  for (let at = 0; at < 5; at++) {
    const [old, next] = [`web${at}`, `web${at + 1}`];
    const passes = async (): Promise<number> =>
      (await catalogue.journal(old)).split('"HEALTHY"').length;
    const addresses = await catalogue.addresses(old);
    agent.kill('SIGSTOP');
    await docker.cli('rm', '-f', id);
    id = await docker.run(next, NETWORK);
    await catalogue.becomes(old, 'UNHEALTHY');
    const before = await passes();
    agent.kill('SIGCONT');
    await catalogue.becomes(next, 'HEALTHY');
    expect(await catalogue.addresses(next)).toEqual(addresses);
    expect(await catalogue.instances(old)).toEqual([]);
    expect(await passes()).toBe(before);
  }
  return 'no record returned in 5 freezes';
}

async function deadAddresses(docker: PrivateEngine, catalogue: Catalogue): Promise<string> {
  const agent = startAgent(docker, catalogue, 600_000);
  const idle = await docker.run('idle', NETWORK, ...CHECKED, '-e', 'IDLE=1');
  await catalogue.becomes('idle', 'UNHEALTHY');
  await docker.cli('exec', idle, 'listen');
  await catalogue.becomes('idle', 'HEALTHY');
  await docker.cli('network', 'disconnect', 'back', idle);
  await catalogue.becomes('idle');
  const vpn = await docker.cli('run', '-d', NETWORK, '-e', 'IDLE=1', IMAGE);
  const sidecar = await docker.run('sidecar', `--network=container:${vpn}`, ...CHECKED);
  await catalogue.becomes('sidecar', 'HEALTHY');
  await docker.cli('restart', vpn);
  await agent.prints('restart this one too');
  await catalogue.becomes('sidecar', 'UNHEALTHY');
  await docker.cli('restart', sidecar);
  await catalogue.becomes('sidecar', 'HEALTHY');
  return 'a closed port, a disconnect and a restarted network owner left rotation';
}

/** The container runs the host's Node, and mounts the engine's socket as a file. */
function runAgentContainer(
  docker: PrivateEngine,
  namespace: string,
  restart: string,
): Promise<string> {
  const root = repositoryRoot();
  const shared = ['/usr', '/lib', '/lib64', process.execPath, root].filter(existsSync);
  const mounts = [...shared.map((path) => `${path}:${path}:ro`), `${docker.socket}:/engine.sock`];
  const options = [
    NETWORK,
    `--restart=${restart}`,
    '--read-only',
    '--cap-drop=ALL',
    ...mounts.map((one) => `--volume=${one}`),
  ];
  const flags = [
    '--docker=/engine.sock',
    `--namespace=${namespace}`,
    `--endpoints=${HOST}:${REGISTRY_PORT}`,
  ];
  const command = [process.execPath, `${root}/dist/cli/rollcall.cjs`, ...AGENT, ...flags];
  return docker.cli('run', '-d', ...options, IMAGE, ...command);
}

async function liveRestore(docker: PrivateEngine, catalogue: Catalogue): Promise<string> {
  const { host, port } = splitAddress(catalogue.client.endpoints[0] ?? '');
  const forwarder = createServer((socket) =>
    pipeline(socket, connect(port, host), socket, () => undefined),
  );
  await once(forwarder.listen(REGISTRY_PORT, HOST).unref(), 'listening');
  const restarted = await runAgentContainer(docker, catalogue.namespace, 'unless-stopped');
  const kept = await runAgentContainer(docker, 'unused', 'no');
  const web = await docker.run('web', NETWORK, ...CHECKED, '--health-interval=20s');
  await catalogue.becomes('web', 'HEALTHY');
  await docker.stop();
  await docker.start();
  const startMs = performance.now();
  await docker.run('later', NETWORK);
  await catalogue.becomes('later', 'HEALTHY');
  const elapsedMs = Math.round(performance.now() - startMs);
  const health = await docker.inspect(web, '.State.Health.Status');
  const logs = ['-c', 'docker -H "unix://$0" logs "$1" 2>&1', docker.socket, kept];
  await until('the advice', async () => (await run('sh', logs)).includes("restart the agent's"));
  await catalogue.becomes('web', 'HEALTHY');
  expect(await catalogue.journal('web')).not.toMatch(/UNHEALTHY|container (?:exited|lost|is gone)/);
  expect(await docker.inspect(restarted, '.RestartCount')).toBe('1');
  expect(await docker.inspect(kept, '.State.Status')).toBe('running');
  forwarder.close();
  return `a new container after ${elapsedMs} ms; the old one stayed in rotation while ${health}`;
}
