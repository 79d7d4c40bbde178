// npm run suite -- upgrade: a rolling upgrade from the last release under load, and a full stop and
// start from each earlier one. Each name starts with a commit, so `--only COMMIT` selects one build.
// The compose suite covers containers.
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { EARLIER_RELEASES, LAST_RELEASE, PREVIEW } from '../../../support/releases.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { restoreEarlierBackup, saveWithEarlier } from './backups.ts';
import { Builds } from './builds.ts';
import { keepEarlierPrograms, handOverAcrossVersions } from './earlier-programs.ts';
import { rejectEarlierNode, stopAndStart } from './full-stop.ts';
import { installOlderNode, reportsOlderNode } from './older-node.ts';
import { type Build, raiseLevel, rollUpgrade } from './roll.ts';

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
  const { commit, version } = LAST_RELEASE;
  scenario(`${commit} (${version}): ${name}`, () => run(release(commit)), options);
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

for (const { commit, version } of [...EARLIER_RELEASES, PREVIEW]) {
  const fromEarlier = (name: string, run: (earlier: Build) => Promise<string>): void =>
    scenario(`${commit} (${version}): ${name}`, () => run(release(commit)), FULL);
  fromEarlier('full stop and start', (earlier) => stopAndStart(earlier, current, TEST_SEED));
  fromEarlier('its node is told the upgrade step', (old) => rejectEarlierNode(old, current));
  if (commit !== PREVIEW.commit)
    fromEarlier('its backup', (old) => restoreEarlierBackup(old, current));
}

scenario('on an older Node, the commands name the required version', reportsOlderNode);
