// npm run suite -- upgrade: a rolling upgrade from the last release under load, and a full stop and
// start from each earlier one. Each name starts with a commit, so `--only COMMIT` selects one build.
// The compose suite covers containers.
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { restoreEarlierBackup, saveWithEarlier } from './backups.ts';
import { Builds } from './builds.ts';
import { keepEarlierPrograms, handOverAcrossVersions } from './earlier-programs.ts';
import { rejectEarlierNode, stopAndStart } from './full-stop.ts';
import { installOlderNode, reportsOlderNode } from './older-node.ts';
import { type Build, raiseLevel, rollUpgrade } from './roll.ts';

const LAST_RELEASE = 'e60c0173';
const EARLIER_RELEASES = {
  '6e9394ed': 'release 0.6.0',
  e4e68b3: 'release 0.5.0',
  c66c229: 'release 0.4.0',
  a6967ec: 'release 0.3.0',
  '3b0f2b9': 'release 0.2.0',
  '8a57bee': 'release 0.1.0',
  dd80a71: 'the preview',
};
/** It has no backups. */
const PREVIEW = 'dd80a71';

const builds = new Builds();
afterAll(() => builds.remove());

const current: Build = {
  name: 'this checkout',
  main: process.env['UPGRADE_TO'] ?? join(repositoryRoot(), 'dist/cli/main.js'),
};
/** On the Node of the releases' images. */
const release = (commit: string): Build => ({
  name: commit,
  main: builds.mainOf(commit),
  execPath: installOlderNode(),
});

/** Three consecutive seeds give all six orders, together with their reverses. */
const order = [0, 1, 2].map((at) => `n${((TEST_SEED + at + 2) % 3) + 1}`);

function fromLast(name: string, run: (last: Build) => Promise<string>, options = {}): void {
  scenario(`${LAST_RELEASE} (release 0.7.0): ${name}`, () => run(release(LAST_RELEASE)), options);
}

for (const [at, nodes] of [order, order.toReversed()].entries()) {
  const plan = { order: nodes, seed: TEST_SEED + at * 1000 };
  fromLast(
    `${nodes.join(', ')}, and back`,
    (from) => rollUpgrade({ ...plan, from, builds: [{ ...current, held: true }, from] }),
    at === 0 ? {} : FULL,
  );
  fromLast(
    `${nodes.join(', ')}, from a held level 1`,
    (last) => rollUpgrade({ ...plan, from: { ...last, held: true }, builds: [current] }),
    at === 0 ? {} : FULL,
  );
}
fromLast('command level', (last) => raiseLevel(last, current));
fromLast('snapshot save', (last) => saveWithEarlier(last, current));
fromLast('its SDK, run and proxy', (last) => keepEarlierPrograms(last, current), FULL);
fromLast('handovers', (last) => handOverAcrossVersions(last.main, current.main), FULL);
fromLast('full stop and start', (last) => stopAndStart(last, current, TEST_SEED), FULL);

for (const [commit, what] of Object.entries(EARLIER_RELEASES)) {
  const fromEarlier = (name: string, run: (earlier: Build) => Promise<string>): void =>
    scenario(`${commit} (${what}): ${name}`, () => run(release(commit)), FULL);
  fromEarlier('full stop and start', (earlier) => stopAndStart(earlier, current, TEST_SEED));
  fromEarlier('its node is told the upgrade step', (old) => rejectEarlierNode(old, current));
  if (commit !== PREVIEW) fromEarlier('its backup', (old) => restoreEarlierBackup(old, current));
}

scenario('on an older Node, the commands name the required version', reportsOlderNode);
