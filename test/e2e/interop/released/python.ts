// Runs the Python programs of a release in an environment that has only what pip installs with the
// client, and what the programs' own instructions name.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Certificates } from '../../../support/certificates.ts';
import { tempDir } from '../../../support/disposable.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Fixture } from '../clients/fixture.ts';
import { eventually } from '../eventually.ts';
import { build, cached, pipInstall } from '../install.ts';
import { outputOf, recordOf } from './observations.ts';
import { snippet } from './releases.ts';

const PINS = 'test/e2e/interop/clients/requirements-newest.txt';

/** `library` is the checkout whose client is installed, and `release` that of the programs. */
export class PythonEnvironment implements Disposable {
  readonly #venv = tempDir('released-python');
  readonly #release: string;
  readonly python = join(this.#venv.path, 'bin/python');

  constructor(release: string) {
    this.#release = release;
  }

  installClient(library: string): Promise<void> {
    return pipInstall(this.#venv.path, '--no-compile', join(library, 'clients/python'));
  }

  /** In the versions that the release was tested with. */
  install(...packages: readonly string[]): Promise<void> {
    const pins = ['-c', join(this.#release, PINS)];
    return build(this.#venv.path, ['bin/pip', 'install', '-q', ...pins, ...packages]);
  }

  [Symbol.dispose](): void {
    this.#venv[Symbol.dispose]();
  }
}

/** The stubs are generated elsewhere, because their generator depends on grpcio. */
export async function stubs(fixture: Fixture, release: string, python: string): Promise<unknown> {
  const [pin = ''] = /^grpcio-tools==.*/m.exec(readFileSync(join(release, PINS), 'utf8')) ?? [];
  const tools = await cached(pin.replace('==', '-'), (cwd) => pipInstall(cwd, pin));
  using generated = tempDir('stubs');
  const code = (text: string): string => snippet(release, 'reference/grpc.md', text);
  const PATH = `${tools}/bin:${process.env['PATH']}`;
  await build(generated.path, ['sh', '-ec', code('grpc_tools')], { PATH });
  const program = code('import grpc').replace('127.0.0.1:7400', fixture.first.clientAddress);
  await outputOf([python, '-c', `import rollcall_client\n${program}`], {
    PYTHONPATH: generated.path,
  });
  const record = await recordOf(fixture, 'payment');
  await fixture.remove('payment-9');
  return record;
}

/** Each caller of the guide calls each server, which then gets SIGTERM. */
export async function guide(
  fixture: Fixture,
  release: string,
  python: string,
  uses: 'no other package' | 'HTTP libraries',
): Promise<unknown> {
  const [port = 0] = await freePorts(1);
  const env = { ...fixture.env, PORT: String(port) };
  const code = (text: string): string[] => {
    const program = snippet(release, 'guides/python.md', text);
    return [python, '-c', program.replaceAll('8080', env.PORT).replace('"shop"', '"payment"')];
  };
  const fastapi = [python, join(release, 'examples/fastapi/main.py')];
  const [servers, callers] =
    uses === 'no other package'
      ? [[code('make_server')], [code('urlopen'), code('import FakeClient')]]
      : [
          [code('import Flask'), fastapi],
          [code('import Session'), code('import Transport')],
        ];
  const observed: unknown[] = [];
  for (const command of servers) {
    using server = new SpawnedProgram(command, { env });
    const read = async (): Promise<unknown> => (await fixture.instances('payment'))[0]?.status;
    await eventually('the status of payment', read, 'HEALTHY', server);
    observed.push(await recordOf(fixture, 'payment'));
    for (const caller of callers) observed.push(await outputOf(caller, env));
    server.kill('SIGTERM');
    observed.push(await server.exited());
    assert.deepEqual(await fixture.instances('payment'), [], server.output);
  }
  return observed;
}

export const forks = (fixture: Fixture, release: string, python: string): Promise<unknown> =>
  outputOf([python, join(release, 'test/e2e/interop/clients/programs/forking.py')], fixture.env);

/** The release's tests of its adapters for requests and httpx. Its other tests use private names. */
export async function adapterTests(release: string, python: string): Promise<void> {
  using certificates = new Certificates();
  certificates.issue('payment', { hosts: ['payment', 'localhost'] });
  const tests = ['-s', join(release, 'clients/python/tests'), '-p', 'test_adapters.py'];
  await build(certificates.directory, [python, '-B', '-m', 'unittest', 'discover', ...tests]);
}
