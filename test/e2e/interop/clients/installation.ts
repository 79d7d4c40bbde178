// Installs the clients outside the checkout, with the commands of their guides.
import { copyFileSync, existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { condaInstall } from '../../../support/conda.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { codeBlock } from './code-block.ts';
import { buildJavaDriver } from './java.ts';
import { shell, toolchain } from './toolchain.ts';

const HERE = 'test/e2e/interop/clients';
export const PROGRAMS = join(repositoryRoot(), HERE, 'programs');

export interface Installation {
  /** A Go module that depends on the client. */
  readonly goModule: string;
  /** The programs of two virtual environments, at both ends of the supported versions. */
  readonly python: { readonly oldest: string; readonly newest: string };
  /** The command of each client's driver. */
  readonly drivers: Readonly<Record<string, readonly string[]>>;
}

/** `CLIENTS=go,node` restricts the shared scenarios to those drivers. */
const SELECTED = process.env['CLIENTS']?.split(',');

export const only = (
  drivers: Installation['drivers'],
  names: readonly string[] = Object.keys(drivers),
): Installation['drivers'] =>
  Object.fromEntries(Object.entries(drivers).filter(([name]) => names.includes(name)));

export { codeBlock };

/** Makes `goModule` a module that depends on the client in `checkout`, and builds `driver` there. */
export function buildGoDriver(goModule: string, checkout = repositoryRoot()): Promise<void> {
  mkdirSync(goModule, { recursive: true });
  copyFileSync(join(PROGRAMS, 'driver.go'), join(goModule, 'main.go'));
  if (existsSync(join(checkout, 'clients/go/check.go')))
    copyFileSync(join(PROGRAMS, 'driver_unreleased.go'), join(goModule, 'unreleased.go'));
  const goEdit = codeBlock('guides/go.md', 'go mod edit').replaceAll(repositoryRoot(), checkout);
  return shell(goModule, `go mod init example.com/app\n${goEdit}go build -o driver`);
}

export async function install(directory: string): Promise<Installation> {
  const goModule = join(directory, 'go');
  const [pipInstall] = codeBlock('guides/python.md', 'pip install').split('\n');
  const venv = async (name: string, interpreter: string): Promise<string> => {
    const pins = join(repositoryRoot(), HERE, `requirements-${name}.txt`);
    const script = `python -m venv ${name}; ${name}/bin/${pipInstall} -q --no-compile -r "${pins}"`;
    await shell(directory, script, interpreter);
    return join(directory, name, 'bin');
  };
  const [, oldest, newest] = await Promise.all([
    buildGoDriver(goModule),
    venv('oldest', toolchain()),
    venv('newest', condaInstall('python=3.14.8')),
  ]);
  const needsJava = SELECTED?.includes('java') ?? true;
  const drivers = {
    java: needsJava ? await buildJavaDriver(join(directory, 'java'), PROGRAMS) : [],
    node: [process.execPath, join(repositoryRoot(), 'build', HERE, 'programs/driver.js')],
    go: [join(goModule, 'driver')],
    python: [join(oldest, 'python'), join(PROGRAMS, 'driver.py')],
    asyncio: [join(newest, 'python'), join(PROGRAMS, 'driver.py'), '--asyncio'],
  };
  return { goModule, python: { oldest, newest }, drivers: only(drivers, SELECTED) };
}
