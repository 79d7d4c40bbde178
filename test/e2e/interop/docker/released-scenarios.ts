// The agent of each release and the current one follow the same containers, and must agree.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'vitest';
import { ADDRESS_OWNER_KEY } from '../../../../src/shared/model/address-owner.ts';
import { Catalogue } from '../../../support/docker/catalogue.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Builds } from '../../operations/upgrade/builds.ts';
import { eventually } from '../eventually.ts';
import { fieldsOf } from '../released/observations.ts';
import { checkoutOf, RELEASES, snippet } from '../released/releases.ts';
import { HOST, type PrivateEngine } from './private-engine.ts';

const labels = (...pairs: readonly string[]): string[] =>
  pairs.flatMap((pair) => ['-l', `rollcall.${pair}`]);

/** The options of `docker run` for each service. */
async function containersOf(commit: string): Promise<Record<string, readonly string[]>> {
  const release = await checkoutOf(commit);
  const fixtures = join(release, 'test/e2e/interop/docker/private-engine.ts');
  const { CHECKED, DRAINED }: Record<'CHECKED' | 'DRAINED', readonly string[]> = await import(
    pathToFileURL(fixtures).href
  );
  const [, guide = ''] =
    /docker run -d (.*) \S+\n/.exec(snippet(release, 'guides/docker.md', 'docker run')) ?? [];
  const inside = ['--network=front', ...labels('network=front')];
  const fields = ['tags=a,b', 'version=v2', 'zone=a', 'weight=7', 'meta.team=pay'];
  return {
    payment: guide.split(' '),
    fields: [...inside, ...labels(...fields, 'port.admin=9000')],
    bound: ['-p', '127.0.0.2:18080:8080', ...labels('check=http:/')],
    hosted: ['--network=host', '-e', 'PORT=8081', ...labels('port=8081')],
    checked: [...inside, ...CHECKED],
    published: ['-p', '8080', ...CHECKED],
    drained: ['-p', '8080', ...DRAINED],
    // Nothing listens on this TCP port, which the agent of 0.6.0 took for a failure.
    ...(commit === RELEASES[0].commit && {
      statsd: [...inside, ...CHECKED, '--expose=8125/udp', ...labels('port=8125')],
    }),
  };
}

async function recordsIn(catalogue: Catalogue): Promise<unknown> {
  const records = (await catalogue.instances()).map((instance) => {
    const { [ADDRESS_OWNER_KEY]: _added, ...metadata } = instance.metadata;
    // The initial status depends on whether the first probe has preceded the registration.
    const checks = instance.checks.map(({ initial_status: _initial, ...check }) => check);
    return [instance.instance_id, { ...fieldsOf(instance), port: instance.port, metadata, checks }];
  });
  return Object.fromEntries(records);
}

async function compare(docker: PrivateEngine, current: Catalogue, commit: string, main: string) {
  // The namespace is part of the metadata by which an upgraded agent finds its records.
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  using control = new Catalogue(cluster.endpoints, current.namespace);
  const args = ['agent', `--docker=unix://${docker.socket}`, `--host=${HOST}`];
  const agent = current.rollcall(args);
  const own = [...args, `--namespace=${control.namespace}`];
  using released = new SpawnedProgram([process.execPath, main, ...own], {
    env: { ROLLCALL_ENDPOINTS: control.client.endpoints.join() },
  });
  const agree = async (service: string, ...statuses: readonly string[]): Promise<void> => {
    const read = async () => (await control.instances(service)).map(({ status }) => status);
    await eventually(`${service} under the released agent`, read, statuses, released);
    await current.becomes(service, ...statuses);
  };
  const containers = Object.entries(await containersOf(commit));
  for (const [name, options] of containers) await docker.run(name, `--name=${name}`, ...options);
  for (const [name] of containers) await agree(name, 'HEALTHY');
  for (const [command, name, ...statuses] of [
    ['exec checked touch /down', 'checked', 'UNHEALTHY'],
    ['exec checked rm /down', 'checked', 'HEALTHY'],
    ['pause published', 'published', 'UNHEALTHY'],
    ['unpause published', 'published', 'HEALTHY'],
    ['stop drained', 'drained'],
    ['start drained', 'drained', 'HEALTHY'],
    ['kill -s USR1 hosted', 'hosted'],
  ] as const) {
    await docker.cli(...command.split(' '));
    await agree(name, ...statuses);
  }
  expect(await recordsIn(current), agent.output).toEqual(await recordsIn(control));
  return `${containers.length} containers`;
}

export function releasedScenarios(docker: PrivateEngine, catalogue: () => Catalogue): void {
  for (const { version, commit } of RELEASES)
    scenario(
      `the containers of ${version} have the records and statuses that its agent gave them`,
      ({ onTestFinished }) => {
        const builds = new Builds();
        onTestFinished(() => builds.remove());
        return compare(docker, catalogue(), commit, builds.mainOf(commit));
      },
      FULL,
    );
}
