// Builds the suite's clients and its Spring application, which its namespaces could not download.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { install } from '../../interop/clients/installation.ts';
import { CACHE } from '../../interop/install.ts';
import { APPLICATIONS, buildApplication, NEWEST } from '../../interop/spring/application.ts';
import { isolation as namespaces } from '../../interop/tools/namespaces.ts';

interface Commands {
  readonly drivers: Readonly<Record<string, readonly string[]>>;
  readonly spring: readonly string[];
}

const DIRECTORY = join(CACHE, 'matrix');
const FILE = join(DIRECTORY, 'commands.json');

export const installedCommands = (): Commands => JSON.parse(readFileSync(FILE, 'utf8')) as Commands;

/** See `Scenarios.isolation`. `--quick` installs nothing. */
export async function isolation(quick: boolean): Promise<readonly string[]> {
  if (!quick) {
    rmSync(DIRECTORY, { recursive: true, force: true });
    mkdirSync(DIRECTORY, { recursive: true });
    const { drivers } = await install(DIRECTORY);
    const spring = await buildApplication(NEWEST, APPLICATIONS.provider);
    writeFileSync(FILE, JSON.stringify({ drivers, spring }));
  }
  return namespaces();
}
