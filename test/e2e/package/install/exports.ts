// Verifies an installed package: its exports work against a registry, its types compile, and the
// package linters pass.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const run = promisify(execFile);
const timeoutMs = 120_000;
/** Pinned, so that new lint rules are adopted deliberately. */
const publint = 'publint@0.3.25';
const attw = '@arethetypeswrong/cli@0.18.6';

const program = (name: string): string => `
import { createServer } from 'node:http';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { credentials, Client, type ServiceError } from '@grpc/grpc-js';
import { fixed, rollcall, type Instance, type ServiceSummary } from '${name}';
import { testRegistry } from '${name}/testing';

const server = createServer().listen(0, '127.0.0.1');
const me = await rollcall.register('exported', server, { host: '127.0.0.1' });
const service = rollcall.service('exported');
await service.ready();
const found: readonly Instance[] = service.instances;
const { generation } = me;
const { pending } = await me.leave();
const then: readonly ServiceSummary[] = await rollcall.services({ atRevision: generation });

const registry = testRegistry();
registry.put('a', { host: '10.0.0.1', port: 1 });
const inMemory = registry.client().service('a');
await inMemory.ready();

const known = fixed({ b: ['10.0.0.1:1'] }).service('b').instances.length;
const proto = existsSync(fileURLToPath(import.meta.resolve('${name}/proto/rollcall/v1/registry.proto')));

// The node's own health service stands in for an application's gRPC server.
const grpc = fixed({ c: [process.env.ROLLCALL_ENDPOINTS ?? ''] }).grpc();
const stub = new Client('rollcall:///c', credentials.createInsecure(), grpc);
const same = (bytes: Buffer): Buffer => bytes;
const failure = await new Promise<ServiceError | null>((resolve) =>
  stub.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, Buffer.alloc(0), resolve),
);
stub.close();
console.log(JSON.stringify([failure, found[0]?.id === me.id, pending, inMemory.instances.length, known, proto, then[0]?.total]));
`;

/**
 * Compiles a program against the package's types in strict mode and runs it. It must exit by
 * itself.
 */
export async function checkExports(
  project: string,
  name: string,
  endpoints: string,
): Promise<void> {
  const folder = join(project, 'program');
  await mkdir(folder);
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }\n');
  await writeFile(join(folder, 'index.ts'), program(name));
  const modules = join(repositoryRoot(), 'node_modules');
  const types = ['--types', 'node', '--typeRoots', join(modules, '@types')];
  const strict = ['--strict', '--module', 'nodenext', '--target', 'es2023'];
  await run(join(modules, '.bin/tsc'), [...strict, ...types, 'index.ts'], {
    cwd: folder,
    timeout: timeoutMs,
  });
  const { stdout } = await run(process.execPath, ['index.js'], {
    cwd: folder,
    env: { ...process.env, ROLLCALL_ENDPOINTS: endpoints },
    timeout: timeoutMs,
  });
  assert(stdout === '[null,true,0,1,1,true,1]\n', `the exports of ${name} work: ${stdout}`);
}

/** Lints the file from `npm pack`. Both linters exit with an error on a problem. */
export async function lintPackage(file: string, home: string): Promise<void> {
  assert(existsSync(file), `${file} is there`);
  const options = { cwd: home, timeout: timeoutMs };
  const npx = (...args: readonly string[]) => run('npx', ['--yes', ...args], options);
  await npx(publint, file, '--strict');
  // That entry is the program, which is resolved by path and has no types.
  await npx(attw, file, '--format', 'ascii', '--exclude-entrypoints', 'cli');
}
