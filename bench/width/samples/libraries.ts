// The samples of the client libraries: what one change of a watched service costs an application.
import { defined } from '../../../src/shared/lib/assert.ts';
import { Driver } from '../../../test/e2e/interop/clients/driver.ts';
import { type Installation, install } from '../../../test/e2e/interop/clients/installation.ts';
import { tempDir } from '../../../test/support/disposable.ts';
import { pollUntil } from '../../../test/support/poll.ts';
import type { Fixture } from '../fixture.ts';
import { cpuMsOf, peakMegabytesOf, untilIdle } from '../meter.ts';
import { http } from '../request.ts';
import type { Sample, Step } from '../sample.ts';
import { setStatus, splitWeb, undefine } from './steps.ts';

const LIBRARIES = ['node', 'go', 'python', 'java'] as const;

let installation: Promise<Installation> | undefined;

/** Builds the programs of the conformance suite, once. */
function installed(): Promise<Installation> {
  if (installation !== undefined) return installation;
  const directory = tempDir('width-libraries');
  process.once('exit', () => directory[Symbol.dispose]());
  return (installation = install(directory.path));
}

async function pick(driver: Driver): Promise<boolean> {
  await driver.send('hold');
  await driver.send('release');
  return true;
}

/** The drain's response shows that the library has applied the change. */
async function drainAndPick(fixture: Fixture, driver: Driver, id: string): Promise<void> {
  const body = { status: 'draining', drain_ms: 9000 };
  await http(`PUT /v1/instances/${id}/status`, { body, has: '"watchers_pending":0' }).run(fixture);
  await pick(driver);
  await untilIdle([driver.program.pid]);
}

/** These instances are drained first, so that the library's code is compiled. */
const WARM_UP = ['web-1', 'web-2', 'web-3'];

function change(
  library: string,
  variant: string,
  { before, after }: Record<'before' | 'after', readonly Step[]>,
): Sample {
  let driver: Driver | undefined;
  async function start(fixture: Fixture): Promise<void> {
    const program = defined((await installed()).drivers[library], `the driver of ${library}`);
    const started = (driver = new Driver(library, program, fixture.environment));
    await started.send('watch', { service: 'web' });
    await pollUntil(() => pick(started), { what: `the list of ${library}`, everyMs: 100 });
    for (const id of WARM_UP) await drainAndPick(fixture, started, id);
  }
  return {
    label: `library ${library}: one change and a pick${variant}`,
    before: [...before, start],
    async run(fixture) {
      const started = defined(driver, 'a driver');
      const { pid } = started.program;
      const beforeMs = cpuMsOf(pid);
      await drainAndPick(fixture, started, 'subject');
      const client = { cpuMs: cpuMsOf(pid) - beforeMs, peakMegabytes: peakMegabytesOf(pid) };
      return { resultBytes: 0, client };
    },
    after: [
      async () => {
        await driver?.send('close');
        driver?.[Symbol.dispose]();
      },
      ...after,
      ...[...WARM_UP, 'subject'].map((id) => setStatus(id, 'healthy')),
    ],
  };
}

export const libraryChanges: readonly Sample[] = [
  ...LIBRARIES.map((library) => change(library, '', { before: [], after: [] })),
  change('node', ', with a split', { before: [splitWeb], after: [undefine('web')] }),
];
