// Continuous POST requests through every type of client, while providers and nodes come and go.
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { isQuick } from '../../../support/scenario.ts';
import { codeBlock } from '../clients/code-block.ts';
import { startBackend } from '../consul/cluster.ts';
import { eventually } from '../eventually.ts';
import { type Application, post, propertiesIn } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';

/** Limits the rate of each loop. */
const PACE_MS = 100;

type Callers = Pick<Deployment, 'routes' | 'callers'>;

export class Traffic implements AsyncDisposable {
  readonly failures: string[] = [];
  sent = 0;
  inFlight = 0;
  readonly #deployment: Callers;
  readonly #served = new Set<string>();
  readonly #loops: readonly Promise<void>[];
  #isStopped = false;

  /** Runs one loop for each type of client and each duration of a request. */
  constructor(deployment: Callers, ...durationsMs: readonly number[]) {
    this.#deployment = deployment;
    this.#loops = [...deployment.routes].flatMap(([type, url]) =>
      durationsMs.map((ms) => this.#loop(type, `${url}/work-${ms}`)),
    );
  }

  async #loop(type: string, url: string): Promise<void> {
    while (!this.#isStopped) {
      this.sent++;
      this.inFlight++;
      await post(url).then(
        (body) => this.#served.add(`${type} ${body}`),
        (error: unknown) => this.failures.push(messageOf(error)),
      );
      this.inFlight--;
      await delay(PACE_MS);
    }
  }

  /** Waits until every type of client gets this response. A provider responds with its port. */
  reaches(body: number | string): Promise<void> {
    const { routes, callers } = this.#deployment;
    this.#served.clear();
    const missing = (): string[] =>
      [...routes.keys()].filter((type) => !this.#served.has(`${type} ${body}`));
    return eventually(`the clients that have not reached ${body}`, missing, [], callers[0]);
  }

  async expectFailures(limit: number): Promise<string> {
    await this[Symbol.asyncDispose]();
    const logged = this.#deployment.callers.flatMap(
      ({ output }) => output.match(/ERROR.*/g)?.slice(-3) ?? [],
    );
    const summary = `${this.failures.length} of ${this.sent} requests failed`;
    assert.ok(this.failures.length <= limit, [summary, this.failures[0], ...logged].join('\n'));
    return summary;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}

async function replace(
  deployment: Deployment,
  start: () => Promise<Application>,
  stop: (provider: Application, round: number) => Promise<unknown>,
): Promise<string> {
  const providers = await Promise.all(isQuick() ? [start()] : [start(), start()]);
  await deployment.lists(...providers);
  await using traffic = new Traffic(deployment, ...(isQuick() ? [20] : [20, 8000]));
  for (let round = 0; round < (isQuick() ? 1 : 5); round++) {
    const next = await start();
    providers.push(next);
    await traffic.reaches(next.port);
    await stop(providers.shift() ?? next, round);
    await traffic.reaches(next.port);
  }
  return await traffic.expectFailures(0);
}

/** In the full form, the leader is frozen during the first and the fourth drain. */
export const replacements: Scenario = (deployment) =>
  replace(
    deployment,
    // Without a graceful shutdown, nothing but the drain protects the requests.
    () => deployment.provider('server.shutdown=immediate'),
    async (provider, round) => {
      const leader = await deployment.cluster.processes.waitForLeader();
      if (!isQuick() && round % 3 === 0) leader.signal('SIGSTOP');
      await provider.stop().finally(() => leader.signal('SIGCONT'));
    },
  );

export const consulAddress = ({ cluster }: Deployment): readonly string[] => [
  'spring.cloud.consul.host=127.0.0.1',
  `spring.cloud.consul.port=${cluster.addresses[0].split(':')[1]}`,
];

export const recipeProperties = (deployment: Deployment): readonly string[] => [
  'spring.application.name=app',
  ...consulAddress(deployment),
  ...propertiesIn('guides/consul.md', 'query-passing'),
];

function wrapperOfRecipe(port: number): readonly string[] {
  const [, args = ''] = /^rollcall (.* --) java/.exec(codeBlock('guides/consul.md', '.jar')) ?? [];
  return cliCommand(args.replace('8080', `${port}`));
}

async function recipeProvider(deployment: Deployment): Promise<Application> {
  const properties = recipeProperties(deployment);
  return (await deployment.launch(['consul', 'web'], properties, wrapperOfRecipe)).started();
}

export const recipeReplacements: Scenario = (deployment) =>
  replace(
    deployment,
    () => recipeProvider(deployment),
    (provider) => provider.stop(),
  );

export async function duringOutage<T>(
  { cluster }: Deployment,
  action: () => Promise<T>,
): Promise<T> {
  const { processes } = cluster;
  await Promise.all(processes.nodes.map((node) => node.kill()));
  try {
    return await action();
  } finally {
    for (const node of processes.nodes) node.start();
    for (const address of cluster.addresses) await cluster.ready(address);
  }
}

export const recipeOutage: Scenario = async (deployment) => {
  const provider = await recipeProvider(deployment);
  await deployment.lists(provider);
  await using traffic = new Traffic(deployment, 20);
  await traffic.reaches(provider.port);
  const summary = await duringOutage(deployment, async () => {
    const [startMs, sent, failed] = [performance.now(), traffic.sent, traffic.failures.length];
    await eventually('a failure', () => traffic.failures.length > failed, true);
    const firstMs = Math.round(performance.now() - startMs);
    await delay(10_000 - firstMs);
    return `${traffic.failures.length - failed} of ${traffic.sent - sent} requests failed in 10 s, the first after ${firstMs} ms`;
  });
  await traffic.reaches(provider.port);
  return summary;
};

export const outage: Scenario = async (deployment) => {
  const [old, leaving] = await Promise.all([
    deployment.provider(),
    deployment.provider('rollcall.instance.service=other'),
  ]);
  await leaving.prints('registered other');
  await deployment.lists(old);
  await using traffic = new Traffic(deployment, 20);
  const [stopMs, late] = await duringOutage(deployment, async () => {
    const end = delay(120_000);
    const result = [await leaving.stop(), await deployment.provider()] as const;
    await Promise.all([end, result[1].prints('registration continues in the background')]);
    for (const { url } of [old, result[1]])
      assert.equal((await fetch(`${url}/actuator/health`)).status, 200);
    return result;
  });
  assert.equal(leaving.count('is unconfirmed'), 1, leaving.output);
  assert.ok(stopMs >= 5000 && stopMs < 8000, `a provider stopped after ${stopMs} ms`);
  await traffic.reaches(late.port);
  await traffic.reaches(old.port);
  return `${await traffic.expectFailures(0)}; a provider stopped after ${stopMs} ms`;
};

export const killedProvider =
  (retriesAll: boolean): Scenario =>
  async (deployment) => {
    using survivor = await startBackend('survivor');
    await deployment.put(survivor.port);
    const provider = await deployment.provider();
    await deployment.lists(survivor, provider);
    await using traffic = new Traffic(deployment, 20);
    await traffic.reaches(provider.port);
    provider.kill('SIGKILL');
    const startedBefore = traffic.sent - traffic.inFlight;
    await provider.exited();
    const inFlight = traffic.sent - startedBefore;
    await deployment.lists(survivor);
    return `${await traffic.expectFailures(retriesAll ? 0 : inFlight)}; ${inFlight} were in flight`;
  };
