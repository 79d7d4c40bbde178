// npm run suite -- upgrade: rolling upgrades from earlier builds in every node order under load,
// and rollbacks where the formats allow them. The compose suite covers containers.
import { join } from 'node:path';
import { NEWEST_LEVEL } from '../../../../src/registry/index.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { Certificates } from '../../../support/certificates.ts';
import { summarize, interruption, print, runTrials, type Trial } from '../../../support/trials.ts';
import { usageOrExit } from '../../../support/usage.ts';
import { saveWithEarlier } from './backups.ts';
import { Builds, type EarlierBuild } from './builds.ts';
import { enableDefinitions } from './definitions.ts';
import { orders, parseOptions, type UpgradeOptions } from './options.ts';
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

type Built = Extract<EarlierBuild, { readonly kind: 'built' }>;

/** Without a held command level there is no rollback, and an earlier build must report that. */
function levelTrial(commit: string, build: Built, to: Build): Trial {
  return {
    name: `${commit}, command level`,
    replay: `npm run suite -- upgrade --from ${commit} --quick`,
    run: () => raiseLevel({ name: commit, main: build.main }, to),
  };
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

function trialsOf(earlier: Earlier, build: Built, options: UpgradeOptions): Trial[] {
  const { commit, canRollBack, secure } = earlier;
  const { quick, order: only, main, seed: first } = options;
  const to = { name: 'this checkout', main: main ?? join(repositoryRoot(), 'dist/cli/main.js') };
  const chosen = only === undefined ? (quick === true ? orders.slice(0, 1) : orders) : [only];
  const command = `npm run suite -- upgrade --from ${commit}`;
  const mainFlag = main === undefined ? '' : ` --main ${main}`;
  const rolls = chosen.map((order, at): Trial => {
    const seed = first + at * 1000;
    return {
      name: `${commit}, ${order.join(', ')}`,
      replay: `${command} --order ${order.join(',')} --seed ${seed}${mainFlag}`,
      run: () => {
        const from = { name: commit, main: build.main };
        if (secure === true) return rollSecured(from, to, order, seed);
        return rollUpgrade({
          from,
          builds: canRollBack ? [{ ...to, held: true }, from] : [to],
          order,
          seed,
        });
      },
    };
  });
  // The other trials need a command level that the earlier build lacks.
  if (!canRollBack || secure === true || earlier.level === NEWEST_LEVEL) return rolls;
  const backup = {
    name: `${commit}, snapshot save`,
    replay: `${command} --quick`,
    run: () => saveWithEarlier({ name: commit, main: build.main }, to),
  };
  const definitions = {
    name: `${commit}, service definitions`,
    replay: `${command} --quick`,
    run: () => enableDefinitions({ name: commit, main: build.main }, to),
  };
  const levels = [levelTrial(commit, build, to), ...(earlier.hasSdk ? [definitions] : [])];
  if (commit !== FIRST_RELEASE) return [backup, ...rolls, ...levels];
  const rejection = {
    name: `${commit}, compacted log`,
    replay: `${command} --quick`,
    run: () => rejectsCompacted(build.main),
  };
  return [rejection, ...rolls];
}

async function upgrade(options: UpgradeOptions): Promise<number> {
  const signal = interruption();
  const builds = new Builds();
  const trials: Trial[] = [];
  let skipped = 0;
  try {
    for (const earlier of earlierBuilds) {
      const { commit, what } = earlier;
      if (signal.aborted || (options.from ?? commit) !== commit) continue;
      print(`building ${commit}, ${what}`);
      const build = builds.build(commit);
      switch (build.kind) {
        case 'built':
          trials.push(...trialsOf(earlier, build, options));
          break;
        case 'unknown':
          print(`skipped: ${commit}: ${build.reason}`);
          skipped++;
          break;
        case 'broken':
          trials.push({
            name: `the build of ${commit}`,
            replay: `npm run suite -- upgrade --from ${commit} --quick`,
            run: () => Promise.reject(new Error(build.reason)),
          });
          break;
      }
    }
    return summarize(await runTrials(trials, print, signal), skipped, print);
  } finally {
    builds.remove();
  }
}

const commits = earlierBuilds.map(({ commit }) => commit);
process.exitCode = await upgrade(usageOrExit((args) => parseOptions(commits, args)));
