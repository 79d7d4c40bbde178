// npm run pack:client: assembles the package rollcall-client in build/client-package from the SDK
// part of dist.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const target = join(root, 'build/client-package');

interface Manifest {
  readonly [field: string]: unknown;
  readonly name: string;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly peerDependencies: Readonly<Record<string, string>>;
}

const PATHS = ['dist/client', 'dist/commonjs', 'proto/grpc', 'proto/rollcall/v1', 'LICENSE'];
const ENTRY_TYPES = ['dist/client/sdk.d.ts', 'dist/client/testing/test-registry.d.ts'];
const RELATIVE_IMPORT = /(?:from |import\(?\s*)['"](\.[^'"]*)\.[jt]s['"]/g;
const DEPENDENCIES = ['@grpc/proto-loader', 'protobufjs'];
/** Fields that are the same as in the package rollcall. */
const SHARED_FIELDS = [
  'version',
  'license',
  'homepage',
  'repository',
  'gitHead',
  'publishConfig',
  'type',
  'engines',
  'main',
  'types',
  'typesVersions',
  'peerDependenciesMeta',
];

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const whole = JSON.parse(read('package.json')) as Manifest;
const manifest = {
  name: `${whole.name}-client`,
  description: 'Service registration, discovery and load balancing with Rollcall.',
  ...Object.fromEntries(SHARED_FIELDS.map((field) => [field, whole[field]])),
  // This package does not have the program.
  exports: Object.fromEntries(
    Object.entries(whole['exports'] as object).filter(([path]) => path !== './cli'),
  ),
  sideEffects: false,
  dependencies: Object.fromEntries(
    DEPENDENCIES.map((name) => [name, `^${whole.dependencies[name]}`]),
  ),
  peerDependencies: { '@grpc/grpc-js': '^1.14.4', ...whole.peerDependencies },
};

rmSync(target, { recursive: true, force: true });
// Only the declarations that the public types refer to are shipped.
const declarations = new Set(ENTRY_TYPES.map((path) => join(root, path)));
for (const file of declarations) {
  for (const [, path] of readFileSync(file, 'utf8').matchAll(RELATIVE_IMPORT)) {
    declarations.add(join(dirname(file), `${path}.d.ts`));
  }
}
const filter = (path: string): boolean => !path.endsWith('.d.ts') || declarations.has(path);
for (const path of PATHS) cpSync(join(root, path), join(target, path), { recursive: true, filter });
// Relative links would be broken in the package.
const readme = read('docs/guides/node.md').replaceAll(/\[([^\]]+)\]\((?!#|https?:)[^)]+\)/g, '$1');
writeFileSync(join(target, 'README.md'), readme);
writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
process.stdout.write(`${target}\n`);
