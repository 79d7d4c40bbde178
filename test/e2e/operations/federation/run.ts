// npm run suite -- federation: two three-node clusters and their mirrors, on real processes.
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command } from 'commander';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { interruption, print, runTrials, summarize, type Trial } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { Builds } from '../upgrade/builds.ts';
import { runExample } from './example.ts';
import { Federation } from './federation.ts';
import { cutLink, lostQuorum, revokedToken, surviveKills, surviveOutage } from './outages.ts';
import { drainWaitsForClient, drainWaitsForRequest, failOverAndBack } from './traffic.ts';

/** The last version before mirrors and service definitions. */
const EARLIER = '3b0f2b9';
const SUITE = 'npm run suite -- federation';

const { only = '' } = usageOrExit((args) =>
  parseUsage(
    new Command(SUITE)
      .description('failover, drains and outages between two clusters')
      .option('--only <text>', 'only the trials whose name contains this text'),
    args,
  ).opts<{ readonly only?: string }>(),
);

const trialOf = (name: string, run: () => Promise<string>): readonly Trial[] =>
  name.includes(only) ? [{ name, replay: `${SUITE} --only '${name}'`, run }] : [];

const inFederation = (name: string, run: (federation: Federation) => Promise<string>) =>
  trialOf(name, () => Federation.run(run));

/** `main` returns the path of the build's dist/cli/main.js. */
function sdkTrials(build: string, main: () => string): readonly Trial[] {
  const sdk = (): string => pathToFileURL(join(dirname(main()), '../client/sdk.js')).href;
  return [
    ...inFederation(`failover, ${build} SDK`, (one) => failOverAndBack(one, sdk())),
    ...inFederation(`drain, ${build} SDK`, (one) => drainWaitsForClient(one, sdk())),
  ];
}

const builds = new Builds();
try {
  let earlierTrials = sdkTrials(EARLIER, () => {
    if (earlier?.kind !== 'built') throw new Error(earlier?.reason);
    return earlier.main;
  });
  if (earlierTrials.length > 0) print(`building ${EARLIER}`);
  const earlier = earlierTrials.length > 0 ? builds.build(EARLIER) : undefined;
  const skipped = earlier?.kind === 'unknown' ? earlierTrials.length : 0;
  if (earlier?.kind === 'unknown') {
    print(`skipped: ${EARLIER}: ${earlier.reason}`);
    earlierTrials = [];
  }
  const trials = [
    ...sdkTrials('current', () => join(repositoryRoot(), 'dist/cli/main.js')),
    ...earlierTrials,
    ...inFederation('drain, requests in flight', drainWaitsForRequest),
    ...inFederation('outage: cut link', (one) => surviveOutage(one, cutLink)),
    ...inFederation('outage: no quorum', (one) => surviveOutage(one, lostQuorum)),
    ...inFederation('outage: revoked token', (one) => surviveOutage(one, revokedToken)),
    ...inFederation('outage: killed mirrors', surviveKills),
    ...trialOf('example', runExample),
  ];
  process.exitCode = summarize(await runTrials(trials, print, interruption()), skipped, print);
} finally {
  builds.remove();
}
