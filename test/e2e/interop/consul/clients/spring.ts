// Two Spring Boot applications register with Spring Cloud Consul and discover each other. One has
// an HTTP check and the other sends heartbeats.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { freePorts } from '../../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { Cluster } from '../cluster.ts';
import { build, CACHE, cached, digestOf } from '../../install.ts';
import { eventually, TIMEOUT_MS } from '../../eventually.ts';
import { PROGRAMS, type Scenario } from '../scenario.ts';

/** Each Spring Cloud release determines the version of Spring Cloud Consul. */
const RELEASES = [
  {
    version: '4.3.0',
    cloud: '2025.0.0',
    boot: '3.5.16',
    setsStatusWithToken: false,
    raisesErrors: true,
  },
  // This version ignores 4xx responses and only logs 5xx, whichever server sends them.
  {
    version: '5.0.5',
    cloud: '2025.1.5',
    boot: '4.0.10',
    setsStatusWithToken: true,
    raisesErrors: false,
  },
] as const;

type Release = (typeof RELEASES)[number];

const HTTP_CHECK = ['discovery.health-check-interval=1s'];
const HEARTBEATS = [
  'discovery.heartbeat.enabled=true',
  'discovery.heartbeat.ttl=6s',
  'discovery.heartbeat.reregister-service-on-failure=true',
];

/** Returns the class path. */
async function install({ version, cloud, boot }: Release): Promise<string> {
  const digest = digestOf(
    PROGRAMS,
    'spring/pom.xml',
    'spring/src/main/java/interop/Application.java',
  );
  const directory = await cached(`spring-${cloud}-${boot}-${digest}`, async (cwd) => {
    cpSync(join(PROGRAMS, 'spring'), cwd, { recursive: true });
    // Maven does not lock its local repository, and both releases are installed at the same time.
    const repository = `-Dmaven.repo.local=${join(CACHE, `maven-${version}`)}`;
    const versions = [`-Dboot.version=${boot}`, `-Dcloud.version=${cloud}`];
    const maven = ['mvn', '--batch-mode', '--quiet', repository, ...versions];
    await build(cwd, [...maven, 'dependency:copy-dependencies']);
    await build(cwd, [...maven, 'compile']);
  });
  const libraries = join(directory, 'target', 'dependency');
  const jar = `spring-cloud-consul-discovery-${version}.jar`;
  assert.ok(existsSync(join(libraries, jar)), `Spring Cloud ${cloud} does not include ${jar}`);
  return [join(directory, 'target', 'classes'), join(libraries, '*')].join(delimiter);
}

interface Options {
  readonly name: string;
  readonly port: number;
  readonly node: string;
  /** Below `spring.cloud.consul`. */
  readonly settings: readonly string[];
}

class Application extends SpawnedProgram {
  readonly name: string;
  readonly id: string;
  readonly url: string;

  constructor(classPath: string, { name, port, node, settings }: Options) {
    const consul = [
      'host=127.0.0.1',
      `port=${node.split(':')[1]}`,
      'discovery.hostname=127.0.0.1',
      'discovery.query-passing=true',
      'discovery.metadata.zone=a',
      ...settings,
    ];
    super([
      ...'java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m'.split(' '),
      '-cp',
      classPath,
      'interop.Application',
      `--spring.application.name=${name}`,
      '--server.address=127.0.0.1',
      `--server.port=${port}`,
      '--management.endpoints.web.exposure.include=health,serviceregistry',
      '--management.endpoint.health.show-details=always',
      ...consul.map((setting) => `--spring.cloud.consul.${setting}`),
    ]);
    this.name = name;
    this.id = `${name}-${port}`;
    this.url = `http://127.0.0.1:${port}`;
  }

  async get<T>(path: string): Promise<T> {
    return (await (await fetch(`${this.url}/${path}`)).json()) as T;
  }

  /** Resolves with whether it succeeded. */
  async setStatus(status: string): Promise<boolean> {
    const response = await fetch(`${this.url}/actuator/serviceregistry`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ status }),
    });
    await response.text();
    return response.ok;
  }

  discovers(service: string, ...instances: readonly Application[]): Promise<void> {
    const read = async (): Promise<readonly string[]> => {
      type Instance = { id: string; uri: string; metadata: { zone?: string } };
      const found = await this.get<readonly Instance[]>(`services/${service}`);
      return found.map(({ id, uri, metadata }) => `${id} ${uri} ${metadata.zone}`);
    };
    const expected = instances.map(({ id, url }) => `${id} ${url} a`);
    return eventually(`${service}, as ${this.name} finds it,`, read, expected, this);
  }
}

const readToken = (file: string): string => readFileSync(file, 'utf8').trim();
const createToken = (name: string): string =>
  `token create --name ${name} --allow read:* --allow register,deregister:default/${name}`;

