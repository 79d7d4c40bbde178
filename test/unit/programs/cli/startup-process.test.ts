// The built program loads only the code that a command needs (docs/development/source.md).
import { isAscii } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const PRELOAD = ['--require', join(import.meta.dirname, 'programs/list-modules.cjs')];
const built = (file: string): string => join(repositoryRoot(), 'dist/cli', file);

interface Loaded {
  readonly packages: readonly string[];
  /** The bundled source files, as paths below src. */
  readonly sources: readonly string[];
}

function loadedIn(output: string): Loaded {
  const paths = JSON.parse(output.slice(output.lastIndexOf('["'))) as readonly string[];
  const files = paths
    .filter((path) => path.startsWith(built('')) && path.endsWith('.js'))
    .flatMap(
      (path) =>
        readFileSync(path, 'utf8').match(/(?<=^\/\/ )(?:src|\S*node_modules)\/\S+$/gm) ?? [],
    );
  const packages = [...paths.filter((path) => !path.startsWith(built(''))), ...files].flatMap(
    (path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
  );
  return {
    packages: [...new Set(packages)].toSorted(),
    sources: files.filter((path) => path.startsWith('src/')).map((path) => path.slice(4)),
  };
}

function run(entry: string, ...args: readonly string[]): Loaded & { readonly stdout: string } {
  const command = [...PRELOAD, built(entry), ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { encoding: 'utf8' });
  expect(status, stderr).toBe(0);
  return { ...loadedIn(stderr), stdout };
}

const commandsOf = ({ sources }: Loaded): readonly string[] =>
  sources.flatMap((path) => /^programs\/cli\/commands\/(.*)\.ts/.exec(path)?.[1] ?? []).toSorted();

test.for(['main.js', 'rollcall.cjs'])('%s --version loads no command and no package', (entry) => {
  const loaded = run(entry, '--version');
  expect(loaded.stdout).toMatch(/^\d+\.\d+\.\d+/);
  expect(loaded.packages).toEqual([]);
  expect(commandsOf(loaded)).toEqual([]);
});

test("a client command and a node load neither each other's code nor unused packages", async () => {
  const cluster = await ProcessCluster.start({ nodes: 1, nodeFlags: PRELOAD });
  onTestFinished(() => cluster.stop('SIGKILL'));
  const endpoints = ['--endpoints', cluster.endpoints.join()];
  const client = run('main.js', ...endpoints, 'services');
  expect(commandsOf(client)).toEqual(['all', 'lists']);
  expect(client.packages).toContain('@grpc/grpc-js');
  const ofNode = /^(?:api|core\/(?:node|raft|storage|registry\/commands))\//;
  expect(client.sources.filter((path) => ofNode.test(path))).toEqual([]);
  const unused = ['@grpc/proto-loader', 'fastify', 'msgpackr-extract', 'string-width', 'yaml'];
  for (const name of [...unused, 'classic-level', 'pino', 'zod'])
    expect(client.packages).not.toContain(name);

  // A table with wide characters loads its library late.
  const instance = ['--service', 'shop', '--host', '127.0.0.1', '--port', '1', '--permanent'];
  run('main.js', 'register', ...instance, '--service-version', '第一', ...endpoints);
  const wide = run('main.js', 'instances', 'shop', '-o', 'wide', ...endpoints);
  expect(wide.stdout).toContain('第一');
  expect(wide.packages).toContain('string-width');

  for (const process of cluster.nodes) {
    await process.kill('SIGTERM');
    const node = loadedIn(readFileSync(process.logFile, 'utf8'));
    expect(commandsOf(node)).toEqual(['server']);
    for (const name of [...unused, '@grpc/grpc-js']) expect(node.packages).not.toContain(name);
  }
});

test('the bundle is ASCII, which V8 keeps in memory with one byte per character', () => {
  const files = globSync(built('**/*.js'));
  expect(files).toContain(built('main.js'));
  expect(files.filter((file) => !isAscii(readFileSync(file)))).toEqual([]);
});
