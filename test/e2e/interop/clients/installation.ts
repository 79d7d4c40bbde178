// Installs the clients outside the checkout, with the documented commands.
import { copyFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { cached, digestOf } from '../install.ts';
import { codeBlock } from './code-block.ts';
import { buildJavaDriver, installGson, installJava } from './java.ts';
import { CLIENTS, installProtoc, shell } from './toolchain.ts';

const HERE = 'test/e2e/interop/clients';
export const PROGRAMS = join(repositoryRoot(), HERE, 'programs');

export interface Installation {
  /** A Go module that depends on the client. */
  readonly goModule: string;
  /** The programs of a virtual environment that has the client. */
  readonly python: string;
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
  if (existsSync(join(checkout, 'clients/go/wait.go')))
    copyFileSync(join(PROGRAMS, 'driver_restart.go'), join(goModule, 'restart.go'));
  const goEdit = codeBlock('install.md', 'go mod edit').replaceAll(repositoryRoot(), checkout);
  return shell(goModule, `go mod init example.com/app\n${goEdit}go build -o driver`);
}

/** Resolves with the programs of a virtual environment that has the client's current sources. */
async function installPython(): Promise<string> {
  const [pipInstall] = codeBlock('install.md', 'pip install /path').split('\n');
  const pins = `${HERE}/requirements.txt`;
  const client = readdirSync(join(CLIENTS, 'python/src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(pyi?|typed)$/.test(path))
    .map((path) => `clients/python/src/${path}`);
  const inputs = [pins, 'docs/install.md', 'clients/python/pyproject.toml', ...client.toSorted()];
  const venv = await cached(`python-client-${digestOf(repositoryRoot(), ...inputs)}`, (cwd) => {
    const options = `-q --no-compile -r "${join(repositoryRoot(), pins)}"`;
    return shell(cwd, `python3 -m venv .; bin/${pipInstall} ${options}`);
  });
  return join(venv, 'bin');
}

/** Fills the caches that `clients --quick` reads, so that it can run ahead of the suite. */
export async function installClientTools(): Promise<void> {
  await Promise.all([
    shell(join(CLIENTS, 'go'), 'go build ./...').then(installProtoc),
    installPython(),
    installJava().then(installGson),
  ]);
}

export async function install(directory: string): Promise<Installation> {
  const goModule = join(directory, 'go');
  const needsJava = SELECTED?.includes('java') ?? true;
  const [java, , python] = await Promise.all([
    needsJava ? buildJavaDriver(join(directory, 'java'), PROGRAMS) : [],
    buildGoDriver(goModule),
    installPython(),
  ]);
  const drivers = {
    java,
    node: [process.execPath, join(repositoryRoot(), 'build', HERE, 'programs/driver.js')],
    go: [join(goModule, 'driver')],
    python: [join(python, 'python'), join(PROGRAMS, 'driver.py')],
    asyncio: [join(python, 'python'), join(PROGRAMS, 'driver.py'), '--asyncio'],
  };
  return { goModule, python, drivers: only(drivers, SELECTED) };
}
