// npm run suite -- federation: two three-node clusters and their mirrors, on real processes.
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll } from 'vitest';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario } from '../../../support/scenario.ts';
import { Builds } from '../upgrade/builds.ts';
import { runExample } from './example.ts';
import { Federation } from './federation.ts';
import { cutLink, lostQuorum, revokedToken, surviveKills, surviveOutage } from './outages.ts';
import { drainWaitsForClient, drainWaitsForRequest, failOverAndBack } from './traffic.ts';

/** The last version before mirrors and service definitions. */
const EARLIER = '3b0f2b9';

const builds = new Builds();
afterAll(() => builds.remove());

const inFederation = (name: string, run: (federation: Federation) => Promise<string>): void =>
  scenario(name, () => Federation.run(run));

/** `main` returns the path of the build's dist/cli/main.js. */
function withSdk(build: string, main: () => string): void {
  for (const [name, run] of [
    ['failover', failOverAndBack],
    ['drain', drainWaitsForClient],
  ] as const) {
    scenario(`${name}, ${build} SDK`, () => {
      const sdk = pathToFileURL(join(dirname(main()), '../client/sdk.js')).href;
      return Federation.run((federation) => run(federation, sdk));
    });
  }
}

withSdk('current', () => join(repositoryRoot(), 'dist/cli/main.js'));
withSdk(EARLIER, () => builds.mainOf(EARLIER));
inFederation('drain, requests in flight', drainWaitsForRequest);
inFederation('outage: cut link', (one) => surviveOutage(one, cutLink));
inFederation('outage: no quorum', (one) => surviveOutage(one, lostQuorum));
inFederation('outage: revoked token', (one) => surviveOutage(one, revokedToken));
inFederation('outage: killed mirrors', surviveKills);
scenario('example', runExample);
