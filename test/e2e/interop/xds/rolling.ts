// Rolling replacements under load from all clients, while registry nodes are killed.
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';
import { Clients } from './clients.ts';
import { Cluster } from './cluster.ts';
import { nodeProgram } from './installation.ts';
import type { Scenario } from './scenario.ts';
import type { XdsClient } from './xds-client.ts';

const SERVICE = 'payment';
const CALL_INTERVAL_MS = 40;
/** Longer than a drain that waits for no client. */
const PAUSE_MS = 2500;
const DRAINED = /all watchers have stopped using it/;
/**
 * A node that is down counts as one pending watcher; any other would be an xDS client. The count can
 * also be unknown, if the deregistration coincides with the failure.
 */
const ONLY_THE_NODE_PENDING = /; (1 watcher may still be using it|it is unknown whether)/;

/**
 * `pause`: each time another client is frozen, and the drain must wait for it.
 * `outage`: a node is killed before the drain, and stays down until the provider has exited, so its
 * clients must fail over. `restart`: the node with the most streams is killed and restarted at once.
 */
type Step = 'plain' | 'pause' | 'outage' | 'restart';

/** Each node has an outage, so every client loses its node at least once. */
const FULL = (['outage', 'outage', 'outage', 'restart'] as const).flatMap(
  (fault): readonly Step[] => ['pause', 'plain', 'pause', fault, 'plain'],
);
const QUICK: readonly Step[] = ['pause', 'restart'];

/** Calls at a fixed rate, without waiting for responses. */
class Load implements Disposable {
  readonly client: XdsClient;
  readonly reached = new Set<string>();
  readonly failures: string[] = [];
  readonly calls: Promise<void>[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(client: XdsClient, phase: () => string) {
    this.client = client;
    const record = (outcome: string): void => {
      if (outcome.startsWith('error')) this.failures.push(`${phase()}: ${outcome}`);
      else this.reached.add(outcome);
    };
    const call = (): void => void this.calls.push(client.call(SERVICE).then(record));
    this.#timer = setInterval(call, CALL_INTERVAL_MS);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

class Rollout implements Disposable {
  readonly #cluster: Cluster;
  /** Oldest first. */
  readonly #providers: SpawnedProgram[] = [];
  readonly #loads: Load[] = [];
  #started = 0;
  #outages = 0;
  #pauses = 0;
  #phase = '';
  /** The number of xDS streams that each killed node had. */
  readonly lostStreams: number[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Starts a provider, and waits until every client under load has called it. */
  async add(drainMs: number): Promise<string> {
    const name = `p${++this.#started}`;
    const port = String((await freePorts(1))[0]);
    const run = `run --service ${SERVICE} --id ${name} --host 127.0.0.1 --port ${port} --drain-ms ${drainMs} --`;
    const command = cliCommand(run, ...nodeProgram('provider'), name, port);
    const provider = new SpawnedProgram(command, { env: this.#cluster.environment });
    this.#providers.push(provider);
    await provider.prints('registered');
    const waiting = () =>
      this.#loads.filter(({ reached }) => !reached.has(name)).map(({ client }) => client.name);
    await eventually(`the clients that have not called ${name}`, waiting, [], provider);
    return name;
  }

  startLoad({ all }: Clients): void {
    this.#loads.push(...all.map((client) => new Load(client, () => this.#phase)));
  }

  async removeOldest(step: Step, phase: string): Promise<void> {
    this.#phase = phase;
    const provider = defined(this.#providers[0], 'a provider');
    const killed = step === 'outage' || step === 'restart' ? await this.#killNode(step) : undefined;
    if (step === 'restart') killed?.start();
    if (step === 'pause') await this.#stopDuringPause(provider);
    else provider.kill('SIGTERM');
    assert.equal(await provider.exited(), 0, provider.output);
    this.#providers.shift();
    const expected = step === 'outage' ? ONLY_THE_NODE_PENDING : DRAINED;
    assert.match(provider.output, expected, `${phase}: ${provider.output}`);
    killed?.start();
    await this.#cluster.untilReady();
  }

  /** Ends the load, asserts that no call failed, and returns the counts. */
  async finish(): Promise<string> {
    for (const load of this.#loads) load[Symbol.dispose]();
    await Promise.all(this.#loads.flatMap(({ calls }) => calls));
    const counts = this.#loads
      .map(({ client, calls, failures }) => `${client.name} ${failures.length}/${calls.length}`)
      .join(', ');
    const examples = this.#loads.flatMap(({ client, failures }) =>
      failures.slice(0, 5).map((failure) => `${client.name}: ${failure}`),
    );
    assert.ok(examples.length === 0, `failed calls: ${counts}\n${examples.join('\n')}`);
    return counts;
  }

  [Symbol.dispose](): void {
    for (const load of this.#loads) load[Symbol.dispose]();
    for (const provider of this.#providers) provider.killTree();
  }

  async #stopDuringPause(provider: SpawnedProgram): Promise<void> {
    const programs = [...new Map(this.#loads.map(({ client }) => [client.program, client.name]))];
    const [program, name] = defined(programs[this.#pauses++ % programs.length], 'a client');
    program.killGroup('SIGSTOP');
    provider.kill('SIGTERM');
    await delay(PAUSE_MS);
    assert.equal(provider.count('deregistered'), 0, `the drain did not wait for ${name}`);
    program.killGroup('SIGCONT');
  }

  async #killNode(step: 'outage' | 'restart'): Promise<ProcessNode> {
    const { nodes } = this.#cluster;
    await this.#cluster.assertNoNacks();
    const streams = await Promise.all(nodes.map((one) => this.#cluster.metric(one, 'xds_streams')));
    const at = step === 'outage' ? this.#outages++ : streams.indexOf(Math.max(...streams));
    const node = defined(nodes[at], 'a node');
    this.lostStreams.push(streams[at] ?? 0);
    await node.kill();
    return node;
  }
}

export const rolling: Scenario = async ({ grpcServer, installation, quick }) => {
  const steps = quick ? QUICK : FULL;
  // A drain lasts until its timeout during an outage, so those have the default. No other may time
  // out, even on a busy host.
  const drainMsOf = (at: number): number => (steps[at] === 'outage' ? 7000 : 30_000);
  await using cluster = await Cluster.start(grpcServer);
  using rollout = new Rollout(cluster);
  using clients = new Clients(cluster, { targets: [SERVICE], withAddressList: true });
  const first = [await rollout.add(drainMsOf(0)), await rollout.add(drainMsOf(1))];
  await clients.start(installation);
  await clients.reach(SERVICE, ...first);
  rollout.startLoad(clients);
  for (const [at, step] of steps.entries()) {
    await rollout.add(drainMsOf(at + 2));
    await rollout.removeOldest(step, `replacement ${at + 1} (${step})`);
  }
  const counts = await rollout.finish();
  for (const envoy of clients.envoys) await envoy.assertZero('upstream_rq_retry');
  await cluster.assertNoNacks();
  const kills = `node kills ended ${rollout.lostStreams.join(', ')} streams`;
  return `${steps.length} replacements; ${kills}; failed calls: ${counts}`;
};
