// Dependency rules: which layers and folders of src may import each other
// (docs/development/source.md), and which packages each folder may use.
import { posix } from 'node:path';
import type { Finding, SourceFile } from './source-tree.ts';

/** The folders directly in src, with their height. A layer may import only lower layers. */
export const LAYERS: Readonly<Record<string, number>> = {
  programs: 4,
  integrations: 3,
  api: 2,
  client: 2,
  core: 1,
  shared: 0,
};

/** The only imports between integrations. */
const INTEGRATION_IMPORTS: Readonly<Record<string, string>> = {
  consul: 'mirror',
  kubernetes: 'mirror',
  docker: 'mirror',
  dns: 'consul',
};

/** The other folders, by name, that each folder of src may import. Every folder must be listed. */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries({
    'programs/cli': `server proxy agent consul/format consul/mirror kubernetes mirror client probes
      docker storage explain registry schema net/tls config input telemetry net/sockets package lib`,
    'programs/server': `consul/api dns xds api client transport storage probes node ports
      registry net/tls config telemetry net/sockets package lib`,
    'programs/agent': 'consul/format docker client ports registry schema config input lib',
    'programs/proxy': 'client schema net/sockets lib',
    // Runs in browsers, so its type check rejects the shared modules that need Node.
    'programs/console': 'schema lib',
    'integrations/consul/format': 'registry input lib',
    'integrations/consul/api': 'consul/format api ports registry config input net/tls lib',
    'integrations/consul/mirror': 'consul/format mirror client schema net/tls lib',
    'integrations/dns': 'consul/api consul/format api ports registry config net/sockets lib',
    'integrations/xds': 'api ports registry schema net/grpc telemetry lib',
    'integrations/kubernetes': 'mirror client schema net/tls lib',
    'integrations/docker': 'mirror client schema input net/sockets lib',
    'integrations/mirror': 'client schema lib',
    api: 'ports explain registry schema net/grpc net/tls config input telemetry package lib',
    client: 'schema net/tls lib',
    // The SDK's in-memory test registry reuses the real state machine.
    'client/testing': 'client explain registry schema lib',
    'core/raft': 'lib',
    'core/registry': 'msgpack lib',
    'core/ports': 'raft registry net/sockets msgpack lib',
    'core/node': 'ports raft registry lib',
    'core/storage': 'ports raft registry lib',
    'core/transport':
      'ports raft registry net/grpc net/http2 net/tls telemetry net/sockets msgpack lib',
    'core/probes': 'ports registry net/grpc net/tls net/sockets lib',
    'core/explain': 'registry lib',
    'shared/lib': '',
    'shared/scheduling': 'lib',
    'shared/text': 'scheduling lib',
    'shared/msgpack': 'lib',
    'shared/package': 'lib',
    'shared/net/address': 'lib',
    'shared/net/sockets': 'lib',
    'shared/schema': 'package text lib',
    'shared/model': 'schema text lib',
    'shared/input': 'schema lib',
    'shared/config': 'input net/tls lib',
    'shared/telemetry': 'lib',
    'shared/net/http2': '',
    'shared/net/grpc': 'net/http2 lib',
    'shared/net/tls': 'lib',
  }).map(([folder, names]) => [folder, names.match(/\S+/g) ?? []]),
);

/** A folder may import these without listing them, unless it is in EXPLICIT. */
const IMPLICIT: ReadonlySet<string> = new Set(['model', 'text', 'scheduling', 'net/address']);
const EXPLICIT: ReadonlySet<string> = new Set([
  ...IMPLICIT,
  ...'lib schema msgpack package raft'.split(' '),
]);

/**
 * Subfolders in order, lowest first. Each may import only those before it, and not those that it is
 * joined to by `|`. `.` stands for the files directly in the folder.
 */
const SUBFOLDER_ORDER: Readonly<Record<string, string>> = {
  'core/node': `runtime peers requests state leases watches history drains callers checks crashes members
    snapshots disk loop status lifecycle .`,
  'core/registry': `instance model codec catalog state access health agents routing protection
    definitions commands queries .`,
  api: 'listener auth validation handlers . grpc|http',
};

/** The folders that may use each package. Unlisted packages may not be used in src. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  '@exodus/bytes': ['input'],
  '@grpc/grpc-js': ['schema', 'net/tls', 'net/grpc', 'api', 'client'],
  '@opentelemetry/api': ['client'],
  '@grpc/proto-loader': ['schema', 'api'],
  '@grpc/reflection': ['api'],
  '@peculiar/asn1-schema': ['net/tls'],
  '@peculiar/asn1-x509': ['net/tls'],
  'classic-level': ['storage'],
  commander: ['cli'],
  'eventsource-parser': ['console'],
  'fastest-levenshtein': ['text'],
  fastify: ['api'],
  'ipaddr.js': ['dns'],
  'lossless-json': ['input'],
  'modern-tar': ['cli'],
  msgpackr: ['msgpack', 'ports'],
  preact: ['console'],
  'pretty-bytes': ['text'],
  uplot: ['console'],
  'prom-client': ['api', 'proxy'],
  pino: ['telemetry', 'ports', 'storage', 'transport', 'api', 'dns'],
  'pino-pretty': ['telemetry'],
  protobufjs: ['registry', 'schema', 'api', 'xds', 'client/testing'],
  re2js: ['consul/format'],
  'string-width': ['cli'],
  undici: ['proxy'],
  yaml: ['input', 'cli'],
  zod: ['config', 'api', 'consul/api'],
};

const REPLAY_LEVELS = 'src/shared/model/levels/replay-levels.ts';
/** The tables of fields state the level that a stored command gets, and compare nothing. */
const REPLAYING = /^src\/(?:core\/(?:registry|storage)\/|shared\/model\/instance\/\w+-fields\.ts$)/;

