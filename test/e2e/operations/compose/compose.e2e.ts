// npm run suite -- compose: tests the Compose files and examples/compose with the commands of the
// manual. Covers the adoption by a project, build, start, recovery from kill -9, stop and
// restart, restore, the demo, and upgrades from releases under load. Needs a container engine.
import { writeFileSync } from 'node:fs';
import { afterAll, expect, test, type TestContext } from 'vitest';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { sweepProject } from '../../../support/harness/environments/container-sweep.ts';
import { onProcessExit } from '../../../support/harness/environments/process-exit.ts';
import { print } from '../../../support/print.ts';
import { FULL, isQuick } from '../../../support/scenario.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { whyNoNamespaces } from '../../interop/tools/namespaces.ts';
import { reuseAddresses } from './address-reuse.ts';
import { adopt, deployReplicas, survivePartFailures } from './adoption.ts';
import { runTwoProjects, upgradeReleasedStack } from './adoption-variants.ts';
import { ComposeCluster, addressesInUse } from './compose-cluster.ts';
import { failOverConsole } from './console-failover.ts';
import { runDemo, runReadmeCluster } from './demo-profile.ts';
import { checkDeployScript } from './deploy-script.ts';
import { findEngine } from './engine.ts';
import { buildImage, firstStart } from './first-start.ts';
import { healFromKill, survivesDown } from './heal.ts';
import { images, removeImages } from './images.ts';
import { checkInit } from './init.ts';
import { replaceLostVolume } from './lost-volume.ts';
import { measureReadme } from './readme-example.ts';
import { restoreBackup } from './restore.ts';
import { runSecured } from './secured.ts';
import { runStackDemo } from './stack-demo.ts';
import { keepProjectsApart, switchVariants, waitForNames } from './stack-recipes.ts';
import { includeStack, joinSecuredStack, joinStack } from './stack.ts';
import { whyNoStack } from './stock-images.ts';
import { runOnThreeHosts } from './three-hosts.ts';
import type { Trial } from './trial.ts';
import { buildBefore, buildNext, type Order, releases, rollUpgrade } from './upgrade.ts';

const engine = findEngine();
const metrics = new Map<string, number>();
const project = 'rollcall-test';

if (engine.kind === 'engine') {
  // Ctrl-C runs no hooks.
  const cleanUp = onProcessExit(() => {
    sweepProject(project);
    removeImages();
  });
  afterAll(() => {
    cleanUp();
    const file = process.env['MEASUREMENTS'];
    const report = { engine: engine.versions, ...Object.fromEntries(metrics) };
    if (file) writeFileSync(file, `${JSON.stringify(report)}\n`);
  });
}

/** Each scenario starts without containers and may end in any state. */
const onCluster = (run: (trial: Trial) => Promise<void>) => async (context: TestContext) => {
  if (engine.kind === 'none') return context.skip(engine.reason);
  print(`${context.task.name}: ${engine.versions}, seed ${TEST_SEED}`);
  // Remove the leftovers of a killed earlier run.
  await new ComposeCluster({ engine, project, image: images.local }).remove();
  const cluster = new ComposeCluster({ engine, project, image: images.local });
  const addresses = cluster.nodes.flatMap((node) => [node.clientAddress, node.httpAddress]);
  const inUse = await addressesInUse(addresses);
  expect(inUse, 'addresses in use: stop the process, such as `rollcall dev`').toEqual([]);
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') print(cluster.logTails(30));
    sweepProject(project);
    await cluster.remove();
  });
  await run({ cluster, print, metrics, seed: TEST_SEED });
};

const onStack = (run: (trial: Trial) => Promise<void>) => (context: TestContext) => {
  const reason = engine.kind === 'none' ? engine.reason : whyNoStack(engine);
  if (reason !== undefined) return context.skip(reason);
  return onCluster(run)(context);
};

const onPrivateHost =
  (run: (trial: Trial) => Promise<void>, { hasStack = true } = {}) =>
  (context: TestContext) => {
    if (engine.kind === 'none') return context.skip(engine.reason);
    const reason =
      whyNoNamespaces() ?? whyNoProgram('dockerd') ?? (hasStack ? whyNoStack(engine) : undefined);
    if (reason !== undefined) return context.skip(reason);
    // The cleanup of another run kills the commands of `project`.
    const cluster = new ComposeCluster({ engine, project: `${project}-host`, image: images.local });
    return run({ cluster, print, metrics, seed: TEST_SEED });
  };

async function lifecycle(trial: Trial): Promise<void> {
  await buildImage(trial);
  await healFromKill(trial, await firstStart(trial));
  if (!isQuick()) {
    await survivesDown(trial);
    await replaceLostVolume(trial);
    await restoreBackup(trial);
  }
  await runDemo(trial);
}

async function withTls(trial: Trial): Promise<void> {
  await buildImage(trial);
  await runSecured(trial);
}

async function withBrowser(trial: Trial): Promise<void> {
  await buildImage(trial);
  await firstStart(trial);
  await failOverConsole(trial);
}

/** Without a commit, upgrades from this checkout. */
const upgrade = (order: Order, commit?: string) => async (trial: Trial) => {
  const from = commit === undefined ? images.local : await buildBefore(trial, commit);
  await buildNext(trial);
  await rollUpgrade(trial, from, order, commit);
};

// First, so that its one command also has to build the image.
test('stack demo', onStack(runStackDemo));
test('stack included', FULL, onStack(includeStack));
test('stack joined', FULL, onStack(joinStack));
test('stack joined with TLS', FULL, onStack(joinSecuredStack));
test('private host: adoption', onPrivateHost(adopt));
test('private host: replicas', FULL, onPrivateHost(deployReplicas));
test('private host: failures of the parts', FULL, onPrivateHost(survivePartFailures));
test('private host: two stacks', FULL, onPrivateHost(runTwoProjects));
test('private host: stack of 0.7.0', FULL, onPrivateHost(upgradeReleasedStack));
test('private host: address reuse', FULL, onPrivateHost(reuseAddresses));
test('private host: README', FULL, onPrivateHost(measureReadme));
test('private host: deploy script', FULL, onPrivateHost(checkDeployScript));
test('private host: projects', FULL, onPrivateHost(keepProjectsApart));
test('private host: gateway', FULL, onPrivateHost(waitForNames));
test('private host: variants', FULL, onPrivateHost(switchVariants));
test('three hosts', FULL, onPrivateHost(runOnThreeHosts, { hasStack: false }));
test('README cluster', (context) => {
  if (engine.kind === 'engine' && engine.compose[0] !== 'docker')
    return context.skip('--wait needs Compose v2');
  return onCluster(runReadmeCluster)(context);
});
test('init', onCluster(checkInit));
test('lifecycle', onCluster(lifecycle));
test('secure', onCluster(withTls));
test('console', FULL, onCluster(withBrowser));
if (isQuick()) test('upgrade to the same code', onCluster(upgrade('n1 first')));
for (const { commit, order } of releases)
  test(`upgrade from ${commit}`, FULL, onCluster(upgrade(order, commit)));
