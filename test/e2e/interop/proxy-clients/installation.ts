// Installs the clients and servers of the proxy-clients suite.
import { cpSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { digestOfSources, JAVA, maven } from '../clients/java.ts';
import { build, cached, condaProgram, digestOf, goProgram, pipInstall } from '../install.ts';
import { isolation as namespaces } from '../tools/namespaces.ts';

export const PROGRAMS = join(repositoryRoot(), 'test/e2e/interop/proxy-clients/programs');

export interface Tools {
  readonly curl: string;
  readonly nginx: string;
  readonly go: string;
  readonly python: string;
  /** The command, up to the name of the class. */
  readonly java: readonly string[];
}

async function installJava(): Promise<readonly string[]> {
  const source = join(PROGRAMS, 'java');
  const directory = await cached(`proxy-java-${digestOfSources(source)}`, async (cwd) => {
    cpSync(source, cwd, { recursive: true });
    const plugin = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0';
    await maven(cwd, `mvn ${plugin}:copy-dependencies -DoutputDirectory=.`);
    await build(cwd, ['javac', '-cp', './*', 'Client.java', 'Server.java']);
  });
  return [...JAVA, '-cp', [directory, join(directory, '*')].join(delimiter)];
}

export async function installProxyTools(): Promise<Tools> {
  const [go, java, venv, curl, nginx] = await Promise.all([
    goProgram('proxy-go', join(PROGRAMS, 'go')),
    installJava(),
    cached(`proxy-python-${digestOf(PROGRAMS, 'requirements.txt')}`, (cwd) =>
      pipInstall(cwd, '-r', join(PROGRAMS, 'requirements.txt')),
    ),
    condaProgram('curl', '8.23.0'),
    condaProgram('nginx', '1.31.1'),
  ]);
  return { curl, nginx, go, java, python: join(venv, 'bin/python') };
}

/** See `Scenarios.isolation`. */
export async function isolation(): Promise<readonly string[]> {
  await installProxyTools();
  return namespaces();
}
