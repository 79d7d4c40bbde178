// npm run release: builds the artifacts of the last commit in build/release. Each is installed
// outside the checkout, where it must register and watch an instance. Nothing is published.
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { aroundAll } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { installKubernetes, runTool } from '../../../support/kubernetes.ts';
import { pollUntil } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { REGISTER_AND_WATCH } from '../../../support/register-and-watch.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario, stopAtFirstFailure } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { shell } from '../../interop/clients/toolchain.ts';
import { build } from '../../interop/install.ts';
import { engineVersion } from '../../operations/compose/engine.ts';
import { makeClient } from '../install/client.ts';
import { REGISTER_HINT, withCluster } from '../install/dev-cluster.ts';
import { checkExports } from '../install/exports.ts';
import { emptyProject, freshClone, pack } from '../install/project.ts';

const OUTPUT = join(repositoryRoot(), 'build/release');
const HELM_SUITE_MS = 15 * 60_000;
const PYTHON_PROGRAM = `
from rollcall_client import Client
with Client() as client, client.register("wheel", 8080), client.watch("wheel").pick() as found:
    assert found.port == 8080
`;

let home: string;
let clone: string;
let version: string;
/** The project in which the server package is installed and running. */
let server: string;
let endpoint: string;

aroundAll(async (runScenarios) => {
  using temp = tempDir('release');
  home = temp.path;
  const changes = await runTool(['git', '-C', repositoryRoot(), 'status', '--porcelain']);
  if (changes !== '') print(`These uncommitted changes are not in the release:\n${changes}`);
  clone = await freshClone(home);
  ({ version } = JSON.parse(readFileSync(join(clone, 'package.json'), 'utf8')));
  rmSync(OUTPUT, { recursive: true, force: true });
  mkdirSync(OUTPUT, { recursive: true });
  server = await emptyProject(home, [await pack(clone, OUTPUT)]);
  await withCluster(server, (address) => {
    endpoint = address;
    return runScenarios();
  });
});

stopAtFirstFailure();

scenario('server package', async () => {
  const programs = join(server, 'node_modules/.bin');
  assert.equal(await runTool([join(programs, 'rollcall'), '--version']), `${version}\n`);
  const PATH = [programs, process.env['PATH']].join(delimiter);
  await build(home, REGISTER_AND_WATCH, { PATH, ROLLCALL_ENDPOINTS: endpoint });
  return `rollcall-${version}.tgz`;
});

scenario('Linux archive', async () => {
  using temp = tempDir('release-archive');
  const name = `rollcall-${version}-linux-${process.arch}.tar.gz`;
  const script = join(repositoryRoot(), 'build/packaging/linux-archive.js');
  await build(OUTPUT, [process.execPath, script, `rollcall-${version}.tgz`]);
  // The system's programs, without Node.
  const unpack = `mkdir bin && ln -s /usr/bin/* bin && rm -f bin/node bin/nodejs && tar -xzf "$0"`;
  await build(temp.path, ['sh', '-c', unpack, join(OUTPUT, name)]);
  const port = await freeBasePort();
  const env = { PATH: join(temp.path, 'bin'), ROLLCALL_ENDPOINTS: `127.0.0.1:${port}` };
  using dev = new SpawnedProgram(['rollcall', 'dev', '--nodes=1', `--base-port=${port}`], {
    env,
    cwd: temp.path,
  });
  await dev.until('the cluster to accept writes', () => REGISTER_HINT.test(dev.output));
  await build(temp.path, REGISTER_AND_WATCH, env);
  return name;
});

scenario('SDK package', async () => {
  using temp = tempDir('release-sdk');
  const name = `rollcall-client-${version}.tgz`;
  await pack(await makeClient(clone), OUTPUT);
  const project = await emptyProject(temp.path, [join(OUTPUT, name), '@grpc/grpc-js']);
  await checkExports(project, 'rollcall-client', endpoint);
  return name;
});

scenario('Python wheel', async () => {
  const name = `rollcall_client-${version.replace('-dev', '.dev0')}-py3-none-any.whl`;
  await shell(
    home,
    `python -m venv venv
    venv/bin/pip wheel --quiet --no-deps --wheel-dir "${OUTPUT}" "${clone}/clients/python"
    venv/bin/pip install --quiet "${OUTPUT}/${name}"`,
  );
  await build(home, ['venv/bin/python', '-c', PYTHON_PROGRAM], { ROLLCALL_ENDPOINTS: endpoint });
  return name;
});

scenario('Helm chart', async () => {
  // Helm's own name for the archive is that of the server package.
  const name = `rollcall-chart-${version}.tgz`;
  await build(home, [installKubernetes().helm, 'package', join(clone, 'cluster/helm/rollcall')]);
  await build(home, ['mv', `rollcall-${version}.tgz`, join(OUTPUT, name)]);
  await build(home, ['tar', '-xzf', join(OUTPUT, name)]);
  // A separate process, because the pods need private namespaces.
  const suites = join(repositoryRoot(), 'build/test/suites.js');
  using suite = new SpawnedProgram(
    [process.execPath, suites, 'helm', '--only', 'default values|smoke test'],
    { env: { HELM_CHART: join(home, 'rollcall') }, onLine: (line) => print(`    ${line}`) },
  );
  assert.equal(await suite.exited(HELM_SUITE_MS), 0, suite.output);
  return name;
});

const docker = (...args: readonly string[]): Promise<void> => build(clone, ['docker', ...args]);

scenario('image', async ({ skip }) => {
  skip(engineVersion() === undefined, 'no image was built, because no Docker engine is running');
  const [name, tag] = [`rollcall-image-${version}.tar`, `rollcall:${version}`];
  const base = process.env['ROLLCALL_BASE_IMAGE'];
  const baseFlags = base === undefined ? [] : ['--build-arg', `BASE=${base}`];
  await docker('build', '--file', 'cluster/Dockerfile', '--tag', tag, ...baseFlags, '.');
  await docker('save', '--output', join(OUTPUT, name), tag);
  await docker('load', '--input', join(OUTPUT, name));
  const run = ['docker', 'run', '--rm', '--network=none'];
  assert.equal(await runTool([...run, tag, '--version']), `${version}\n`);
  const dev = ['dev', '--nodes=1', '--data-dir=/var/lib/rollcall'];
  const container = (await runTool([...run, '--detach', tag, ...dev])).trim();
  try {
    const hasLeader = (): Promise<boolean> =>
      docker('exec', container, 'rollcall', 'services').then(
        () => true,
        () => false,
      );
    await pollUntil(hasLeader, { what: 'the node in the container', timeoutMs: 60_000 });
    await docker('exec', container, ...REGISTER_AND_WATCH);
  } finally {
    await docker('rm', '--force', container);
  }
  return name;
});

scenario('checksums', async () => {
  const { length } = readdirSync(OUTPUT);
  // The wheel and the image are created readable only by their owner.
  await build(OUTPUT, ['sh', '-c', 'chmod a+r rollcall* && sha256sum rollcall* >SHA256SUMS']);
  return `SHA256SUMS of ${length} files in ${OUTPUT}`;
});