/** A folder's path without its layer: `raft` for `core/raft`. The SDK's folders keep theirs. */
const nameOf = (folder: string): string =>
  folder.replace(/^(?:programs|integrations|core|shared)\//, '');

const LONGEST_FIRST = Object.keys(FOLDERS).toSorted((a, b) => b.length - a.length);

const folderOf = (path: string): string | undefined =>
  LONGEST_FIRST.find((folder) => path.startsWith(`src/${folder}/`));

const ranksOf = (folder: string): readonly (readonly string[])[] =>
  SUBFOLDER_ORDER[folder]?.split(/\s+/).map((rank) => rank.split('|')) ?? [];

const subfolderOf = (path: string, folder: string): string =>
  posix.dirname(posix.relative(`src/${folder}`, path)).replace(/\/.*/, '');

/** The path prefixes that these rules name. A name that is no folder is returned as it is. */
export const IMPORT_RULE_PREFIXES: readonly string[] = [
  ...[...Object.keys(LAYERS), ...Object.keys(FOLDERS)].map((folder) => `src/${folder}/`),
  ...Object.keys(SUBFOLDER_ORDER).flatMap((folder) =>
    ranksOf(folder)
      .flat()
      .map((subfolder) => posix.join('src', folder, subfolder, '/')),
  ),
  ...Object.entries(INTEGRATION_IMPORTS)
    .flat()
    .map((name) => `src/integrations/${name}/`),
  ...[Object.values(FOLDERS), Object.values(PACKAGES), [...EXPLICIT]].flat(2).map((name) => {
    const folder = LONGEST_FIRST.find((one) => nameOf(one) === name);
    return folder === undefined ? name : `src/${folder}/`;
  }),
];

/** The package name of a bare specifier: `a` for `a/b.js`, `@a/b` for `@a/b/c.js`. */
const packageOf = (specifier: string): string =>
  specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/');

export function checkImports(files: readonly SourceFile[]): readonly Finding[] {
  return files
    .filter((file) => file.path.startsWith('src/'))
    .flatMap((file) => {
      const from = folderOf(file.path);
      if (from === undefined || (from in SUBFOLDER_ORDER && rankOf(file.path, from) < 0)) {
        return [finding(file.path, 1, 'the folder is not in the dependency rules')];
      }
      return file.imports.flatMap(({ specifier, line }) => {
        const problem = importProblem(file.path, from, specifier);
        return problem === undefined ? [] : [finding(file.path, line, problem)];
      });
    });
}

const rankOf = (path: string, folder: string): number =>
  ranksOf(folder).findIndex((rank) => rank.includes(subfolderOf(path, folder)));

function importProblem(path: string, from: string, specifier: string): string | undefined {
  if (specifier.startsWith('node:')) return undefined;
  if (!specifier.startsWith('.')) {
    const name = packageOf(specifier);
    const allowed = PACKAGES[name]?.includes(nameOf(from)) ?? false;
    return allowed ? undefined : `${nameOf(from)} may not use the package ${name}`;
  }
  if (!/\.tsx?$/.test(specifier)) return `${specifier} does not end in .ts`;
  const target = posix.join(posix.dirname(path), specifier);
  if (target === `src/${from}/index.ts`) return 'a folder may not import its own index.ts';
  if (target === REPLAY_LEVELS && !REPLAYING.test(path))
    return 'only replay and stored formats depend on a level up to MIN_LEVEL';
  const to = folderOf(target);
  if (to === undefined) return `${specifier} is outside the folders of src`;
  if (to === from) return orderProblem(from, path, target);
  return layerProblem(from, to) ?? folderProblem(from, to);
}

function orderProblem(folder: string, path: string, target: string): string | undefined {
  if (!(folder in SUBFOLDER_ORDER)) return undefined;
  const [from, to] = [subfolderOf(path, folder), subfolderOf(target, folder)];
  if (from === to || rankOf(target, folder) < rankOf(path, folder)) return undefined;
  return `in src/${folder}, ${to} is not below ${from}`;
}

/** These rules hold whatever FOLDERS allows. */
function layerProblem(from: string, to: string): string | undefined {
  const [fromLayer = '', fromPart = ''] = from.split('/');
  const [toLayer = '', toPart] = to.split('/');
  if (fromLayer === 'integrations' && toLayer === fromLayer) {
    const allowed = toPart === fromPart || toPart === INTEGRATION_IMPORTS[fromPart];
    return allowed ? undefined : `the integration ${fromPart} may not import ${toPart}`;
  }
  if (toLayer === fromLayer) return undefined;
  const isBelow = (LAYERS[toLayer] ?? Infinity) < (LAYERS[fromLayer] ?? 0);
  if (!isBelow) return `the layer ${fromLayer} may not import the layer ${toLayer}`;
  return from === 'client' && toLayer === 'core'
    ? 'only client/testing may import core'
    : undefined;
}

function folderProblem(from: string, to: string): string | undefined {
  if (IMPLICIT.has(nameOf(to)) && !EXPLICIT.has(nameOf(from))) return undefined;
  const allowed = FOLDERS[from]?.includes(nameOf(to)) ?? false;
  return allowed ? undefined : `${nameOf(from)} may not import ${nameOf(to)}`;
}

function finding(path: string, line: number, problem: string): Finding {
  return { rule: 'imports', path, line, problem };
}
