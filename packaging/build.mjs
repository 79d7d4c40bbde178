// Builds dist/. It is plain JavaScript and needs no POSIX shell, so that `npm install` works on
// every platform. With an argument, it runs as that npm lifecycle script.
import { execSync } from 'node:child_process';
import { chmodSync, existsSync, rmSync } from 'node:fs';

const LAUNCHER = 'dist/cli/rollcall.cjs';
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

async function build() {
  run('npm run --silent gen');
  run('tsc -p tsconfig.build.json');
  run('rolldown -c rolldown.config.ts');
  // Imported late, because it needs a development dependency.
  await (await import('./console-files.mjs')).assembleConsole('dist/console');
  for (const program of ['dist/cli/main.js', LAUNCHER]) chmodSync(program, 0o755);
}

const [script] = process.argv.slice(2);
if (script === 'prepack') {
  // `prepare` follows, and builds from scratch.
  rmSync('dist', { recursive: true, force: true });
  if (!hasTools) run('npm ci --no-audit --no-fund --ignore-scripts');
} else if (script === 'prepare') {
  // npx runs `prepare` on every call in a checkout. A rebuild would delete files that a running
  // cluster has yet to load.
  const isNpx = process.env.npm_command === 'exec' && existsSync(LAUNCHER);
  if (hasTools && !isNpx) await build();
} else {
  await build();
}