/** Returns a Rollcall token and an adopted UUID. */
async function enableAccessControl(cluster: Cluster): Promise<readonly string[]> {
  const [admin = '', issued = '', adopted = ''] = ['admin', 'issued', 'adopted'].map((name) =>
    join(cluster.directory, `${name}.token`),
  );
  writeFileSync(adopted, randomUUID());
  await cluster.rollcall(createToken('orders'), '--out', issued);
  await cluster.rollcall(createToken('billing'), '--adopt', adopted);
  await cluster.rollcall('token bootstrap --out', admin);
  cluster.token = readToken(admin);
  return [readToken(issued), readToken(adopted)];
}

async function checkHealth(application: Application): Promise<void> {
  type Health = { status: string; components: { consul: { status: string } } };
  const { status, components } = await application.get<Health>('actuator/health');
  assert.deepEqual([status, components.consul.status], ['UP', 'UP']);
  assert.deepEqual(await application.get('services'), ['billing', 'consul', 'orders']);
}

/** `reported` matches the status that the application reads back while it is out of service. */
async function checkOutOfService(
  one: Application,
  other: Application,
  reported = /^OUT_OF_SERVICE$/,
): Promise<void> {
  const index = await other.get<number>('catalog-index');
  assert.equal(await one.setStatus('OUT_OF_SERVICE'), true, one.output);
  await other.discovers(one.name);
  const hasAdvanced = async () => (await other.get<number>('catalog-index')) > index;
  await eventually('a new index in the catalog watch', hasAdvanced, true, other);
  assert.match(await (await fetch(`${one.url}/actuator/serviceregistry`)).text(), reported);
  assert.equal(await one.setStatus('UP'), true, one.output);
  await other.discovers(one.name, one);
}

/** Spring omits its token when it reads its status, and 4.3.0 also when it sets it. */
async function checkStatusWithTokens(
  cluster: Cluster,
  { setsStatusWithToken }: Release,
  one: Application,
  other: Application,
): Promise<void> {
  if (setsStatusWithToken) await checkOutOfService(one, other, /"status":500/);
  else {
    assert.equal(await one.setStatus('OUT_OF_SERVICE'), false);
    await one.prints('Permission denied');
  }
  // A network grant takes the place of a Consul agent's default token.
  const allow = `register:default/${one.name}`;
  await cluster.rollcall(`token create --name host --network 127.0.0.1/32 --allow ${allow}`);
  await cluster.processes.waitForEqualHashes();
  await checkOutOfService(one, other);
  await cluster.rollcall('token revoke host');
}

async function run(
  cluster: Cluster,
  release: Release,
  classPath: string,
  hasTokens: boolean,
): Promise<string> {
  const tokens = hasTokens ? await enableAccessControl(cluster) : [];
  const start = async (name: string, node: string, check: readonly string[], token?: string) => {
    const [port = 0] = await freePorts(1);
    const settings = token === undefined ? check : [...check, `discovery.acl-token=${token}`];
    return new Application(classPath, { name, port, node, settings });
  };
  using orders = await start('orders', cluster.addresses[1], HTTP_CHECK, tokens[0]);
  using billing = await start('billing', cluster.addresses[2], HEARTBEATS, tokens[1]);
  await orders.discovers('billing', billing);
  await billing.discovers('orders', orders);
  for (const application of [orders, billing]) {
    await checkHealth(application);
    assert.doesNotMatch(application.output, / ERROR /);
  }
  for (const [one, other] of [
    [orders, billing],
    [billing, orders],
  ] as const) {
    if (hasTokens) await checkStatusWithTokens(cluster, release, one, other);
    else await checkOutOfService(one, other);
  }

  // A suspended application sends no heartbeats.
  billing.kill('SIGSTOP');
  await orders.discovers('billing');
  assert.deepEqual(await cluster.statuses('billing'), { [billing.id]: 'critical' });
  billing.kill('SIGCONT');
  await orders.discovers('billing', billing);
  if (release.raisesErrors) {
    // The next heartbeat gets 404, and the application registers again.
    await cluster.put(`agent/service/deregister/${billing.id}`);
    await orders.discovers('billing', billing);
  }

  for (const application of [orders, billing]) {
    application.kill('SIGTERM');
    await application.exited(TIMEOUT_MS);
    assert.deepEqual(await cluster.statuses(application.name), {}, application.output);
  }
  const summary = 'HTTP check, heartbeats, discovery, actuator, OUT_OF_SERVICE, deregistration';
  if (!hasTokens) return summary;

  using denied = await start('orders', cluster.addresses[1], HTTP_CHECK, tokens[1]);
  if (release.raisesErrors) {
    assert.equal(await denied.exited(TIMEOUT_MS), 1, denied.output);
    assert.match(denied.output, /Permission denied/);
  } else await denied.until('the start', () => denied.count('Started Application') > 0, TIMEOUT_MS);
  assert.deepEqual(await cluster.statuses('orders'), {});
  return `${summary}; another service's token is denied`;
}

export const springScenarios: readonly Scenario[] = RELEASES.flatMap((release) =>
  [false, true].map((hasTokens) => ({
    name: `spring-${release.version}${hasTokens ? '-tokens' : ''}`,
    async prepare() {
      const classPath = await install(release);
      return (cluster) => run(cluster, release, classPath, hasTokens);
    },
  })),
);
