// Builds and runs the Spring Boot application in programs/.
import { hash } from 'node:crypto';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { codeBlock } from '../clients/code-block.ts';
import { digestOfSources, installJava, JAVA, maven } from '../clients/java.ts';
import { CLIENTS } from '../clients/toolchain.ts';
import { TIMEOUT_MS } from '../eventually.ts';
import { cached, digestOf } from '../install.ts';

const PROGRAMS = join(repositoryRoot(), 'test/e2e/interop/spring/programs');

export interface Release {
  readonly boot: string;
  readonly cloud: string;
}

/** A set of dependencies in programs/pom.xml. */
export type Profile =
  | 'rollcall'
  | 'consul'
  | 'eureka'
  | 'eureka-server'
  | 'web'
  | 'callers'
  | 'factories'
  | 'gateway'
  | 'storefront'
  | 'apache'
  | 'retry'
  | 'config';

export const NEWEST: Release = { boot: '4.2.1', cloud: '2026.0.1' };
/** The starter is not built for this release, but its applications can use it. */
export const OLDEST: Release = { boot: '3.5.16', cloud: '2025.0.0' };

/** The applications of `spring --quick`. */
export const APPLICATIONS = {
  caller: ['rollcall', 'web', 'callers'],
  gateway: ['rollcall', 'gateway'],
  provider: ['rollcall', 'web'],
} as const;

/** The classes that compile only with one of these profiles. */
const OPTIONAL_SOURCES: Readonly<Record<string, readonly Profile[]>> = {
  OtherCallers: ['callers'],
  OtherExchanges: ['callers'],
  RequestFactories: ['factories'],
  ServiceTls: ['callers', 'gateway'],
  GatewayTls: ['gateway'],
  StorefrontGateway: ['storefront'],
  StorefrontService: ['apache'],
  HeldRequests: ['rollcall'],
  EurekaServer: ['eureka-server'],
  EurekaTransport: ['eureka', 'eureka-server'],
};

/** Builds those applications, or finds them in the cache. */
export async function installApplications(release = NEWEST): Promise<void> {
  for (const profiles of Object.values(APPLICATIONS)) await buildApplication(release, profiles);
}

/** Resolves with the command that starts the application. */
export async function buildApplication(
  { boot, cloud }: Release,
  profiles: readonly Profile[],
): Promise<readonly string[]> {
  const jars = profiles.includes('rollcall') ? Object.values(await installJava()) : [];
  const poms = digestOf(CLIENTS, 'java/client/pom.xml', 'java/starter/pom.xml');
  const tls = codeBlock('guides/spring.md', 'class ServiceTls');
  const digest = digestOfSources(PROGRAMS) + poms + hash('sha256', tls).slice(0, 8);
  const name = ['boot', boot, cloud, ...profiles, digest].join('-');
  const directory = await cached(name, (cwd) => {
    cpSync(PROGRAMS, cwd, { recursive: true });
    const source = (type: string): string => join(cwd, `src/main/java/interop/${type}.java`);
    const ofGuide = tls.replace(
      '@Component',
      '$& @org.springframework.context.annotation.Profile("tls")',
    );
    writeFileSync(source('ServiceTls'), `package interop;\n${ofGuide}`);
    for (const [type, users] of Object.entries(OPTIONAL_SOURCES))
      if (!users.some((profile) => profiles.includes(profile))) rmSync(source(type));
    for (const type of profiles.includes('rollcall') ? [] : ['ServiceTls', 'OtherExchanges'])
      rmSync(source(type), { force: true });
    const pom = readFileSync(join(cwd, 'pom.xml'), 'utf8')
      .replace('BOOT_VERSION', boot)
      .replace('CLOUD_VERSION', cloud)
      .replace('<!-- The dependency in the guide -->', codeBlock('guides/spring.md', '<groupId>'));
    writeFileSync(join(cwd, 'pom.xml'), pom);
    // Rollcall's own jars come from the current sources, so a change to them needs no new build.
    const path = '-Dmdep.outputFile=classpath -DexcludeGroupIds=local.rollcall';
    const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath';
    return maven(cwd, `mvn -P${profiles.join()} compile ${goal} ${path}`);
  });
  const libraries = readFileSync(join(directory, 'classpath'), 'utf8');
  const path = [join(directory, 'target/classes'), ...jars, libraries].join(delimiter);
  return [...JAVA, '-cp', path, 'interop.Application'];
}

export const withJvmOptions = (options: string) => (): readonly string[] => [
  'env',
  `JDK_JAVA_OPTIONS=${options}`,
];

/** The lines of the block of properties that contains `text`. */
export const propertiesIn = (page: string, text: string): readonly string[] =>
  codeBlock(page, text).trim().split('\n');

/** Resolves with the body of a 200 response. */
export async function post(url: string, signal = AbortSignal.timeout(TIMEOUT_MS)): Promise<string> {
  const response = await fetch(url, { method: 'POST', signal, headers: { connection: 'close' } });
  const body = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${body}`);
  return body;
}

export class Application extends SpawnedProgram {
  readonly port: number;
  readonly url: string;

  constructor(
    command: readonly string[],
    port: number,
    properties: readonly string[],
    env: NodeJS.ProcessEnv,
  ) {
    const all = [`server.port=${port}`, 'server.address=127.0.0.1', ...properties];
    super([...command, ...all.map((property) => `--${property}`)], { env });
    this.port = port;
    this.url = `http://127.0.0.1:${port}`;
  }

  /** The first request initializes the dispatcher. */
  async started(): Promise<this> {
    const hasResult = (): boolean => /Started Application|run failed|TO START/.test(this.output);
    await this.until('the application to start', hasResult, 2 * TIMEOUT_MS);
    if (!this.count('Started Application')) throw new Error(this.output);
    await bodyOf(this.port, '/actuator/health');
    return this;
  }

  /** Sends SIGTERM, and resolves with the milliseconds until the exit. */
  async stop(): Promise<number> {
    const startMs = performance.now();
    this.kill('SIGTERM');
    await this.exited(TIMEOUT_MS);
    return Math.round(performance.now() - startMs);
  }
}
