// npm run suite: runs a suite by name. A program receives the remaining arguments; scenarios run in
// vitest.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type Scenarios, suites, usageMessage } from './suite-list.ts';
import { parseScenarioOptions } from './suite-options.ts';
import { LOOPBACK_TARGETS } from './support/loopback-only.ts';
import { repositoryRoot } from './support/repository-root.ts';
import { requirePosix } from './support/require-posix.ts';
import { usageOrExit } from './support/usage.ts';

/** Resolves with the exit code. */
async function runScenarios(name: string, suite: Scenarios): Promise<number> {
  const { args, env, quick } = usageOrExit((given) => parseScenarioOptions(name, suite, given));
  const cwd = repositoryRoot();
  const vitest = [process.execPath, join(cwd, 'node_modules/vitest/vitest.mjs'), 'run'];
  const config = ['--config', 'test/vitest.e2e.config.ts', `test/e2e/${suite.scenarios}`];
  const isolation = (await suite.isolation?.(quick)) ?? [];
  const [file = '', ...rest] = [...isolation, ...vitest, ...config, ...args];
  const child = spawn(file, rest, { cwd, env: { ...process.env, ...env }, stdio: 'inherit' });
  // Ctrl-C reaches the child by itself.
  process.on('SIGINT', () => undefined);
  // `unshare` ignores SIGTERM, but its end takes the namespaces' processes with it.
  process.on('SIGTERM', () => child.kill(isolation.length > 0 ? 'SIGKILL' : 'SIGTERM'));
  await once(child, 'exit');
  return child.exitCode ?? 130;
}

requirePosix();
const [name = '--help', ...args] = process.argv.slice(2);
const message = usageMessage(name, args);
const suite = suites[name];
if (message !== undefined) {
  console[message.isError ? 'error' : 'log'](message.text);
  process.exitCode = message.isError ? 2 : 0;
} else if (suite !== undefined) {
  // Remove the name, so that the suite sees its options as a standalone program would.
  process.argv.splice(2, 1);
  // Benchmarks measure the default settings, so they register only loopback addresses.
  if (!['bench', 'width'].includes(name)) Object.assign(process.env, LOOPBACK_TARGETS);
  if ('file' in suite) await import(new URL(suite.file, import.meta.url).href);
  else process.exitCode = await runScenarios(name, suite);
}
