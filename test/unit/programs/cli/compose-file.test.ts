// docker-compose.cluster.yml, cluster/*.yaml and cluster/Dockerfile match the `rollcall dev` plan,
// apart from container-specific settings. Needs no container engine.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { planNodes } from '../../../../src/programs/cli/dev/plan.ts';
import { loadConfig, type NodeConfig } from '../../../../src/shared/config/load-config.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

type Service = Readonly<Record<string, unknown>>;
interface ComposeFile {
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

const read = (path: string): string => readFileSync(join(repositoryRoot(), path), 'utf8');
const compose = parse(read('docker-compose.cluster.yml'), { merge: true }) as ComposeFile;
const dockerfile = read('cluster/Dockerfile').replaceAll(/\\\n\s*/g, '');
const names = ['n1', 'n2', 'n3'];
const nodes = names.map((name): Service => compose.services[name] ?? {});
const samples = Object.entries(compose.services).filter(([name]) => !names.includes(name));

const noFile = (): string => {
  throw new Error('no file');
};

/** The node configurations of `rollcall dev`. */
const planned: readonly NodeConfig[] = planNodes(3, 7400, '/data').map((node) => {
  const [, ...args] = node.arguments;
  const flags = new Map(
    args.map((arg): [string, string] => {
      const [name = '', ...value] = arg.slice(2).split('=');
      return [name, value.join('=')];
    }),
  );
  return loadConfig({ flags, environment: {}, readFile: noFile }).config;
});

/** The node configurations of the containers. */
const configured: readonly NodeConfig[] = names.map((name) => {
  const flags = new Map([['config', `cluster/${name}.yaml`]]);
  return loadConfig({ flags, environment: {}, readFile: read }).config;
});

const portOf = (address: string): string => address.split(':')[1] ?? '';

/**
 * Adapts a planned node to a container: wildcard listeners, its name as the advertised host, and
 * data on the volume.
 */
function forContainer(config: NodeConfig): NodeConfig {
  const { nodeId, listenClient, listenPeer, listenHttp, listenDns, initialMembers } = config;
  return {
    ...config,
    dataDir: '/var/lib/rollcall',
    listenClient: { ...listenClient, host: '0.0.0.0' },
    listenPeer: { ...listenPeer, host: '0.0.0.0' },
    listenHttp: listenHttp && { ...listenHttp, host: '0.0.0.0' },
    listenDns: listenDns && { ...listenDns, host: '0.0.0.0' },
    listenConsul: config.listenConsul && { ...config.listenConsul, host: '0.0.0.0' },
    join: planned.map((node) => `${node.nodeId}:${node.listenClient.port}`),
    consul: { ...config.consul, advertisedHost: nodeId },
    advertiseClient: `${nodeId}:${listenClient.port}`,
    advertisePeer: `${nodeId}:${listenPeer.port}`,
    // Browsers run on the host, which cannot resolve the names of containers.
    advertiseHttp: listenHttp && `127.0.0.1:${listenHttp.port}`,
    initialMembers: initialMembers?.map((member) => ({
      ...member,
      peerAddress: `${member.nodeId}:${portOf(member.peerAddress)}`,
    })),
  };
}

describe('the containers match the nodes of `rollcall dev`', () => {
  test('cluster/*.yaml match the plan, adapted to containers', () => {
    expect(configured).toEqual(planned.map(forContainer));
  });

  test('each service has its own configuration, host name and volume, and publishes client ports on loopback', () => {
    const own = nodes.map(({ hostname, command, environment, ports, volumes }) => ({
      hostname,
      command,
      environment,
      ports,
      volumes,
    }));
    const expected = configured.map(
      ({ nodeId, dataDir, listenClient: { port }, listenHttp, listenConsul, listenDns }) => ({
        hostname: nodeId,
        command: ['server', '--config', `/etc/rollcall/${nodeId}.yaml`],
        environment: { ROLLCALL_ENDPOINTS: `127.0.0.1:${port}` },
        ports: [
          ['GRPC', port],
          ['HTTP', listenHttp?.port],
          ['CONSUL', listenConsul?.port],
          ['DNS', listenDns?.port, '/udp'],
          ['DNS', listenDns?.port],
        ].map(
          ([api, number, protocol = '']) =>
            `127.0.0.1:\${ROLLCALL_${nodeId.toUpperCase()}_${api}_PORT:-${number}}:${number}${protocol}`,
        ),
        volumes: [`${nodeId}-data:${dataDir}`],
      }),
    );
    expect(own).toEqual(expected);
    expect(Object.keys(compose.volumes)).toEqual(names.map((name) => `${name}-data`));
  });

  test('all three share the remaining settings through the anchor', () => {
    const own = new Set(['build', 'hostname', 'command', 'environment', 'ports', 'volumes']);
    const shared = nodes.map((node) =>
      Object.fromEntries(Object.entries(node).filter(([key]) => !own.has(key))),
    );
    expect(shared[0]).toMatchObject({ restart: 'unless-stopped', read_only: true });
    expect(shared[0]).toEqual(shared[1]);
    expect(shared[0]).toEqual(shared[2]);
  });

  test('the demo samples use all three nodes, publish no ports and store no data', () => {
    const endpoints = configured.map(({ advertiseClient }) => advertiseClient).join(',');
    expect(samples).toHaveLength(4);
    for (const [name, sample] of samples) {
      expect(sample, name).toMatchObject({
        profiles: ['demo'],
        environment: { ROLLCALL_ENDPOINTS: endpoints },
        healthcheck: { test: ['CMD', 'true'] },
      });
      expect(Object.keys(sample), name).not.toContain('ports');
      expect(Object.keys(sample), name).not.toContain('volumes');
    }
  });
});

const seconds = (text: unknown): number => Number(/^(\d+)s$/.exec(String(text))?.[1]);

describe('the compose file', () => {
  test('uses the same health check as the image, at most every 15 s', () => {
    const [, flags = '', command = ''] = /^HEALTHCHECK (.*?) CMD (.*)$/m.exec(dockerfile) ?? [];
    const inImage = Object.fromEntries(
      flags.split(' ').map((flag) => flag.slice(2).split('=') as [string, string]),
    );
    const {
      test: probe,
      interval,
      timeout,
      start_period,
      retries,
    } = (nodes[0]?.['healthcheck'] ?? {}) as Readonly<Record<string, unknown>>;
    const escaped = command.split('$').join('$$');
    expect(probe).toEqual(['CMD', ...(JSON.parse(escaped) as string[])]);
    expect(probe).not.toContain('node');
    expect({ interval, timeout, 'start-period': start_period, retries: String(retries) }).toEqual(
      inImage,
    );
    expect(seconds(interval)).toBeGreaterThanOrEqual(15);
  });

  test('sets a stop grace period longer than the shutdown timeout', () => {
    const [first] = configured;
    expect(1000 * seconds(nodes[0]?.['stop_grace_period'])).toBeGreaterThan(
      2 * Number(first?.shutdownMs),
    );
  });

  test('builds the image once, because concurrent builds conflict under compose v2', () => {
    const building = Object.entries(compose.services).filter(([, service]) => 'build' in service);
    expect(building.map(([name]) => name)).toEqual(['n1']);
    const images = new Set(Object.values(compose.services).map(({ image }) => image));
    expect([...images]).toEqual(['${ROLLCALL_IMAGE:-rollcall:local}']);
    const [, base] = /^ARG BASE=(.*)$/m.exec(dockerfile) ?? [];
    expect(nodes[0]?.['build']).toMatchObject({
      args: { BASE: `\${ROLLCALL_BASE_IMAGE:-${base ?? ''}}` },
    });
  });

  test('uses only keys common to docker-compose 1.29 and the compose specification', () => {
    const known =
      'build cap_drop command cpus environment healthcheck hostname image logging mem_limit pids_limit ports profiles read_only restart security_opt stop_grace_period tmpfs volumes';
    const used = new Set(
      Object.values(compose.services).flatMap((service) => Object.keys(service)),
    );
    expect([...used].toSorted()).toEqual(known.split(' '));
    const top = Object.keys(compose).filter((key) => !key.startsWith('x-'));
    expect(top).toEqual(['services', 'volumes']);
  });
});

describe('cluster/compose/secure.yml', () => {
  const secure = parse(read('cluster/compose/secure.yml'), { merge: true }) as ComposeFile;

  test('gives each service the files of one subject, and none the CA key', () => {
    expect(Object.keys(secure.services).toSorted()).toEqual(
      Object.keys(compose.services).toSorted(),
    );
    for (const [name, service] of Object.entries(secure.services)) {
      const subject = names.includes(name) ? name : 'client';
      const files = ['ca.crt', `${subject}.crt`, `${subject}.key`];
      const paths = files.map((file) => `/etc/rollcall/tls/${file}`);
      const [CA, CERT, KEY] = paths;
      expect(service, name).toEqual({
        environment: { ROLLCALL_TLS_CA: CA, ROLLCALL_TLS_CERT: CERT, ROLLCALL_TLS_KEY: KEY },
        volumes: files.map((file, at) => `\${ROLLCALL_CERTS:-./certs}/${file}:${paths[at]}:ro`),
      });
    }
  });
});

describe('the stack', () => {
  const [stack, single, dns, proxy] = ['stack', 'single', 'dns', 'proxy'].map(
    (name) =>
      (parse(read(`cluster/compose/${name}.yml`), { logLevel: 'error' }) as ComposeFile).services,
  );

  test.each(names)('has %s only in its own network, and publishes it only with dns.yml', (name) => {
    expect(stack?.[name]).toMatchObject({ networks: ['rollcall'], ports: [] });
    expect(dns?.[name]?.['ports']).toEqual(compose.services[name]?.['ports']);
  });

  test('has a separate volume for one node', () => {
    expect(single?.['n1']?.['volumes']).toEqual([`single-data:${configured[0]?.dataDir}`]);
  });

  test('has proxies with their own image variable, in no network of the project', () => {
    expect(proxy?.['proxy']?.['image']).toMatch(/^\$\{ROLLCALL_PROXY_IMAGE:-[^$]+$/);
    expect({ ...proxy?.['client'], ...proxy?.['proxy'] }['networks']).toEqual(['rollcall']);
  });
});

interface Package {
  readonly files: readonly string[];
  readonly scripts: Readonly<Record<string, string>>;
}
const { files, scripts } = JSON.parse(read('package.json')) as Package;
const stages = dockerfile.split(/^FROM /m).slice(1);
/** The paths that a stage copies from the checkout. */
const copied = (stage = ''): readonly string[] =>
  [...stage.matchAll(/^COPY (?!--from)(.*) \S+$/gm)].flatMap(([, paths = '']) => paths.split(' '));

describe('the image', () => {
  test('is built with every configuration that `npm run build` names', () => {
    const script = scripts['build']?.replace('node ', '') ?? '';
    const named = [...read(script).matchAll(/ -[pc] ([\w./]+)'/g)].map(([, file]) => file);
    expect(named).toEqual(['packaging/tsconfig.build.json', 'packaging/rolldown.config.ts']);
    expect(copied(stages[0])).toEqual(expect.arrayContaining([script, ...named]));
  });

  test('copies only paths that exist', () => {
    const paths = stages.flatMap(copied).map((path) => join(repositoryRoot(), path));
    expect(paths.filter((path) => !existsSync(path))).toEqual([]);
  });

  test('has, like the package, the protos and the manual that messages refer to', () => {
    for (const content of [copied(stages.at(-1)), files])
      expect(content).toEqual(expect.arrayContaining(['docs', 'proto']));
  });

  test('copies only paths that .dockerignore allows', () => {
    const allowed = [...read('.dockerignore').matchAll(/^!(.*)$/gm)].map(
      ([, glob = '']) => new RegExp(`^${glob.replaceAll('.', '\\.').replaceAll('*', '[^/]*')}$`),
    );
    const ignored = stages
      .flatMap(copied)
      .filter((path) => !allowed.some((glob) => glob.test(path)));
    expect(ignored).toEqual([]);
  });

  test('runs its entry point as an unprivileged user, with a large enough thread pool', () => {
    const last = stages.at(-1) ?? '';
    expect(last).toMatch(/^USER node$/m);
    expect(last).toMatch(/^ENTRYPOINT \["bash", "cluster\/entrypoint.sh"\]$/m);
    expect(last).toMatch(/^CMD \["server", /m);
    expect(last).toContain('UV_THREADPOOL_SIZE=8');
    expect(last).toContain('MALLOC_ARENA_MAX=1');
    expect(last + read('cluster/entrypoint.sh')).not.toContain('semi-space');
    expect(last).not.toMatch(/^RUN npm/m);
    expect(stages.every((stage) => stage.startsWith('${BASE}'))).toBe(true);
    expect(dockerfile).toContain('npm ci --omit=dev');
  });
});
