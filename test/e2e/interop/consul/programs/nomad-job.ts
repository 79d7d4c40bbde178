// Starts a cluster and the Nomad program in the argument, and follows one job. See clients/nomad.ts.
import assert from 'node:assert/strict';
import { chownSync, copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import { eventually } from '../../eventually.ts';
import { isIsolated } from '../../tools/namespaces.ts';
import { Cluster, startBackend } from '../cluster.ts';

const settingsFor = (address: string): string => `
disable_update_check = true
log_level = "info"
consul { address = "${address}" }
client {
  cpu_total_compute = 1000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,vault,bridge"
    "driver.allowlist" = "raw_exec"
  }
}
`;

/** As root, Nomad would create control groups on the host. */
const NOBODY = 65_534;
const UNPRIVILEGED = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'];
const SECOND_NS = 1e9;

function jobFor(port: number): object {
  const check = { Type: 'http', Path: '/health', Interval: SECOND_NS, Timeout: 5 * SECOND_NS };
  const group = {
    Name: 'web',
    Networks: [{ ReservedPorts: [{ Label: 'http', Value: port }] }],
    Services: [{ Name: 'web', PortLabel: 'http', Tags: ['v1'], Checks: [check] }],
    Update: { MinHealthyTime: SECOND_NS },
    Tasks: [{ Name: 'wait', Driver: 'raw_exec', Config: { command: '/bin/sleep', args: ['600'] } }],
  };
  return { Job: { ID: 'web', TaskGroups: [group] } };
}

async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const init = { method, body: JSON.stringify(body) ?? null };
  const response = await fetch(`http://127.0.0.1:4646/v1/${path}`, init);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text) as T;
}

const states = (path: string) => async () =>
  (await call<readonly { Status: string }[]>('GET', path)).map(({ Status }) => Status);

async function run(cluster: Cluster, binary: string): Promise<void> {
  using backend = await startBackend('');
  const { directory } = cluster;
  writeFileSync(join(directory, 'nomad.hcl'), settingsFor(cluster.addresses[1]));
  // That user may be unable to read the checkout.
  copyFileSync(binary, join(directory, 'nomad'));
  chownSync(directory, NOBODY, NOBODY);
  const options = { cwd: directory, env: { HOME: directory, TMPDIR: directory } };
  using agent = new SpawnedProgram(
    [...UNPRIVILEGED, './nomad', 'agent', '-dev', '-config=nomad.hcl'],
    options,
  );
  const shows = (service: string, ...expected: string[]) =>
    eventually(
      service,
      async () => Object.values(await cluster.statuses(service)),
      expected,
      agent,
    );

  await eventually('the node', states('nodes'), ['ready'], agent);
  await call('PUT', 'jobs', jobFor(backend.port));
  await shows('web', 'passing');
  await eventually('the deployment', states('job/web/deployments'), ['successful'], agent);
  await shows('nomad-client', 'passing');
  backend.health = 500;
  await shows('web', 'critical');
  await call('DELETE', 'job/web');
  await shows('web');
  assert.doesNotMatch(agent.output, /\[(?:ERROR|WARN)\] +\S*consul/);
}

assert.ok(isIsolated, 'Nomad must not run in the namespaces of the host');
const nodes = await Cluster.start();
try {
  await run(nodes, process.argv[2] ?? '');
} finally {
  await nodes.stop();
}
