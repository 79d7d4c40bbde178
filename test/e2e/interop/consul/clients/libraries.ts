// The client libraries for Node.js, Python and Go. Each runs a program that makes its own assertions,
// writing through one node and watching through another.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { Cluster } from '../cluster.ts';
import { build, cached, digestOf, download, PROGRAMS } from '../install.ts';
import { TIMEOUT_MS } from '../eventually.ts';
import type { Scenario } from '../scenario.ts';

const NPM_VERSION = '2.0.1';
const PYTHON_VERSION = '1.8.0';

/** The program prints `ok STEP` after each step, and exits with 0 after the last. */
async function runProgram(
  cluster: Cluster,
  client: string,
  command: readonly string[],
): Promise<string> {
  using program = new SpawnedProgram([...command, ...cluster.addresses.slice(0, 2)]);
  const status = await program.exited(2 * TIMEOUT_MS);
  const steps = [...program.output.matchAll(/^ok (.*)$/gm)].map(([, step]) => step);
  if (status !== 0 || steps.length === 0) throw new Error(`exit ${status}\n${program.output}`);
  return `${client}: ${steps.join(', ')}`;
}

export const npmConsul: Scenario = {
  name: 'npm',
  leavesClusterEmpty: true,
  async prepare() {
    const directory = await cached(`npm-consul-${NPM_VERSION}`, (cwd) => {
      const install = 'npm install --prefix . --ignore-scripts --no-audit --no-fund';
      return download(cwd, [...install.split(' '), `consul@${NPM_VERSION}`]);
    });
    const command = [process.execPath, join(PROGRAMS, 'npm-client.mjs'), directory];
    return (cluster) => runProgram(cluster, `consul ${NPM_VERSION}`, command);
  },
};

export const pyConsul: Scenario = {
  name: 'python',
  leavesClusterEmpty: true,
  async prepare() {
    const directory = await cached(`py-consul-${PYTHON_VERSION}`, async (cwd) => {
      await download(cwd, ['python3', '-m', 'venv', '.']);
      await download(cwd, ['bin/pip', 'install', '--quiet', `py-consul==${PYTHON_VERSION}`]);
    });
    const command = [join(directory, 'bin', 'python'), join(PROGRAMS, 'python-client.py')];
    return (cluster) => runProgram(cluster, `py-consul ${PYTHON_VERSION}`, command);
  },
};

export const goApi: Scenario = {
  name: 'go',
  leavesClusterEmpty: true,
  async prepare() {
    const directory = await cached(`go-api-${digestOf('go/go.mod', 'go/main.go')}`, async (cwd) => {
      cpSync(join(PROGRAMS, 'go'), cwd, { recursive: true });
      await download(cwd, ['go', 'mod', 'tidy']);
      await build(cwd, ['go', 'build', '-buildvcs=false', '-o', 'client']);
    });
    return (cluster) => runProgram(cluster, 'api and api/watch', [join(directory, 'client')]);
  },
};
