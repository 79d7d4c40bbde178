// npm run suite -- console: web console scenarios in a real browser against server processes.
import { findBrowser } from '../../../support/harness/report/browser.ts';
import { summarize, interruption, print, runTrials, type Trial } from '../../../support/trials.ts';
import { usageOrExit } from '../../../support/usage.ts';
import { ConsoleFixture } from './console-fixture.ts';
import { parseOptions } from './options.ts';
import { sample } from './sample.ts';
import { takeScreenshots } from './screenshots.ts';
import { changing } from './uses/changing.ts';
import { manyInstances } from './uses/many-instances.ts';
import { serverOnlyTls } from './uses/server-only-tls.ts';
import { signingIn } from './uses/signing-in.ts';
import { failing } from './uses/failing.ts';
import { browsing } from './uses/browsing.ts';
import { operating } from './uses/operating.ts';
import { mirroring } from './uses/mirroring.ts';

/** The last scenario fills the cluster, so the order matters. */
const scenarios = [
  ...browsing,
  ...operating,
  ...changing,
  mirroring,
  ...failing,
  ...signingIn,
  serverOnlyTls,
  ...manyInstances,
];
const SUITE = 'npm run suite -- console';

async function runConsole(): Promise<number> {
  const { only, pictures } = usageOrExit(parseOptions);
  if (findBrowser() === undefined) {
    print('skipped: no browser found; install one with test/e2e/faults/chaos/install-browser.sh');
    return 3;
  }
  await using env = await ConsoleFixture.start();
  await env.register(sample);
  const chosen = scenarios.filter(({ name }) => name.includes(only ?? ''));
  const trials = chosen.map(
    ({ name, run }): Trial => ({
      name,
      replay: `${SUITE} --only '${name}'`,
      run: () => run(env),
    }),
  );
  if (pictures !== undefined) {
    trials.push({
      name: 'pictures',
      replay: `${SUITE} --pictures ${pictures}`,
      run: async () => `${await takeScreenshots(pictures)} in ${pictures}`,
    });
  }
  return summarize(await runTrials(trials, print, interruption()), 0, print);
}

process.exitCode = await runConsole();
