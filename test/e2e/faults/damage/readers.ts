// Readers that check responses against the expected state. PollingReader polls one node at each
// consistency level, and Watcher watches all changes through one node.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { Consistency } from '../../../../src/shared/schema/gen/rollcall/v1/Consistency.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { ListInstancesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { registryClient, rpc } from '../../../support/grpc-client.ts';
import { FailoverWatch } from '../../../support/harness/clients/failover-watch.ts';
import { endpoint, padding } from './writer.ts';
import {
  type Catalogue,
  contentOf,
  type Observation,
  type ExpectedState,
} from './expected-state.ts';

type Level = Extract<Consistency, string>;
const levels = ['STALE', 'LINEARIZABLE', 'BOUNDED'] as const satisfies readonly Level[];
const maxStalenessMs = 5000;
const pollEveryMs = 15;

function entryOf(instance: Instance__Output): readonly [string, string] {
  const { instance_id: id, metadata, host, port, revision } = instance;
  const intact =
    metadata['padding'] === padding && host === endpoint.host && port === endpoint.port;
  return [id, contentOf(intact ? (metadata['mark'] ?? '') : 'corrupt', revision)];
}

/** Lists all instances through one node, in one page. */
export async function readAll(
  client: RegistryClient,
  {
    node,
    level,
    model,
    timeoutMs,
  }: { node: string; level: Level; model: ExpectedState; timeoutMs: number },
): Promise<Observation> {
  const known = model.head;
  const bounded = level === 'BOUNDED' ? { max_staleness_ms: maxStalenessMs } : {};
  const request = { selector: {}, page_size: 1000, read: { consistency: level, ...bounded } };
  const response: ListInstancesResponse__Output = await rpc(
    client,
    'listInstances',
    request,
    timeoutMs,
  );
  const catalogue = new Map(response.instances.map(entryOf));
  const observed = {
    by: `${node} (${level.toLowerCase()} list)`,
    revision: Number(response.revision),
    atLeast: level === 'LINEARIZABLE' ? known : 0,
    catalogue,
  };
  model.observe(observed);
  return observed;
}

/** Polls until it is stopped. */
export class PollingReader {
  /** The number of responses per consistency level. */
  readonly responses = new Map<Level, number>();
  #stopped = false;
  readonly #running: Promise<void>;

  constructor(node: string, address: string, model: ExpectedState) {
    this.#running = this.#run(node, registryClient(address), model);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #run(node: string, client: RegistryClient, model: ExpectedState): Promise<void> {
    for (let round = 0; !this.#stopped; round++) {
      const level = defined(levels[round % levels.length], 'a level');
      try {
        await readAll(client, { node, level, model, timeoutMs: 400 });
        this.responses.set(level, (this.responses.get(level) ?? 0) + 1);
      } catch {
        // A failed read is not a wrong response.
      }
      await delay(pollEveryMs);
    }
    client.close();
  }
}

/** Watches all changes, on any node that serves them. */
export class Watcher {
  readonly #name: string;
  readonly #model: ExpectedState;
  readonly #watch: FailoverWatch;
  #view = new Map<string, string>();
  #revision = -1;

  constructor(name: string, endpoints: readonly string[], first: number, model: ExpectedState) {
    this.#name = name;
    this.#model = model;
    this.#watch = new FailoverWatch({
      endpoints,
      first,
      onMessage: (message) => this.#apply(message),
    });
  }

  get revision(): number {
    return this.#revision;
  }

  close(): void {
    this.#watch.close();
  }

  #apply({ changes, revision, reset, more }: WatchResponse__Output): void {
    if (reset) this.#view = new Map();
    const view = this.#view;
    for (const { kind, instance } of changes) {
      if (instance === null) continue;
      if (kind === 'REMOVE') view.delete(instance.instance_id);
      else view.set(...entryOf(instance));
    }
    // A multi-part state is complete only with its last part.
    if (more) return;
    const catalogue: Catalogue = new Map(view);
    const at = Number(revision);
    const { by, atLeast } = { by: `the watch ${this.#name}`, atLeast: this.#revision };
    this.#model.observe({ by, revision: at, atLeast, catalogue });
    this.#revision = at;
  }
}
