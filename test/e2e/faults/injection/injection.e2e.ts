// npm run suite -- fault-injection: each fault has its intended effect, and a testbed leaves nothing
// on the host. Under root, the fault checks also run as an unprivileged user.
import { chownSync, readFileSync } from 'node:fs';
import { aroundAll, describe, expect, type TestContext } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import {
  cleanupChecks,
  expectNoLeaks,
  makeDirectory,
} from '../../../support/harness/environments/checks/cleanup-checks.ts';
import { clockChecks } from '../../../support/harness/environments/checks/clock-checks.ts';
import { diskChecks } from '../../../support/harness/environments/checks/disk-checks.ts';
import {
  type Check,
  leaderOf,
  openCheckEnvironment,
} from '../../../support/harness/environments/checks/environment.ts';
import { networkChecks } from '../../../support/harness/environments/checks/network-checks.ts';
import { processChecks } from '../../../support/harness/environments/checks/process-checks.ts';
import type { Testbed } from '../../../support/harness/environments/testbed.ts';
import { print } from '../../../support/print.ts';
import { requireProgram } from '../../../support/required-program.ts';
import { scenario } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const NOBODY = 65_534;
const isRoot = process.getuid?.() === 0;
let testbed: Testbed;

async function runCheck(check: Check, context: TestContext): Promise<string> {
  const reason = check.needs.flatMap((need) => testbed.missing.get(need) ?? []).join('; ');
  const program = /(\S+) is not installed/.exec(reason)?.[1];
  if (program !== undefined) requireProgram(context, program);
  context.skip(reason !== '', reason);
  context.onTestFailed(async () => {
    for (const { id, logFile } of testbed.nodes)
      print(`--- ${id}\n${readFileSync(logFile, 'utf8').split('\n').slice(-8).join('\n')}`);
    // Restore a healthy cluster for the next check.
    for (const node of testbed.nodes) {
      node.signal('SIGCONT');
      node.start();
      await Promise.all([node.network.heal(), node.disk.restore()]);
    }
  });
  return check.run(testbed);
}

describe(isRoot ? 'faults as root' : 'faults without root', () => {
  aroundAll(async (runScenarios) => {
    const directory = makeDirectory();
    testbed = await openCheckEnvironment(directory);
    try {
      await leaderOf(testbed);
      await runScenarios();
    } finally {
      // Closing is idempotent, and leaks nothing.
      await testbed.close();
      await testbed.close();
    }
    await expectNoLeaks(process.pid, directory);
  });
  for (const check of [...processChecks, ...networkChecks, ...clockChecks, ...diskChecks])
    scenario(check.title, (context) => runCheck(check, context));
});

for (const [title, run] of Object.entries(cleanupChecks)) scenario(title, run);

if (isRoot) {
  scenario('faults without root', async ({ task }) => {
    const asNobody = `setpriv --reuid ${NOBODY} --regid ${NOBODY} --clear-groups`.split(' ');
    // Vitest keeps a token in the user's data directory.
    using data = tempDir('nobody');
    chownSync(data.path, NOBODY, NOBODY);
    const vitest = [process.execPath, 'node_modules/vitest/vitest.mjs', 'run', task.file.filepath];
    // That user cannot write to the checkout, as the caches and the default config loader do.
    const options = '--config test/vitest.e2e.config.ts --configLoader native --no-cache'.split(
      ' ',
    );
    options.push('--fsModuleCache=false');
    const command = [...asNobody, ...vitest, ...options, '--testNamePattern', task.name];
    const env = { NO_COLOR: '1', XDG_DATA_HOME: data.path };
    const run = new SpawnedProgram(command, { env, sharesGroup: true });
    expect(await run.exited(task.timeout), run.output).toBe(0);
    const lines = run.output.match(/^(skipped: | *✓ | *↳ ).*/gm) ?? [];
    // The checks that need root have run above, so this run has not skipped them.
    return lines.filter((line) => !/^skipped: [^;]* needs? root$/.test(line)).join('\n');
  });
}
