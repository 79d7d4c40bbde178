// The installed SDK under the module systems, bundlers and test runners that applications use.
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { installTimeoutMs } from './project.ts';

const run = promisify(execFile);
const TIMEOUT_MS = 120_000;
/** TypeScript 5 is the oldest that the guide names. exports.ts uses the latest. */
const TOOLS = ['esbuild@0.28.2', '@vercel/ncc@0.45.0', 'jest@30.5.2', 'typescript@5.9.3'];
/** An application's dispatcher may be older than Node's `fetch`. The unit tests use the latest. */
const UNDICI = 'undici@7.30.4';

/** Registers a server, calls it and deregisters it. Resolves with `ok 0`. */
const ROUND_TRIP = `async function roundTrip(service) {
  const server = createServer((_request, response) => response.end('ok')).listen(0, '127.0.0.1');
  const me = await rollcall.register(service, server, { host: '127.0.0.1', signals: false });
  await rollcall.service(service).ready();
  const body = await (await rollcall.service(service).fetch('/')).text();
  const { pending } = await me.leave();
  await rollcall.close();
  return body + ' ' + pending;
}`;
// An ES module bundle of esbuild cannot `require` a built-in module.
const REQUIRES = `const { createServer } = process.getBuiltinModule('node:http');
const { rollcall } = require('rollcall-client');`;
const PRINT = 'roundTrip(process.argv[2]).then(console.log);';

const FILES: Readonly<Record<string, string>> = {
  'app.cjs': [REQUIRES, ROUND_TRIP, PRINT].join('\n'),
  'app.mjs': `import { createServer } from 'node:http';
import { rollcall } from 'rollcall-client';
${ROUND_TRIP}
${PRINT}`,
  'app.test.cjs': `${REQUIRES}
const { testRegistry } = require('rollcall-client/testing');
${ROUND_TRIP}
test('a real registry', async () => expect(await roundTrip('jest')).toBe('ok 0'), 60000);
test('a registry in memory', async () => {
  const registry = testRegistry();
  registry.put('a', { host: '10.0.0.1', port: 1 });
  await registry.client().service('a').ready();
});`,
  'typed.ts': `import { rollcall, type Rollcall } from 'rollcall-client';
import { testRegistry } from 'rollcall-client/testing';
const client: Rollcall = testRegistry().client();
rollcall.services().then((services) => console.log(typeof services.length, typeof client));`,
  'both.mjs': `import { createRequire } from 'node:module';
import { rollcall } from 'rollcall-client';
console.log(rollcall === createRequire(import.meta.url)('rollcall-client').rollcall);`,
  'dispatchers.mjs': `import { once } from 'node:events';
import { createServer } from 'node:http';
import { fixed } from 'rollcall-client';
import { Agent, EnvHttpProxyAgent, setGlobalDispatcher } from 'undici';
async function serve(name) {
  const server = createServer((_request, response) => response.end(name)).listen(0, '127.0.0.1');
  server.on('connect', (_request, socket) => {
    socket.write('HTTP/1.1 200 OK\\r\\n\\r\\n');
    server.emit('connection', socket);
  });
  await once(server, 'listening');
  return '127.0.0.1:' + server.address().port;
}
const shop = fixed({ shop: [await serve('instance')] }).service('shop');
const httpProxy = 'http://' + (await serve('proxy'));
const get = async (init) => (await shop.fetch('/', init)).text();
let connections = 0;
const dispatcher = new Agent().on('connect', () => connections++);
const seen = [await get({ dispatcher }), connections];
for (const noProxy of ['shop', '127.0.0.1', 'other']) {
  setGlobalDispatcher(new EnvHttpProxyAgent({ httpProxy, noProxy }));
  seen.push(await get());
}
seen.push(await get({ dispatcher: new EnvHttpProxyAgent({ httpProxy, noProxy: 'shop' }) }));
console.log(seen.join(' '));
process.exit();`,
};

interface Bundling {
  readonly command: string;
  /** The bundle, which has to run without any other file. */
  readonly output: string;
}

const ESBUILD = 'esbuild --bundle --platform=node';
const BUNDLES: readonly Bundling[] = [
  { command: `${ESBUILD} app.cjs --outfile=out/a.cjs`, output: 'out/a.cjs' },
  { command: `${ESBUILD} app.cjs --format=esm --outfile=out/b.mjs`, output: 'out/b.mjs' },
  { command: `${ESBUILD} app.mjs --format=esm --minify --outfile=out/c.mjs`, output: 'out/c.mjs' },
  { command: 'ncc build app.cjs --out ncc', output: 'ncc/index.cjs' },
];

interface Shell {
  readonly shell: (command: string) => Promise<unknown>;
  readonly expectOutput: (command: string, expected: string, cwd?: string) => Promise<void>;
}

/** `project` has rollcall-client installed, and a registry listens at `endpoints`. */
async function prepare(
  project: string,
  endpoints: string,
  tools: readonly string[],
): Promise<Shell> {
  const install = ['install', '--no-audit', '--no-fund', ...tools];
  await run('npm', install, { cwd: project, timeout: installTimeoutMs });
  for (const [name, text] of Object.entries(FILES)) await writeFile(join(project, name), text);
  const path = `${join(project, 'node_modules/.bin')}:${process.env['PATH']}`;
  const env = { ...process.env, PATH: path, ROLLCALL_ENDPOINTS: endpoints };
  const shell = (command: string, cwd = project) =>
    run('sh', ['-c', command], { cwd, env, timeout: TIMEOUT_MS });
  const expectOutput = async (command: string, expected: string, cwd?: string): Promise<void> => {
    const { stdout } = await shell(command, cwd);
    assert(stdout.trim() === expected, `${command} printed "${stdout}", not "${expected}"`);
  };
  return { shell, expectOutput };
}

export async function checkModuleSystems(project: string, endpoints: string): Promise<void> {
  const { expectOutput } = await prepare(project, endpoints, [UNDICI]);
  await Promise.all([
    expectOutput('node app.cjs commonjs', 'ok 0'),
    expectOutput('node both.mjs', 'true'),
    expectOutput('node dispatchers.mjs', 'instance 1 instance instance proxy instance'),
  ]);
}

export async function checkToolchains(project: string, endpoints: string): Promise<void> {
  const { shell, expectOutput } = await prepare(project, endpoints, TOOLS);
  const otherDir = await mkdtemp(join(tmpdir(), 'rollcall-bundles-'));
  const checkBundle = async ({ command, output }: Bundling, at: number): Promise<void> => {
    await shell(command);
    const file = output.replace('/', '-');
    await copyFile(join(project, output), join(otherDir, file));
    await expectOutput(`node ${file} bundle-${at}`, 'ok 0', otherDir);
  };
  const tsc = 'tsc --target es2022 --skipLibCheck --strict typed.ts';
  try {
    await Promise.all([
      ...BUNDLES.map(checkBundle),
      expectOutput(`${tsc} --module commonjs && node typed.js`, 'number object'),
      shell(`${tsc} --module node16 --noEmit`),
      shell(`jest --testMatch '**/app.test.cjs'`),
    ]);
  } finally {
    await rm(otherDir, { recursive: true, force: true });
  }
}
