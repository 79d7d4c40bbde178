// The programs of each release, from the history, must behave with the current libraries as they do
// with the release's own. The docker suite does the same for the agent.
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Fixture } from '../clients/fixture.ts';
import { type Commands, plainPrograms, springProgram } from './java-builds.ts';
import { driverSession, outputOf, recordOf } from './observations.ts';
import * as python from './python.ts';
import { checkoutOf, RELEASES } from './releases.ts';
import * as spring from './spring.ts';

/** Each library gets a new node of this build. The released one is the control, and goes first. */
async function compare(
  observe: (fixture: Fixture, library: keyof Commands) => Promise<unknown>,
): Promise<void> {
  const run = async (library: keyof Commands): Promise<unknown> => {
    const setup = { goModule: '', python: { oldest: '', newest: '' }, drivers: {} };
    await using fixture = await Fixture.start(setup);
    return await observe(fixture, library).catch((cause: unknown) => {
      throw new Error(`the program fails with the ${library} library`, { cause });
    });
  };
  const control = await run('released');
  expect(await run('current')).toEqual(control);
}

for (const { version, commit } of RELEASES)
  describe(`programs of ${version}`, () => {
    test('Python: the guide, the stubs, the driver, the example and the adapter tests', () =>
      compare(async (fixture, library) => {
        const release = await checkoutOf(commit);
        using environment = new python.PythonEnvironment(release);
        const args = [fixture, release, environment.python] as const;
        await environment.installClient(library === 'released' ? release : repositoryRoot());
        // The client of 0.6.0 left that to the program.
        if (version === '0.6.0') await environment.install('grpcio');
        const driver = join(release, 'test/e2e/interop/clients/programs/driver.py');
        const alone = {
          stubs: await python.stubs(...args),
          guide: await python.guide(...args, 'no other package'),
          driver: await driverSession(fixture, [environment.python, driver]),
          asyncio: await driverSession(fixture, [environment.python, driver, '--asyncio']),
          forks: await python.forks(...args),
        };
        await environment.install('requests', 'httpx', 'flask', 'fastapi', 'uvicorn');
        await python.adapterTests(release, environment.python);
        return { ...alone, libraries: await python.guide(...args, 'HTTP libraries') };
      }));

    test('Java: the guide and the driver, without a new compilation', async () => {
      const commands = await plainPrograms(commit);
      await compare(async (fixture, library) => {
        const command = (name: string): string[] => [...commands[library], name];
        using payment = new SpawnedProgram(command('Payment'), { env: fixture.env });
        expect(await outputOf(command('Shop'), fixture.env)).toMatch(/^paid$/m);
        const record = await recordOf(fixture, 'payment');
        payment.kill('SIGTERM');
        const exit = await payment.exited();
        expect(await fixture.instances('payment')).toEqual([]);
        return { record, exit, driver: await driverSession(fixture, command('Driver')) };
      });
    });

    test('Spring: the record, the lifecycle, and the requests of five client types', async () => {
      const commands = await springProgram(commit, 'web', 'callers');
      await compare((fixture, library) => spring.application(fixture, commands[library]));
    });

    test('Spring: the requests of a gateway', async () => {
      const commands = await springProgram(commit, 'gateway');
      await compare((fixture, library) => spring.gateway(fixture, commands[library], version));
    });
  });
