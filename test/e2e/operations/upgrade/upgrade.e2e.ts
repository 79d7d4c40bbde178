// npm run suite -- upgrade: rolling upgrades from earlier builds under load, and rollbacks where the
// formats allow them. Each name starts with a commit, so `--only COMMIT` selects one build.
// The compose suite covers containers.
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/command-levels.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { Certificates } from '../../../support/certificates.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { handOverAcrossVersions, takeOverOnEarlierNodes } from './active-instance.ts';
import { saveWithEarlier } from './backups.ts';
import { Builds } from './builds.ts';
import { enableDefinitions, keepZonePreference } from './definitions.ts';
import { installOlderNode, reportsOlderNode } from './older-node.ts';
import { rejectsCompacted } from './refusal.ts';
import { type Build, raiseLevel, rollUpgrade } from './roll.ts';

interface Earlier {
  readonly commit: string;
  readonly what: string;
  /** Whether it can read this version's data, given unchanged membership and an uncompacted log. */
  readonly canRollBack: boolean;
  /** It supports TLS for clients, but not between nodes. */
  readonly secure?: true;
  /** Its SDK must see the results of service definitions. */
  readonly hasSdk?: true;
  /** Its highest command level, if that may also be this version's. */
  readonly level?: number;
  /** Installs the Node that it runs on. Default: that of this process. */
  readonly installNode?: () => string;
}

/** Newest first. */
const earlierBuilds: readonly Earlier[] = [
  {
    commit: 'e60c0173',
    what: 'release 0.7.0 on Node 24',
    canRollBack: true,
    level: 22,
    installNode: installOlderNode,
  },
  { commit: '6e9394ed', what: 'release 0.6.0', canRollBack: true, level: 21 },
  { commit: 'e4e68b3', what: 'release 0.5.0', canRollBack: true, level: 20 },
  { commit: 'c66c229', what: 'release 0.4.0', canRollBack: true, level: 19 },
  { commit: 'a6967ec', what: 'release 0.3.0', canRollBack: true, level: 13 },
  {
    commit: '3b0f2b9',
    what: 'the last version of command level 8',
    canRollBack: true,
    hasSdk: true,
  },
  {
    commit: '826bf54',
    what: 'with client TLS, before peer TLS',
    canRollBack: true,
    secure: true,
  },
  { commit: '8a57bee', what: 'the version before command levels', canRollBack: true },
  { commit: '5c4543f', what: 'an early development build', canRollBack: false },
  { commit: 'dd80a71', what: 'the first release, before members and snapshots', canRollBack: true },
];

/** This release predates named rejection reasons. */
const FIRST_RELEASE = 'dd80a71';

/** `--quick` upgrades from the last release, and raises the level of the last one that is lower. */
const [lastRelease] = earlierBuilds;
const lastLowerLevel = earlierBuilds.find(({ level }) => level !== NEWEST_LEVEL);

/** An order of the nodes and its reverse. Three consecutive seeds give all six orders. */
function ordersOf(seed: number): readonly (readonly string[])[] {
  const order = [0, 1, 2].map((at) => `n${((seed + at + 2) % 3) + 1}`);
  return [order, order.toReversed()];
}

/** Nodes with peer TLS accept plaintext peers until the second round, and during the rollback. */
async function rollSecured(from: Build, to: Build, order: readonly string[], seed: number) {
  using certificates = new Certificates();
  const flagsOf = (id: string): readonly string[] => certificates.serverFlags(id);
  const mixed: Build = {
    ...to,
    name: `${to.name}, TLS optional`,
    held: true,
    flagsOf: (id) => [...flagsOf(id), '--tls-mode', 'optional'],
  };
  const builds = [mixed, { ...to, held: true, flagsOf }, mixed, { ...from, flagsOf }];
  return await rollUpgrade({ from, builds, order, seed, certificates });
}

const earlier = new Builds();
afterAll(() => earlier.remove());

const current: Build = {
  name: 'this checkout',
  main: process.env['UPGRADE_TO'] ?? join(repositoryRoot(), 'dist/cli/main.js'),
};

for (const [age, entry] of earlierBuilds.entries()) {
  const { commit, what, canRollBack, secure, hasSdk, level, installNode } = entry;
  const named = (name: string): string => `${commit} (${what}): ${name}`;
  const build = (): Build => ({
    name: commit,
    main: earlier.mainOf(commit),
    execPath: installNode?.(),
  });
  for (const [at, order] of ordersOf(TEST_SEED + age).entries()) {
    const roll = (): Promise<string> => {
      const [from, seed] = [build(), TEST_SEED + at * 1000];
      if (secure === true) return rollSecured(from, current, order, seed);
      const builds = canRollBack ? [{ ...current, held: true as const }, from] : [current];
      return rollUpgrade({ from, builds, order, seed });
    };
    scenario(named(order.join(', ')), roll, entry === lastRelease && at === 0 ? {} : FULL);
  }
  // The other scenarios need a command level that the earlier build lacks.
  if (!canRollBack || secure === true || level === NEWEST_LEVEL) continue;
  if (commit === FIRST_RELEASE) {
    scenario(named('compacted log'), () => rejectsCompacted(build().main), FULL);
    continue;
  }
  const options = entry === lastLowerLevel ? {} : FULL;
  scenario(named('snapshot save'), () => saveWithEarlier(build(), current), options);
  // Without a held command level there is no rollback, and an earlier build must report that.
  scenario(named('command level'), () => raiseLevel(build(), current), options);
  if (hasSdk)
    scenario(named('service definitions'), () => enableDefinitions(build(), current), FULL);
}

scenario('on an older Node, the commands name the required version', reportsOlderNode);

scenario(
  '6e9394ed (release 0.6.0): handovers between candidates of both versions',
  () => handOverAcrossVersions(earlier.mainOf('6e9394ed'), current.main),
  FULL,
);
scenario(
  'e4e68b3 (release 0.5.0): takeover of a protected lease with a check',
  () => takeOverOnEarlierNodes(earlier.mainOf('e4e68b3'), current.main),
  FULL,
);

scenario(
  'a6967ec (release 0.3.0): zone preference under a split',
  () => keepZonePreference({ name: 'a6967ec', main: earlier.mainOf('a6967ec') }, current),
  FULL,
);
