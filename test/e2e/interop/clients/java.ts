// Installs the Java client outside the checkout with the documented command, and builds programs
// against it.
import { cpSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { build, CACHE, cached, digestOf } from '../install.ts';
import { codeBlock } from './code-block.ts';
import { CLIENTS } from './toolchain.ts';

const JVM_FLAGS = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData'];
export const JAVA = ['java', ...JVM_FLAGS, '-Xmx256m'];

/** Runs one command at a time in all processes, because Maven does not lock its repository. */
export function maven(cwd: string, command: string): Promise<void> {
  const options = ['--batch-mode', `-Dmaven.repo.local=${join(CACHE, 'maven-java')}`];
  // Checkstyle reports its findings as warnings, which --quiet would hide.
  const script = `${command.trim()} "$@" >maven.log || { grep -E 'WARN|ERROR' maven.log; exit 1; }`;
  const env = { MAVEN_OPTS: [process.env['MAVEN_OPTS'], ...JVM_FLAGS].join(' ') };
  return build(
    cwd,
    ['flock', join(CACHE, 'maven-java.lock'), 'sh', '-c', script, 'sh', ...options],
    env,
  );
}

export function digestOfSources(directory: string): string {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const sources = files.filter((file) =>
    /^(?!.*target\/).*\.(java|xml|imports|factories|txt)$/.test(file),
  );
  return digestOf(directory, ...sources.toSorted());
}

/** Resolves with the paths of the jars. A warning of the compiler or of Checkstyle fails it. */
export async function installJava(): Promise<{ client: string; starter: string }> {
  const digest = digestOfSources(join(CLIENTS, 'java')) + digestOf(CLIENTS, 'wire.proto');
  const directory = await cached(`java-${digest}`, (cwd) => {
    const options = { recursive: true, filter: (path: string) => basename(path) !== 'target' };
    for (const path of ['java', 'wire.proto'])
      cpSync(join(CLIENTS, path), join(cwd, 'clients', path), options);
    const command = codeBlock('install.md', 'mvn -f').replace(repositoryRoot(), '.');
    return maven(cwd, `${command.trim()} -Plint`);
  });
  const jarOf = (module: string): string => {
    const target = join(directory, 'clients/java', module, 'target');
    return join(target, readdirSync(target).find((file) => /^rollcall.*jar$/.test(file)) ?? '');
  };
  return { client: jarOf('client'), starter: jarOf('starter') };
}

export const installGson = (): Promise<string> =>
  cached('gson-2.15.0', (directory) =>
    maven(
      directory,
      'mvn org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dartifact=com.google.code.gson:gson:2.15.0 -DoutputDirectory=.',
    ),
  );

/** Compiles the driver and the programs of the guide in `cwd`. Returns the driver's command. */
export async function buildJavaDriver(cwd: string, programs: string): Promise<readonly string[]> {
  const { client } = await installJava();
  const gson = await installGson();
  for (const file of ['Driver.java', 'HeldCalls.java'])
    cpSync(join(programs, file), join(cwd, file));
  for (const name of ['Payment', 'Shop'])
    writeFileSync(join(cwd, `${name}.java`), codeBlock('guides/java.md', `class ${name}`));
  const path = ['-cp', [cwd, client, join(gson, '*')].join(delimiter)];
  const flags = [...JVM_FLAGS.map((flag) => `-J${flag}`), '-Xlint:all,-classfile', '-Werror'];
  await build(cwd, ['javac', ...flags, ...path, ...readdirSync(cwd)]);
  return [...JAVA, ...path, 'Driver'];
}
