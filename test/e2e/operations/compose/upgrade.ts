// Tests a rolling upgrade from image A to image B with the commands of
// docs/operations/compose.md, under writers and watchers. No acknowledged write is lost, no
// watch has a gap, and every write eventually succeeds.
import { Load } from '../../../support/harness/load.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { containerCommands } from './first-start.ts';
import { images, withTestImages } from './images.ts';
import type { Trial } from './trial.ts';

export type Order = 'n1 first' | 'n3 first';

interface Release {
  readonly commit: string;
  readonly order: Order;
}

/** 0.7.0 starts from its own Compose file, so that the upgrade also changes the file. */
const WITH_OWN_FILE = 'e60c0173';

/** The releases that upgrade node by node (docs/operations/upgrading.md). */
export const releases: readonly Release[] = [{ commit: WITH_OWN_FILE, order: 'n3 first' }];

const upgradeCommands = (part: string): string => withTestImages(commandsOf('upgrade', part));

/**
 * Builds the starting image and resolves with its name. Without git history, uses this checkout.
 */
export async function buildBefore({ cluster, print }: Trial, commit: string): Promise<string> {
  try {
    await cluster.run(`git cat-file -e '${commit}^{commit}'`);
  } catch {
    print(`skipped: upgrade from ${commit}, which is not in this clone's history`);
    return images.local;
  }
  const base = process.env['ROLLCALL_BASE_IMAGE'];
  const argument = base === undefined ? '' : `--build-arg 'BASE=${base}'`;
  await cluster.run(
    `set -o pipefail; git archive ${commit} | docker build -q ${argument} -f cluster/Dockerfile -t ${images.before} -`,
  );
  print(`image A built from ${commit}`);
  return images.before;
}

export async function buildNext({ cluster }: Trial): Promise<void> {
  await cluster.run(upgradeCommands('build'));
}

/** The documented commands for each node, and the preparation before them. */
function readSteps(order: Order): { readonly before: string; readonly steps: readonly string[] } {
  const [before = '', ...steps] = upgradeCommands('nodes').split(/^(?=docker compose )/m);
  if (steps.length !== 3) throw new Error(`upgrade: nodes has ${steps.length} steps, not 3`);
  return { before, steps: order === 'n1 first' ? steps : steps.toReversed() };
}

async function expectImage({ cluster }: Trial, image: string): Promise<void> {
  const wanted = (await cluster.docker('image', 'inspect', '-f', '{{.Id}}', image)).trim();
  for (const node of cluster.nodes) {
    const actual = await node.inspect('{{.Image}} {{.Config.Image}}');
    if (actual !== `${wanted} ${image}`) throw new Error(`${node.id} runs ${actual}, not ${image}`);
  }
}

/** Starts an empty cluster on image A and leaves it on image B. */
export async function rollUpgrade(
  trial: Trial,
  from: string,
  order: Order,
  commit?: string,
): Promise<void> {
  const { cluster, print, metrics, seed } = trial;
  cluster.useImage(from);
  const start = containerCommands('start');
  const released = start.replace(
    /^docker compose -f (\S+)/,
    `git show ${commit}:$1 | docker compose -f -`,
  );
  await cluster.run(from === images.before && commit === WITH_OWN_FILE ? released : start);
  await expectImage(trial, from);
  await using load = await Load.begin(cluster, { seed });
  const beganMs = monotonicMs();
  const { before, steps } = readSteps(order);
  for (const step of steps) {
    await cluster.run(before + step);
    await load.untilMore(100, 'writes after a node was upgraded');
  }
  const endedMs = monotonicMs();
  await expectImage(trial, images.next);
  const summary = await load.verify();
  const gapMs = load.longestGap(beganMs, endedMs);
  const seconds = ((endedMs - beganMs) / 1000).toFixed(1);
  metrics.set(order === 'n1 first' ? 'upgradeSilenceMs' : 'upgradeBackwardsSilenceMs', gapMs);
  print(
    `${from} to ${images.next}, ${order}, in ${seconds} s, longest write gap ${gapMs} ms; ${summary}`,
  );
}
