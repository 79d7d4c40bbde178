// Builds dist/. It is plain JavaScript and needs no POSIX shell, so that `npm install` works on
// every platform. With an argument, it runs as the npm script of that name.
import { execSync } from 'node:child_process';
import { chmodSync, existsSync, rmSync } from 'node:fs';

const MIN_NODE = { major: 26, minor: 1 };
const LAUNCHER = 'dist/cli/rollcall.cjs';
const GENERATED = 'src/shared/schema/gen';
/** Inputs of every step. The lock file stands for node_modules. */
const TOOLCHAIN = ['package.json', 'package-lock.json', 'packaging'];
const PUBLIC_FILES = [
  'rollcall/v1/registry.proto',
  'rollcall/v1/cluster.proto',
  'rollcall/v1/access.proto',
  'rollcall/v1/routing.proto',
  'grpc/health/v1/health.proto',
];
const TYPE_OPTIONS =
  '--grpcLib=@grpc/grpc-js --keepCase --longs=String --enums=String --defaults --oneofs ' +
  `--importFileExtension=.ts --outDir=${GENERATED} --includeDirs=proto`;
const hasTools = existsSync('node_modules/typescript');

/** @param {string} command */
function run(command) {
  try {
    // The output appears only on failure, because `npm pack --json` needs standard output.
    execSync(command, { stdio: ['ignore', 'pipe', 'inherit'] });
  } catch (error) {
    process.stderr.write(`${error.stdout}The build failed at: ${command}\n`);
    process.exit(1);
  }
}

/**
 * @param {string} name
 * @param {Omit<import('./build-stamp.mjs').Step, 'stamp'>} files
 * @param {() => void | Promise<void>} make
 */
async function step(name, files, make) {
  // Imported late, because the package has only this file.
  const { unlessUpToDate } = await import('./build-stamp.mjs');
  const inputs = [...TOOLCHAIN, ...files.inputs];
  await unlessUpToDate({ ...files, inputs, stamp: `build/stamps/${name}` }, make);
}

async function generate() {
  await step('gen', { inputs: ['proto'], outputs: [GENERATED] }, async () => {
    rmSync(GENERATED, { recursive: true, force: true });
    run(`proto-loader-gen-types ${PUBLIC_FILES.join(' ')} ${TYPE_OPTIONS}`);
    (await import('./descriptors.mjs')).writeDescriptors(PUBLIC_FILES, GENERATED);
  });
}

async function build() {
  await generate();
  const inputs = [
    'src',
    'proto',
    'tsconfig.json',
    'packaging/tsconfig.build.json',
    'packaging/rolldown.config.ts',
  ];
  await step('dist', { inputs, outputs: ['dist'] }, async () => {
    run('tsc -p packaging/tsconfig.build.json');
    run('rolldown -c packaging/rolldown.config.ts');
    // Imported late, because it needs a development dependency.
    await (await import('./console-files.mjs')).assembleConsole('dist/console');
    for (const program of ['dist/cli/main.js', LAUNCHER]) chmodSync(program, 0o755);
  });
}

/** Compiles the suites, benchmarks and packaging scripts to build/. */
async function buildTools() {
  await generate();
  const folders = ['src', 'test', 'cluster', 'packaging'];
  const files = {
    inputs: [...folders, 'tsconfig.json', 'packaging/tsconfig.tools.json'],
    only: /\.(?:[cm]?ts|tsx|mjs|json)$/,
    outputs: folders.map((folder) => `build/${folder}`),
  };
  await step('tools', files, () => run('tsc --project packaging/tsconfig.tools.json --noCheck'));
}

const [script] = process.argv.slice(2);
// npm only warns about `engines`, and not at all for `npm start` or `npm test`.
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < MIN_NODE.major || (major === MIN_NODE.major && minor < MIN_NODE.minor)) {
  process.stderr.write(
    `Rollcall needs Node ${MIN_NODE.major}.${MIN_NODE.minor} or newer, but ${process.execPath} is ${process.version}: upgrade Node\n`,
  );
  process.exit(2);
}
if (script === 'prepack') {
  // `prepare` follows, and builds from scratch.
  rmSync('dist', { recursive: true, force: true });
  if (!hasTools) run('npm ci --no-audit --no-fund --ignore-scripts');
} else if (script === 'prepare') {
  // npx runs `prepare` on every call in a checkout. A rebuild would delete files that a running
  // cluster has yet to load.
  const isNpx = process.env.npm_command === 'exec' && existsSync(LAUNCHER);
  if (hasTools && !isNpx) await build();
} else if (script === 'gen') {
  await generate();
} else if (script === 'build:tools') {
  await buildTools();
} else {
  await build();
}
