// `rollcall run --single` and `rollcall active` as processes. The suite `election` has the faults
// that need a lease to expire.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run } from '../support/cli-run.ts';
import { tempDir } from '../support/disposable.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { repositoryRoot } from '../support/repository-root.ts';
import { SpawnedProgram } from '../support/spawned-program.ts';
import { WorkLog } from '../support/work-log.ts';

test('the role moves after --resign, an exit and SIGTERM, and programs never overlap', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  using directory = tempDir('election');
  const log = new WorkLog(join(directory.path, 'work'));
  const flags = `--endpoints ${cluster.endpoints.join()} --timeout-ms 60s`;
  // The TTL outlasts every deadline of this test, so only a release can move the role.
  const args = `run --single --service billing --ttl-ms 600s ${flags} --`.split(' ');
  const command = [process.execPath, join(repositoryRoot(), 'dist/cli/main.js'), ...args];
  using one = new SpawnedProgram([...command, ...log.writer('one')]);
  const first = await log.next();
  expect((await run(`active billing --resign ${flags}`)).err).toContain('has no standby');
  using other = new SpawnedProgram([...command, ...log.writer('other')]);
  await other.prints('standby: ');

  const { out } = await run(`active billing --resign ${flags}`);
  const second = await log.next(first);
  expect(out).toContain(`is active with token ${second.token};`);
  process.kill(second.pid, 'SIGKILL');
  const third = await log.next(second);
  // On a busy host, a standby can miss its turn.
  const [holder, standby] = third.name === 'one' ? [one, other] : [other, one];
  holder.kill('SIGTERM');
  expect(await holder.exited()).toBe(143);
  const { token } = await log.next(third);
  // By then, the watchdog has been told of the program.
  await expect
    .poll(async () => (await run(`active billing ${flags}`)).out)
    .toMatch(new RegExp(` ${token} +healthy`));
  // The program shares the output, so this also waits for the watchdog to kill it.
  standby.kill('SIGKILL');
  await standby.exited();
  expect(log.violations()).toEqual([]);
});
