// npm run suite -- console: web console scenarios in a real browser against server processes.
import { aroundAll } from 'vitest';
import { findBrowser } from '../../../support/harness/report/browser.ts';
import { scenario } from '../../../support/scenario.ts';
import { ConsoleFixture } from './console-fixture.ts';
import { sample } from './sample.ts';
import { takeScreenshots } from './screenshots.ts';
import { acting } from './uses/acting.ts';
import { changing } from './uses/changing.ts';
import { history } from './uses/history.ts';
import { manyInstances } from './uses/many-instances.ts';
import { serverOnlyTls } from './uses/server-only-tls.ts';
import { signingIn } from './uses/signing-in.ts';
import { failing } from './uses/failing.ts';
import { browsing } from './uses/browsing.ts';
import { operating } from './uses/operating.ts';
import { onCall } from './uses/on-call.ts';
import { outages } from './uses/outages.ts';
import { mirroring } from './uses/mirroring.ts';
import { loadErrors } from './uses/load-errors.ts';
import { navigating } from './uses/navigating.ts';
import { reverseProxy } from './uses/reverse-proxy.ts';
import { callers } from './uses/callers.ts';

/** The last scenario fills the cluster, so the order matters. */
const scenarios = [
  ...browsing,
  ...operating,
  ...onCall,
  ...changing,
  ...acting,
  outages,
  callers,
  mirroring,
  ...navigating,
  ...failing,
  ...loadErrors,
  reverseProxy,
  ...signingIn,
  serverOnlyTls,
  ...history,
  ...manyInstances,
];

let env: ConsoleFixture;
aroundAll(async (runScenarios) => {
  if (findBrowser() === undefined) {
    throw new Error('no browser found; install one with test/e2e/faults/chaos/install-browser.sh');
  }
  await using fixture = await ConsoleFixture.start();
  await fixture.register(sample);
  env = fixture;
  await runScenarios();
});

for (const { name, run } of scenarios) scenario(name, () => run(env));

const screenshots = process.env['SCREENSHOTS'];
if (screenshots !== undefined) {
  scenario('screenshots', async () => `${await takeScreenshots(screenshots)} in ${screenshots}`);
}
