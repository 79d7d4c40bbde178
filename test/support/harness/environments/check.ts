// Fault injection self-test: node build/test/support/harness/environments/check.js.
// Checks that the host does not support are listed as skipped. When run as root, it also runs once
// as an unprivileged user.
import { spawnSync } from 'node:child_process';
import { chownSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clockChecks } from './checks/clock-checks.ts';
import { diskChecks } from './checks/disk-checks.ts';
import { checkCleanup, runUntilExit, expectNoLeaks } from './checks/cleanup-checks.ts';
import { type Check, leaderOf, openCheckEnvironment } from './checks/environment.ts';
import { networkChecks } from './checks/network-checks.ts';
import { processChecks } from './checks/process-checks.ts';
import type { Testbed } from './testbed.ts';

const program = fileURLToPath(import.meta.url);
const print = (line: string): void => void process.stdout.write(`${line}\n`);
let failures = 0;

async function report(title: string, result: Promise<string>): Promise<void> {
  const beganAtMs = performance.now();
  try {
    const what = await result;
    print(
      `ok      ${title} (${((performance.now() - beganAtMs) / 1000).toFixed(1)} s)\n        ${what}`,
    );
  } catch (error) {
    failures += 1;
    print(`FAILED  ${title}\n        ${error instanceof Error ? error.message : String(error)}`);
  }
}

function runCheck(testbed: Testbed, check: Check): Promise<void> {
  const reasons = check.needs.flatMap((capability) => testbed.missing.get(capability) ?? []);
  if (reasons.length === 0) return report(check.title, check.run(testbed));
  print(`skipped ${check.title}\n        ${reasons.join('; ')}`);
  return Promise.resolve();
}

const tailOf = (file: string): string =>
  readFileSync(file, 'utf8').split('\n').slice(-8).join('\n');

const logTails = (testbed: Testbed): string =>
  testbed.nodes.map(({ id, logFile }) => `--- ${id}\n${tailOf(logFile)}`).join('\n');

/** Runs all fault checks on one testbed. */
async function checkCapabilities(directory: string): Promise<void> {
  const testbed = await openCheckEnvironment(directory);
  try {
    await leaderOf(testbed);
    const checks = [...processChecks, ...networkChecks, ...clockChecks, ...diskChecks];
    for (const check of checks) {
      const before = failures;
      await runCheck(testbed, check);
      if (failures === before) continue;
      print(logTails(testbed));
      // Restore a healthy cluster for the next check.
      for (const node of testbed.nodes) {
        node.signal('SIGCONT');
        node.start();
        await Promise.all([node.network.heal(), node.disk.restore()]);
      }
    }
  } finally {
    await testbed.close();
    await testbed.close();
  }
  await report(
    'a closed testbed leaks nothing',
    expectNoLeaks(process.pid, directory).then(() => directory),
  );
}

const makeDirectory = (): string => mkdtempSync(join(tmpdir(), 'rollcall-faults-'));

/** Runs again as the user `nobody`, who lacks most of the capabilities. */
function checkWithoutRoot(): void {
  const nobody = 65_534;
  const directory = makeDirectory();
  chownSync(directory, nobody, nobody);
  const switchUser = ['--reuid', String(nobody), '--regid', String(nobody), '--clear-groups'];
  print('without root:');
  const { status } = spawnSync(
    'setpriv',
    [...switchUser, process.execPath, program, 'try', directory],
    {
      stdio: 'inherit',
    },
  );
  if (status !== 0) failures += 1;
}

const [task = 'all', directory = makeDirectory()] = process.argv.slice(2);
if (task === 'hold' || task === 'throw') await runUntilExit(task, directory);
await checkCapabilities(directory);
if (task === 'all') {
  await checkCleanup(program, report);
  if (process.getuid?.() === 0) checkWithoutRoot();
}
print(failures === 0 ? 'all checks passed' : `${failures} checks failed`);
process.exitCode = failures === 0 ? 0 : 1;
