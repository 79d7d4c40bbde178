// Registrations, TTL passes and blocking queries that run on all nodes while leaders are killed.
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../../src/shared/lib/errors.ts';

/** The pause between a client's requests, which bounds the load. */
const PAUSE_MS = 100;
const PASS_EVERY_MS = 400;
const REQUEST_TIMEOUT_MS = 30_000;

interface Reply {
  readonly index: number;
  readonly knownLeader: boolean;
  readonly text: string;
}

export interface Watcher {
  readonly name: string;
  /** The highest index so far. */
  index: number;
  responses: number;
}

export interface WatchOptions {
  /** Ends with `?` or a parameter. */
  readonly path: string;
  /** The position of the only node to query. Default: the next node for each request. */
  readonly node?: number;
  /** Sends no index. */
  readonly polls?: boolean;
  /** Receives each result, and returns a description of the violation if it finds one. */
  readonly inspect?: (result: unknown) => string | undefined;
}

export class Workload {
  readonly violations = new Set<string>();
  readonly acknowledged: string[] = [];
  readonly watchers: Watcher[] = [];
  /** Requests to nodes that ran throughout the request, and the causes of those that failed. */
  readonly survivors = { requests: 0, failures: [] as string[] };
  readonly #addresses: readonly string[];
  readonly #stop = new AbortController();
  readonly #tasks: Promise<unknown>[] = [];
  /** For each node, the number of kills and recoveries: odd while the node is unavailable. */
  readonly #transitions: number[];
  #paused: string | undefined;

  constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
    this.#transitions = addresses.map(() => 0);
  }

  /** Runs `outage`, during which failures of the node's requests are expected. */
  async without(node: number, outage: () => Promise<void>): Promise<void> {
    const count = this.#transitions[node] ?? 0;
    this.#transitions[node] = count + 1;
    await outage();
    this.#transitions[node] = count + 2;
  }

  /** Registers new instances of the service through one node. */
  register(service: string, node: number): void {
    this.#repeat(PAUSE_MS, async (round) => {
      const ID = `${service}-${node}-${round}`;
      const body = { Name: service, ID, Port: 8000 };
      if (await this.#send(node, 'PUT', 'agent/service/register', body)) this.acknowledged.push(ID);
    });
  }

  /** Registers and removes the service's only instance, in turn. */
  flap(service: string): void {
    this.#repeat(3 * PAUSE_MS, (round) =>
      round % 2 === 0
        ? this.#send(round, 'PUT', 'agent/service/register', { Name: service, Port: 8000 })
        : this.#send(round, 'PUT', `agent/service/deregister/${service}`),
    );
  }

  /** Sends no pass for the check during `pause`, nor for one more interval. */
  async withoutPasses(checkId: string, pause: () => Promise<void>): Promise<void> {
    this.#paused = checkId;
    await pause();
    await delay(PASS_EVERY_MS);
    this.#paused = undefined;
  }

  /** Passes the check through each node in turn, without waiting for the previous response. */
  pass(checkId: string, firstNode: number): void {
    this.#repeat(PASS_EVERY_MS, async (round) => {
      if (checkId === this.#paused) return;
      this.#tasks.push(this.#send(firstNode + round, 'PUT', `agent/check/pass/${checkId}`));
    });
  }

  watch({ path, node, polls = false, inspect }: WatchOptions): void {
    const name = `${polls ? 'poll' : 'watch'} of ${path} on ${node === undefined ? 'all nodes' : `n${node + 1}`}`;
    const watcher = { name, index: 0, responses: 0 };
    this.watchers.push(watcher);
    this.#repeat(PAUSE_MS, async (round) => {
      const query = polls ? path : `${path}&index=${watcher.index}&wait=500ms`;
      const reply = await this.#send(node ?? round, 'GET', query);
      // Without a leader or an index from the client, a node serves its local state.
      if (reply === undefined || (polls && !reply.knownLeader)) return;
      if (reply.index >= Math.max(1, watcher.index)) watcher.index = reply.index;
      else this.violations.add(`${name}: index ${reply.index} after ${watcher.index}`);
      watcher.responses++;
      const violation = inspect?.(JSON.parse(reply.text));
      if (violation !== undefined) this.violations.add(`${name}: ${violation}`);
    });
  }

  /** Waits for the requests in flight. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#tasks);
  }

  #repeat(pauseMs: number, step: (round: number) => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (let round = 0; !this.#stop.signal.aborted; round++) {
        await step(round);
        await delay(pauseMs);
      }
    };
    this.#tasks.push(loop().catch((error: unknown) => this.violations.add(messageOf(error))));
  }

  /** Resolves with undefined if the request fails. `position` wraps around. */
  async #send(
    position: number,
    method: string,
    path: string,
    body?: object,
  ): Promise<Reply | undefined> {
    const node = position % this.#addresses.length;
    const before = this.#transitions[node] ?? 0;
    let reply: Reply | undefined;
    let failure: string | undefined;
    try {
      const response = await fetch(`http://${this.#addresses[node]}/v1/${path}`, {
        method,
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
        ...(body && { body: JSON.stringify(body) }),
      });
      const { status, headers } = response;
      const text = await response.text();
      const knownLeader = headers.get('x-consul-knownleader') === 'true';
      if (response.ok) reply = { index: Number(headers.get('x-consul-index')), knownLeader, text };
      else failure = `${status} ${text}`;
      // Clients retry after 500, but take any other status as final.
      if (!response.ok && status !== 500) this.violations.add(`${method} ${path}: ${failure}`);
    } catch (error) {
      failure = messageOf(error);
    }
    if (before % 2 === 0 && before === this.#transitions[node]) {
      this.survivors.requests++;
      const route = /^\w+\/\w+(?:\/(?:pass|(?:de)?register))?/.exec(path)?.[0];
      if (failure !== undefined) this.survivors.failures.push(`${route}: ${failure}`);
    }
    return reply;
  }
}
