// Builds the Java programs of a release, for its own library and for the current one.
import { hash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { installGson, installJava, JAVA, maven } from '../clients/java.ts';
import { build, cached, digestOf } from '../install.ts';
import { NEWEST } from '../spring/application.ts';
import { checkoutOf, snippet } from './releases.ts';

/** The commands that start one program with each library. */
export interface Commands {
  readonly released: readonly string[];
  readonly current: readonly string[];
}

/** The release's artifacts have their own version, so they replace none in Maven's repository. */
async function releasedJar(commit: string, module: 'client' | 'starter'): Promise<string> {
  const directory = await cached(`java-${commit}`, async (cwd) => {
    cpSync(join(await checkoutOf(commit), 'clients'), cwd, { recursive: true });
    await maven(cwd, 'mvn -f java install');
  });
  const target = join(directory, 'java', module, 'target');
  return join(target, readdirSync(target).find((file) => /^rollcall.*jar$/.test(file)) ?? '');
}

/**
 * The commands lack the class name. The classes are compiled for the released client, so they also
 * test binary compatibility.
 */
export async function plainPrograms(commit: string): Promise<Commands> {
  const [checkout, client] = [await checkoutOf(commit), await releasedJar(commit, 'client')];
  const gson = join(await installGson(), '*');
  const classes = await cached(`java-programs-${commit}`, (cwd) => {
    const driver = join(checkout, 'test/e2e/interop/clients/programs/Driver.java');
    for (const type of ['Payment', 'Shop'])
      writeFileSync(
        join(cwd, `${type}.java`),
        snippet(checkout, 'guides/java.md', `class ${type}`),
      );
    const path = [client, gson].join(delimiter);
    return build(cwd, ['javac', '-d', '.', '-cp', path, driver, ...readdirSync(cwd)]);
  });
  const command = (jar: string): string[] => [...JAVA, '-cp', [classes, jar, gson].join(delimiter)];
  return { released: command(client), current: command((await installJava()).client) };
}

/** Builds the release's application with the dependency in the guide of the checkout `library`. */
async function application(
  commit: string,
  profiles: readonly string[],
  library: string,
  jars: readonly string[],
): Promise<readonly string[]> {
  const release = await checkoutOf(commit);
  const programs = join(release, 'test/e2e/interop/spring/programs');
  const dependency = snippet(library, 'guides/spring.md', '<groupId>');
  const poms = digestOf(library, 'clients/java/client/pom.xml', 'clients/java/starter/pom.xml');
  const digest = poms + hash('sha256', dependency).slice(0, 8);
  const name = ['boot', NEWEST.boot, NEWEST.cloud, commit, ...profiles, digest].join('-');
  const directory = await cached(name, (cwd) => {
    cpSync(programs, cwd, { recursive: true });
    const source = (type: string): string => join(cwd, `src/main/java/interop/${type}.java`);
    if (existsSync(source('GatewayTls'))) {
      const tls = snippet(release, 'guides/spring.md', 'class ServiceTls');
      writeFileSync(source('ServiceTls'), `package interop;\n${tls}`);
    }
    const unused = profiles.includes('callers')
      ? ['GatewayTls']
      : ['OtherCallers', 'OtherExchanges'];
    for (const type of unused) rmSync(source(type), { force: true });
    const pom = readFileSync(join(cwd, 'pom.xml'), 'utf8')
      .replace('BOOT_VERSION', NEWEST.boot)
      .replace('CLOUD_VERSION', NEWEST.cloud)
      .replace('<!-- The dependency in the guide -->', dependency);
    writeFileSync(join(cwd, 'pom.xml'), pom);
    const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath';
    const path = '-Dmdep.outputFile=classpath -DexcludeGroupIds=local.rollcall';
    return maven(cwd, `mvn -Prollcall,${profiles.join()} compile ${goal} ${path}`);
  });
  const libraries = readFileSync(join(directory, 'classpath'), 'utf8');
  const path = [join(directory, 'target/classes'), ...jars, libraries].join(delimiter);
  return [...JAVA, '-cp', path, 'interop.Application'];
}

/** `profiles` are those of the release's pom.xml. */
export async function springProgram(commit: string, ...profiles: string[]): Promise<Commands> {
  const released = [await releasedJar(commit, 'client'), await releasedJar(commit, 'starter')];
  const current = Object.values(await installJava());
  return {
    released: await application(commit, profiles, await checkoutOf(commit), released),
    current: await application(commit, profiles, repositoryRoot(), current),
  };
}
