// The public surface of this checkout, one line per name: what programs and scripts can rely on.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import protobuf from 'protobufjs';
import { BlockingQueries } from '../../../src/integrations/consul/api/blocking-queries.ts';
import { consulRoutes } from '../../../src/integrations/consul/api/server.ts';
import { legacyReason } from '../../../src/client/election/release.ts';
import { loadCommands } from '../../../src/programs/cli/commands/all.ts';
import { EXIT } from '../../../src/shared/lib/exit-codes.ts';
import { activeId, CAMPAIGN_KEY, STANDBY_KEY } from '../../../src/shared/model/election.ts';
import { fields } from '../../../src/shared/config/fields.ts';
import { metricsServer } from '../../../src/programs/proxy/metrics.ts';
import type { Proxy } from '../../../src/programs/proxy/proxy.ts';
import { PUBLIC_FILES } from '../../../src/shared/schema/proto-options.ts';
import { consulSettings } from '../../unit/integrations/consul/api/consul-fixture.ts';
import { listenerContext } from '../../unit/api/contexts.ts';
import { listenLocally } from '../../support/free-ports.ts';
import { type HttpFixture, startHttpFixture } from '../../unit/api/http/http-fixture.ts';
import { FakeContext } from '../../support/cli-context.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { chartSurface } from './chart-surface.ts';
import { composeSurface } from './compose-surface.ts';
import { labelSurface } from './label-surface.ts';
import { releaseSurface } from './release-surface.ts';
import { sdkSurface } from './sdk-surface.ts';
import { springSurface } from './spring-surface.ts';

const PREFIXES = ['/v1', '', '/registry'];
/** Routes outside the OpenAPI document. */
const PAGES = ['/', '/metrics', '/openapi.json', '/healthz', '/readyz'];

/** Candidates of different releases take part in one election. */
const ELECTION_SURFACE = [
  `election lease ${activeId('SERVICE')}`,
  `election metadata ${CAMPAIGN_KEY}`,
  `election metadata ${STANDBY_KEY}`,
  `election reason ${legacyReason('TOKEN')}`,
];

function* protoSurface(object: protobuf.ReflectionObject): Generator<string> {
  const name = object.fullName.slice(1);
  if (object instanceof protobuf.Enum) {
    for (const [key, id] of Object.entries(object.values)) yield `enum ${name}.${key} = ${id}`;
  } else if (object instanceof protobuf.Service) {
    for (const method of object.methodsArray) {
      const request = `${method.requestStream === true ? 'stream ' : ''}${method.requestType}`;
      const response = `${method.responseStream === true ? 'stream ' : ''}${method.responseType}`;
      yield `rpc ${name}.${method.name}(${request}) ${response}`;
    }
  } else if (object instanceof protobuf.Type) {
    for (const field of object.fieldsArray) {
      const label = field.map ? 'map ' : field.repeated ? 'repeated ' : '';
      yield `field ${name}.${field.name} = ${field.id} ${label}${field.type}`;
    }
  }
  if (!(object instanceof protobuf.Namespace)) return;
  for (const nested of object.nestedArray) yield* protoSurface(nested);
}

function* commandSurface(command: Command, path: string): Generator<string> {
  yield `command ${path}`;
  for (const { short, long } of command.options) {
    for (const flag of [short, long]) if (flag !== undefined) yield `flag ${path} ${flag}`;
  }
  for (const child of command.commands) yield* commandSurface(child, `${path} ${child.name()}`);
}

const metricsIn = (text: string): readonly string[] =>
  [...text.matchAll(/^# TYPE (rollcall_.+)$/gm)].map(([, metric]) => `metric ${metric}`);

async function proxyMetrics(): Promise<readonly string[]> {
  const idle = { routes: [], openConnections: 0 } as unknown as Proxy;
  const server = metricsServer(idle);
  const port = await listenLocally(server);
  const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  server.close().closeAllConnections();
  return metricsIn(text);
}

interface Operation {
  readonly parameters: readonly { readonly name: string; readonly in: string }[];
}

/**
 * Every route is requested with an unknown parameter, which only a mounted route rejects with 400.
 */
async function httpSurface(http: HttpFixture): Promise<readonly string[]> {
  const { json } = await http.fetch('/openapi.json');
  const { paths } = json as { readonly paths: Record<string, Record<string, Operation>> };
  const lines: string[] = [];
  for (const [path, operations] of Object.entries(paths)) {
    for (const [name, { parameters }] of Object.entries(operations)) {
      const method = name.toUpperCase();
      lines.push(...parameters.map((one) => `parameter ${method} ${path} ${one.in} ${one.name}`));
      for (const prefix of PREFIXES) {
        const url = `${prefix}${path.replaceAll(/\{\w+\}/g, 'x')}?unknown=1`;
        const { status } = await http.fetch(url, { method });
        if (status === 400) lines.push(`route ${method} ${prefix}${path}`);
      }
    }
  }
  for (const page of PAGES) {
    if ((await http.fetch(page)).status !== 404) lines.push(`route GET ${page}`);
  }
  return lines;
}

function consulSurface({ env: { node } }: HttpFixture): readonly string[] {
  const context = { ...listenerContext(node, () => undefined), settings: consulSettings };
  const queries = new BlockingQueries(context);
  const routes = consulRoutes(context, queries);
  queries.close();
  return routes.map(
    ({ method, path, id }) => `consul ${method} /v1${path}${id === undefined ? '' : '/{id}'}`,
  );
}

function packageSurface(root: string): readonly string[] {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly bin: object;
    readonly exports: object;
  };
  return [
    ...Object.keys(manifest.bin).map((name) => `package bin ${name}`),
    ...Object.keys(manifest.exports).map((path) => `package export ${path}`),
  ];
}

export async function publicSurface(): Promise<readonly string[]> {
  const root = repositoryRoot();
  const protos = new protobuf.Root();
  protos.resolvePath = (_origin, target) => join(root, 'proto', target);
  protos.loadSync([...PUBLIC_FILES], { keepCase: true });
  const program = new Command('rollcall');
  const addAllCommands = await loadCommands();
  addAllCommands(program, new FakeContext());
  await using http = await startHttpFixture();
  return [
    ...protoSurface(protos),
    ...commandSurface(program, 'rollcall'),
    ...Object.entries(EXIT).map(([name, code]) => `exit ${code} ${name}`),
    ...fields.map(({ key, flag, variable }) => `setting ${key} ${flag} ${variable}`),
    ...fields.flatMap(({ key, defaultText }) =>
      defaultText === undefined ? [] : `default ${key} = ${JSON.stringify(defaultText)}`,
    ),
    ...(await httpSurface(http)),
    ...consulSurface(http),
    ...chartSurface(join(root, 'cluster/helm/rollcall')),
    ...composeSurface(root),
    ...labelSurface(),
    ...springSurface(join(root, 'clients/java')),
    ...metricsIn((await http.fetch('/metrics')).text),
    ...(await proxyMetrics()),
    ...ELECTION_SURFACE,
    ...releaseSurface(root),
    ...packageSurface(root),
    ...sdkSurface('rollcall', join(root, 'src/client/sdk.ts')),
    ...sdkSurface('rollcall/testing', join(root, 'src/client/testing/test-registry.ts')),
  ];
}
