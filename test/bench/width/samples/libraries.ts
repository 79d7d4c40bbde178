// The samples of the client libraries: what a watched service and its changes cost an application.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { Driver } from '../../../e2e/interop/clients/driver.ts';
import { type Installation, install } from '../../../e2e/interop/clients/installation.ts';
import { tempDir } from '../../../support/disposable.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { Fixture } from '../fixture.ts';
import { cpuMsOf, peakMegabytesOf, untilIdle } from '../meter.ts';
import { http } from '../request.ts';
import type { Sample } from '../sample.ts';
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

/** Resolves once the library can pick an instance of `web`. */
async function startDriver(fixture: Fixture, library: string): Promise<Driver> {
  const program = defined((await installed()).drivers[library], `the driver of ${library}`);
  using resources = new DisposableStack();
  const driver = resources.use(new Driver(library, program, fixture.environment));
  await driver.send('watch', { service: 'web' });
  await pollUntil(() => pick(driver), { what: `the list of ${library}`, everyMs: 100 });
  resources.move();
  return driver;
}

const firstList = (library: string): Sample => ({
  label: `library ${library}: the first list and a pick`,
  covers: 'service',
  before: [installed],
  async run(fixture) {
    using driver = await startDriver(fixture, library);
    const { pid } = driver.program;
    const client = { cpuMs: cpuMsOf(pid), peakMegabytes: peakMegabytesOf(pid) };
    await driver.send('close');
    return { resultBytes: 0, client };
  },
});

/** These instances are drained first, so that the library's code is compiled. */
const WARM_UP = ['web-1', 'web-2', 'web-3'];

function change(library: string, hasSplit = false): Sample {
  let driver: Driver | undefined;
  async function start(fixture: Fixture): Promise<void> {
    driver = await startDriver(fixture, library);
    for (const id of WARM_UP) await drainAndPick(fixture, driver, id);
  }
  async function stop(): Promise<void> {
    using started = defined(driver, 'a driver');
    await started.send('close');
  }
  return {
    label: `library ${library}: one change and a pick${hasSplit ? ', with a split' : ''}`,
    before: hasSplit ? [splitWeb, start] : [start],
    async run(fixture) {
      const started = defined(driver, 'a driver');
      const beforeMs = cpuMsOf(started.program.pid);
      await drainAndPick(fixture, started, 'subject');
      return { resultBytes: 0, client: { cpuMs: cpuMsOf(started.program.pid) - beforeMs } };
    },
    after: [
      stop,
      ...(hasSplit ? [undefine('web')] : []),
      ...[...WARM_UP, 'subject'].map((id) => setStatus(id, 'healthy')),
    ],
  };
}

export const libraryUses: readonly Sample[] = [
  ...LIBRARIES.flatMap((library) => [firstList(library), change(library)]),
  change('node', true),
];
