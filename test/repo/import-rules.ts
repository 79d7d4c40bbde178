// Dependency rules: which folders of src may import each other (ARCHITECTURE.md), and which
// packages each may use.
import { posix } from 'node:path';
import type { Finding, SourceFile } from './source-tree.ts';

/** The other folders that each folder of src may import. Every folder must be listed. */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  lib: [],
  raft: ['lib'],
  registry: ['lib'],
  input: ['schema', 'lib'],
  config: ['input', 'net/tls', 'lib'],
  telemetry: ['lib'],
  schema: ['lib'],
  model: ['schema', 'lib'],
  'net/http2': [],
  'net/grpc': ['net/http2', 'lib'],
  'net/tls': ['lib'],
  'net/listener': ['net/tls', 'ports', 'telemetry', 'lib'],
  ports: ['raft', 'registry', 'lib'],
  node: ['ports', 'raft', 'registry', 'lib'],
  storage: ['ports', 'raft', 'registry', 'lib'],
  transport: ['ports', 'raft', 'registry', 'net/grpc', 'net/http2', 'net/tls', 'telemetry', 'lib'],
  probes: ['ports', 'registry', 'net/grpc', 'lib'],
  // Runs in browsers, so its type check rejects the modules of lib that need Node.
  console: ['schema', 'lib'],
  explain: ['registry', 'lib'],
  consul: ['input', 'schema', 'registry', 'lib'],
  api: [
    'consul',
    'ports',
    'explain',
    'raft',
    'registry',
    'schema',
    'net/grpc',
    'net/listener',
    'net/tls',
    'config',
    'input',
    'telemetry',
    'lib',
  ],
  client: ['schema', 'net/tls', 'lib'],
  // The SDK's in-memory test registry reuses the real state machine.
  'client/testing': ['client', 'explain', 'registry', 'schema', 'lib'],
  proxy: ['client', 'schema', 'lib'],
  agent: ['consul', 'client', 'ports', 'registry', 'schema', 'config', 'input', 'lib'],
  mirror: ['consul', 'client', 'schema', 'lib'],
  server: [
    'api',
    'transport',
    'storage',
    'probes',
    'node',
    'ports',
    'registry',
    'client',
    'net/listener',
    'net/tls',
    'config',
    'telemetry',
    'lib',
  ],
  cli: [
    'consul',
    'server',
    'proxy',
    'mirror',
    'agent',
    'probes',
    'storage',
    'registry',
    'client',
    'schema',
    'net/tls',
    'config',
    'input',
    'telemetry',
    'lib',
  ],
};

/** Every other folder may import src/model. */
const BELOW_MODEL: ReadonlySet<string> = new Set(['lib', 'schema', 'raft']);

/** The subfolders of src/node, lowest first. Each may import only those before it. */
const NODE_LAYERS = `runtime peers requests state leases watches history drains checks members
  snapshots disk loop status lifecycle`.split(/\s+/);

/** The assembly and the node itself, directly in src/node, are above all layers. */
function layerOf(path: string): number {
  const subfolder = /^src\/node\/([^/]+)\//.exec(path)?.[1];
  return subfolder === undefined ? NODE_LAYERS.length : NODE_LAYERS.indexOf(subfolder);
}

/** The folders that may use each package. Unlisted packages may not be used in src. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  '@grpc/grpc-js': ['schema', 'net/tls', 'net/grpc', 'api', 'client'],
  '@opentelemetry/api': ['client'],
  '@grpc/proto-loader': ['schema', 'api'],
  '@grpc/reflection': ['api'],
  '@peculiar/asn1-schema': ['net/tls'],
  '@peculiar/asn1-x509': ['net/tls'],
  'classic-level': ['storage'],
  commander: ['cli'],
  'eventsource-parser': ['console'],
  'fastest-levenshtein': ['lib'],
  fastify: ['api'],
  'ipaddr.js': ['api'],
  'lossless-json': ['input'],
  'modern-tar': ['cli'],
  msgpackr: ['lib', 'ports'],
  preact: ['console'],
  uplot: ['console'],
  'prom-client': ['api', 'proxy'],
  pino: ['telemetry', 'ports', 'storage', 'transport', 'api'],
  'pino-pretty': ['telemetry'],
  protobufjs: ['registry', 'schema', 'api', 'client/testing'],
  re2js: ['consul'],
  'string-width': ['cli'],
  undici: ['proxy'],
  yaml: ['input', 'cli'],
  zod: ['config', 'api'],
};

const folderOf = (path: string): string | undefined =>
  /^src\/(client\/testing|net\/[^/]+|[^/]+)\//.exec(path)?.[1];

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
      if (from === undefined || FOLDERS[from] === undefined) {
        return [finding(file.path, 1, 'the folder is not in the dependency rules')];
      }
      return file.imports.flatMap(({ specifier, line }) => {
        const problem = importProblem(file.path, from, specifier);
        return problem === undefined ? [] : [finding(file.path, line, problem)];
      });
    });
}

function importProblem(path: string, from: string, specifier: string): string | undefined {
  if (specifier.startsWith('node:')) return undefined;
  if (!specifier.startsWith('.')) {
    const name = packageOf(specifier);
    const allowed = PACKAGES[name]?.includes(from) ?? false;
    return allowed ? undefined : `${from} may not use the package ${name}`;
  }
  if (!/\.tsx?$/.test(specifier)) return `${specifier} does not end in .ts`;
  const target = posix.join(posix.dirname(path), specifier);
  if (target === `src/${from}/index.ts`) return 'a folder may not import its own index.ts';
  const to = folderOf(target);
  if (to === undefined) return `${specifier} is outside the folders of src`;
  if (from === 'node' && to === 'node' && layerOf(target) > layerOf(path)) {
    return `${specifier} is in a higher layer of src/node`;
  }
  if (to === 'model' && !BELOW_MODEL.has(from)) return undefined;
  const allowed = to === from || (FOLDERS[from]?.includes(to) ?? false);
  return allowed ? undefined : `${from} may not import ${to}`;
}

function finding(path: string, line: number, problem: string): Finding {
  return { rule: 'imports', path, line, problem };
}
