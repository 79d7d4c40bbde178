// The service of a traffic run and its callers. The service has two instances with health checks,
// of two versions that a split divides the traffic between.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import type { Call } from '../../../../support/deployment/calls.ts';
import {
  Deployment,
  serviceCommand,
  TIMEOUT_MS,
} from '../../../../support/deployment/deployment.ts';
import { CLIENT_KINDS } from '../../../../support/deployment/protocol.ts';
import { freeAddress } from '../../../../support/free-ports.ts';
import type { TestbedNode } from '../../../../support/harness/environments/testbed.ts';
import { dieWithParentPrefix } from '../../../../support/harness/environments/toolbox.ts';
import { ViolationError } from '../../../../support/harness/faults/fault.ts';
import { pollUntil } from '../../../../support/poll.ts';
import type { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { TrafficCluster } from './cluster.ts';
import { peersOf } from './connections.ts';
import { ServiceLog } from './service-log.ts';
import type { XdsFrontends } from './xds-frontends.ts';

/** For each client. Staleness is measured with a resolution of a few calls. */
const CALLS_PER_SECOND = 5;
/** Keeps calls in flight when an instance leaves. */
const WORK_MS = 30;
/** Only catches hangs. */
const CALL_TIMEOUT_MS = 30_000;

/** An SDK client, a proxy and an xDS client that start on the same node. */
export interface CallerGroup {
  readonly number: number;
  readonly name: string;
  readonly caller: SpawnedProgram;
  readonly proxy: SpawnedProgram;
}

function usesFirst({ pid }: SpawnedProgram, addresses: readonly string[]): boolean {
  const used = peersOf(pid).filter((peer) => addresses.includes(peer));
  return used.length > 0 && used.every((peer) => peer === addresses[0]);
}

export class Workload {
  readonly log = new ServiceLog();
  readonly #cluster: TrafficCluster;
  readonly #frontends: XdsFrontends;
  readonly #main: string;
  readonly #sdk: string;
  readonly #deployment: Deployment;
  readonly #groups: CallerGroup[] = [];
  readonly #active = new Set<CallerGroup>();
  readonly #instances = new Map<string, SpawnedProgram>();

  constructor(cluster: TrafficCluster, frontends: XdsFrontends, main: string) {
    this.#cluster = cluster;
    this.#frontends = frontends;
    this.#main = main;
    this.#sdk = new URL('../client/sdk.js', pathToFileURL(main)).href;
    const environment = { ROLLCALL_ENDPOINT_ORDER: 'listed' };
    this.#deployment = new Deployment({ host: cluster.hostAddress, environment });
  }

  get calls(): readonly Call[] {
    return this.#deployment.calls;
  }

  get callerPids(): readonly number[] {
    return [...this.#active].flatMap(({ caller, proxy }) => [caller.pid, proxy.pid]);
  }

  readonly nameOf = (caller: number): string => defined(this.#groups[caller], 'it exists').name;

  /** Resolves once all three clients have had a response. */
  async addCallers(first: TestbedNode): Promise<CallerGroup> {
    const endpoints = this.#cluster.endpointsFrom(first);
    const address = await freeAddress();
    const args = `proxy --http --service payment --listen ${address} --endpoints ${endpoints.join()}`;
    const command = [...dieWithParentPrefix(), process.execPath, this.#main, ...args.split(' ')];
    const proxy = this.#deployment.spawn(command);
    const caller = this.#deployment.addCaller({
      route: 'all-clients',
      endpoints,
      proxy: address,
      sdk: this.#sdk,
      xdsEndpoints: this.#frontends.addressesFrom(first),
      callsPerSecond: CALLS_PER_SECOND,
      timeoutMs: CALL_TIMEOUT_MS,
    });
    const number = this.#groups.length;
    const group = { number, name: `group ${number} (started on ${first.id})`, caller, proxy };
    this.#groups.push(group);
    this.#active.add(group);
    await caller.until('the first calls', () => this.#isServed(group), 2 * TIMEOUT_MS);
    return group;
  }

  /** Whether all three clients of some group are connected to this node, and to no other. */
  hasCallersOn(node: TestbedNode): boolean {
    const direct = this.#cluster.endpointsFrom(node);
    const xds = this.#frontends.addressesFrom(node);
    return [...this.#active].some(
      ({ caller, proxy }) =>
        usesFirst(caller, direct) && usesFirst(proxy, direct) && usesFirst(caller, xds),
    );
  }

  async removeCallers(group: CallerGroup): Promise<void> {
    const { name, caller, proxy } = group;
    this.#active.delete(group);
    caller.stdin.end();
    if ((await caller.exited()) !== 0) throw new Error(`${name} crashed:\n${caller.output}`);
    proxy.kill('SIGTERM');
    if ((await proxy.exited()) !== 0) throw new Error(`${name}: the proxy:\n${proxy.output}`);
  }

  /** Starts an instance whose SDK tries `first` first. Resolves with its id once it is healthy. */
  async addInstance(first: TestbedNode): Promise<string> {
    const endpoints = `ROLLCALL_ENDPOINTS=${this.#cluster.endpointsFrom(first).join()}`;
    const added = await this.#deployment.add(({ id, number, host }) => {
      const version = `v${1 + (number % 2)}`;
      const options = { id, hosts: [host], ports: [0], workMs: WORK_MS, version, grpc: true };
      return [
        'env',
        endpoints,
        ...serviceCommand({ ...options, sdk: 'drain', sdkModule: this.#sdk }),
      ];
    });
    await this.#until('G26', `${added} to be healthy`, () => this.log.healthy.has(added));
    return added;
  }

  /** Sends SIGTERM to the oldest instance, and resolves once it has drained and exited. */
  async drainOldest(): Promise<void> {
    const { id, program } = this.#deployment.oldest;
    this.#instances.set(id, program);
    await this.#deployment.removeOldest();
    // The SDK exits after such an error, which fails a call only if one happens to be in flight.
    if (program.count('error during the shutdown') > 0) throw new Error(program.output);
  }

  untilAllUse(id: string): Promise<void> {
    return this.#until('G24', `every caller to use ${id}`, () =>
      [...this.#active].every((group) => this.#isServed(group, id)),
    );
  }

  /** Stops the callers, so that every call has an outcome. */
  async finish(): Promise<void> {
    await Promise.all([...this.#active].map((group) => this.removeCallers(group)));
  }

  /** Writes the calls and the output of the programs. */
  save(directory: string): void {
    const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
    write('calls.jsonl', this.calls.map((call) => `${JSON.stringify(call)}\n`).join(''));
    for (const [id, { output }] of this.#instances) write(`${id}.log`, output);
    for (const { number, caller, proxy } of this.#groups) {
      write(`caller-${number}.log`, caller.output);
      write(`proxy-${number}.log`, proxy.output);
    }
  }

  #isServed({ number }: CallerGroup, id?: string): boolean {
    const calls = this.calls.filter(
      (one) => one.caller === number && (id ?? one.instance) === one.instance,
    );
    return CLIENT_KINDS.every((kind) => calls.some((call) => call.kind === kind));
  }

  async #until(guarantee: string, what: string, condition: () => boolean): Promise<void> {
    await pollUntil(condition, { what, timeoutMs: TIMEOUT_MS, everyMs: 100 }).catch(
      (error: Error) => {
        throw new ViolationError(guarantee, error.message);
      },
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.log[Symbol.dispose]();
    await this.#deployment[Symbol.asyncDispose]();
  }
}
