// npm run suite -- upgrade: rolling upgrades from earlier builds in every node order under load,
// and rollbacks where the formats allow them. The compose suite covers containers.
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/command-levels.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { Certificates } from '../../../support/certificates.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { saveWithEarlier } from './backups.ts';
import { Builds } from './builds.ts';
import { enableDefinitions, keepZonePreference } from './definitions.ts';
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
}

const earlierBuilds: readonly Earlier[] = [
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

/** All orders in which three nodes can be upgraded. `--quick` uses the first. */
const ORDERS = [
  ['n1', 'n2', 'n3'],
  ['n3', 'n2', 'n1'],
  ['n1', 'n3', 'n2'],
  ['n2', 'n1', 'n3'],
  ['n2', 'n3', 'n1'],
  ['n3', 'n1', 'n2'],
] as const;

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

for (const { commit, what, canRollBack, secure, hasSdk, level } of earlierBuilds) {
  const named = (name: string): string => `${commit} (${what}): ${name}`;
  const build = (): Build => ({ name: commit, main: earlier.mainOf(commit) });
  for (const [at, order] of ORDERS.entries()) {
    const roll = (): Promise<string> => {
      const [from, seed] = [build(), TEST_SEED + at * 1000];
      if (secure === true) return rollSecured(from, current, order, seed);
      const builds = canRollBack ? [{ ...current, held: true as const }, from] : [current];
      return rollUpgrade({ from, builds, order, seed });
    };
    scenario(named(order.join(', ')), roll, at === 0 ? {} : FULL);
  }
  // The other scenarios need a command level that the earlier build lacks.
  if (!canRollBack || secure === true || level === NEWEST_LEVEL) continue;
  if (commit === FIRST_RELEASE) {
    scenario(named('compacted log'), () => rejectsCompacted(build().main));
    continue;
  }
  scenario(named('snapshot save'), () => saveWithEarlier(build(), current));
  // Without a held command level there is no rollback, and an earlier build must report that.
  scenario(named('command level'), () => raiseLevel(build(), current));
  if (hasSdk) scenario(named('service definitions'), () => enableDefinitions(build(), current));
}

scenario('a6967ec (release 0.3.0): zone preference under a split', () =>
  keepZonePreference({ name: 'a6967ec', main: earlier.mainOf('a6967ec') }, current),
);
