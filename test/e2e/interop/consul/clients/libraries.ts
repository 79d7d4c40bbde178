// The client libraries for Node.js, Python, Go and Java. Each runs a program that makes its own
// assertions, writing through one node and watching through another.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { Cluster } from '../cluster.ts';
import { cached, build, goProgram, pipInstall } from '../../install.ts';
import { TIMEOUT_MS } from '../../eventually.ts';
import { PROGRAMS, type Scenario } from '../scenario.ts';

// These stand for the unchanged clients of existing applications, so they keep their versions.
const NPM_VERSION = '2.0.1';
const ORBITZ_VERSION = '1.5.3';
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
      return build(cwd, [...install.split(' '), `consul@${NPM_VERSION}`]);
    });
    const command = [process.execPath, join(PROGRAMS, 'npm-client.mjs'), directory];
    return (cluster) => runProgram(cluster, `consul ${NPM_VERSION}`, command);
  },
};

export const pyConsul: Scenario = {
  name: 'python',
  leavesClusterEmpty: true,
  async prepare() {
    const directory = await cached(`py-consul-${PYTHON_VERSION}`, (cwd) =>
      pipInstall(cwd, `py-consul==${PYTHON_VERSION}`),
    );
    const command = [join(directory, 'bin', 'python'), join(PROGRAMS, 'python-client.py')];
    return async (cluster) => {
      // The maintenance of the node empties the service, and this client cannot force it.
      await cluster.rollcall('protect --all --off');
      const summary = await runProgram(cluster, `py-consul ${PYTHON_VERSION}`, command);
      await cluster.rollcall('protect --all');
      return summary;
    };
  },
};

export const goApi: Scenario = {
  name: 'go',
  leavesClusterEmpty: true,
  async prepare() {
    const client = await goProgram('go-api', join(PROGRAMS, 'go'));
    return (cluster) => runProgram(cluster, 'api and api/watch', [client]);
  },
};

export const orbitz: Scenario = {
  name: 'orbitz',
  leavesClusterEmpty: true,
  async prepare() {
    const directory = await cached(`orbitz-${ORBITZ_VERSION}`, (cwd) => {
      cpSync(join(PROGRAMS, 'orbitz', 'pom.xml'), join(cwd, 'pom.xml'));
      const maven = 'mvn --batch-mode --quiet -Dmaven.repo.local=repository'.split(' ');
      const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';
      return build(cwd, [...maven, `-Dclient.version=${ORBITZ_VERSION}`, 'validate', goal]);
    });
    const libraries = join(directory, 'target', 'dependency', '*');
    const command = ['java', '-cp', libraries, join(PROGRAMS, 'orbitz', 'Client.java')];
    return (cluster) => runProgram(cluster, `consul-client ${ORBITZ_VERSION}`, command);
  },
};
