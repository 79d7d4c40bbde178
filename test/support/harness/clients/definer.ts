// Service definition workload (G22). A sequential client changes its own instances and definitions.
// After each write it compares what a random node returns with the definition checker's result.
import { type ServiceError, status } from '@grpc/grpc-js';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { DefinitionsClient } from '../../../../src/shared/schema/gen/rollcall/v1/Definitions.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import {
  checkDefinitions,
  type DefinedState,
  type ModelInstance,
} from '../../checkers/definition-checker.ts';
import {
  type DefinitionDraft,
  drawAttributes,
  drawDefinition,
  type SelectorDraft,
  selectorFrom,
} from '../../definition-draws.ts';
import { definitionsClient, rpc } from '../../grpc-client.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { pick } from './pick.ts';
import { listAll, recordFailedRead } from './reads.ts';
import { LONG_TTL_MS, ROUTED_PREFIX } from './targets.ts';
import { write } from './write.ts';
import { instanceOf } from './write-call.ts';

const PAUSE_MS = 150;
const INSTANCES = 8;
const ATTEMPT_MS = 1000;
const RETRY_MS = 100;
const RETRY_FOR_MS = 25_000;
const OUT_OF_ROTATION = ['starting', 'draining'] as const;
const COMMON = { generation: 'any', retries: true } as const;

/** Starts all such clients of this process. */
export function startDefiners(ctx: ClientContext): void {
  const { name, definers, seed } = ctx.settings;
  for (let position = 0; position < definers; position++) {
    const random = seededRandom(seed + 179_424_673 * (position + 1));
    ctx.work.start(run(ctx, `${name}-definer${position}`, random));
  }
}

/** After a write without a known outcome, the client starts again with other services. */
async function run(ctx: ClientContext, name: string, random: Random): Promise<void> {
  const clients = ctx.nodes.endpoints.map(definitionsClient);
  for (let epoch = 0; !ctx.work.stopping; epoch++) {
    const definer = new Definer(ctx, `${name}-${epoch}`, random, clients);
    do await ctx.work.pause(2 * PAUSE_MS * random.next());
    while (!ctx.work.stopping && (await definer.step()));
  }
  for (const client of clients) client.close();
}

class Definer {
  readonly #ctx: ClientContext;
  readonly #name: string;
  readonly #random: Random;
  readonly #clients: readonly DefinitionsClient[];
  /** The services with registered instances, and those together with two that have only copies. */
  readonly #sources: readonly string[];
  readonly #services: readonly string[];
  readonly #registered = new Map<string, ModelInstance>();
  readonly #definitions = new Map<string, DefinitionDraft>();

  constructor(
    ctx: ClientContext,
    name: string,
    random: Random,
    clients: readonly DefinitionsClient[],
  ) {
    this.#ctx = ctx;
    this.#name = name;
    this.#random = random;
    this.#clients = clients;
    this.#sources = [`${name}-a`, `${name}-b`];
    this.#services = [...this.#sources, `${name}-front`, `${name}-edge`];
  }

  /** Resolves with false if the write has no known outcome. */
  async step(): Promise<boolean> {
    const isKnown = await (this.#random.next() < 0.3 ? this.#define() : this.#changeInstance());
    if (!isKnown) return false;
    const state = await this.#read().catch((error: unknown) =>
      recordFailedRead(this.#ctx, this.#name, error),
    );
    if (state === undefined) return true;
    const resolved = {
      atMs: monotonicMs(),
      copies: state.seen.filter(({ copyOf }) => copyOf !== '').length,
      differences: checkDefinitions(state).map(({ evidence }) => evidence),
    };
    this.#ctx.record({ kind: 'resolved', resolved });
    return true;
  }

  async #changeInstance(): Promise<boolean> {
    const random = this.#random;
    const id = `${ROUTED_PREFIX}${this.#name}.${random.integer(0, INSTANCES)}`;
    const known = this.#registered.get(id);
    const change = pick(random, ['register', 'setStatus', 'setStatus', 'deregister'] as const);
    const mark = this.#ctx.nextMark();
    const job = { client: this.#name, random, mark, searched: false, patient: true };
    if (known === undefined || change === 'register') {
      const service = pick(random, this.#sources);
      const attributes = drawAttributes(random);
      const metadata = { ...attributes.metadata, mark, owner: this.#name };
      const fields = { ...attributes, metadata, ports: { [pick(random, ['p0', 'p1'])]: 9000 } };
      const action = { kind: 'register', ids: [id], service, ttlMs: LONG_TTL_MS } as const;
      const response = await write(this.#ctx, { ...job, fields }, { ...action, ...COMMON });
      const { host = '', port = 0 } = instanceOf(id, service, LONG_TTL_MS, mark);
      const names = { service_name: service, instance_id: id, copy_of: '', subset: '', region: '' };
      const state = { status: 'HEALTHY', generation: String(response?.generations[0]) } as const;
      const rest = { host, port, ttl_ms: LONG_TTL_MS, registered_weight: 0, checks: [] };
      this.#registered.set(id, modelOf({ ...fields, ...names, ...state, ...rest }));
      return response?.rejected === false;
    }
    if (change === 'deregister') {
      this.#registered.delete(id);
      return (await write(this.#ctx, job, { kind: change, id, ...COMMON }))?.rejected === false;
    }
    const lifecycle = known.status === 'healthy' ? pick(random, OUT_OF_ROTATION) : 'serving';
    this.#registered.set(id, { ...known, status: lifecycle === 'serving' ? 'healthy' : lifecycle });
    const action = { kind: change, id, lifecycle, maintenance: undefined, ...COMMON } as const;
    return (await write(this.#ctx, job, action))?.rejected === false;
  }

  async #define(): Promise<boolean> {
    const random = this.#random;
    const name = pick(random, this.#services);
    const draft = drawDefinition(random, name, this.#sources, { owner: this.#name });
    const isPut = random.next() < 0.8;
    const previous = this.#definitions.get(name);
    if (isPut) this.#definitions.set(name, draft);
    else this.#definitions.delete(name);
    const id = { request_id: this.#ctx.nextMark() };
    // Most drawn splits have a subset without instances.
    const force = draft.split.length > 0;
    const untilMs = monotonicMs() + RETRY_FOR_MS;
    while (monotonicMs() < untilMs) {
      const client = pick(random, this.#clients);
      try {
        await (isPut
          ? rpc(client, 'putDefinition', { definition: messageOf(draft), force, ...id }, ATTEMPT_MS)
          : rpc(client, 'deleteDefinition', { name, ...id }, ATTEMPT_MS));
        return true;
      } catch (error) {
        const { code, details } = error as ServiceError;
        if (code === status.INVALID_ARGUMENT) throw error;
        if (code === status.FAILED_PRECONDITION && details.endsWith('use force')) {
          if (previous === undefined) this.#definitions.delete(name);
          else this.#definitions.set(name, previous);
          return true;
        }
        // Nodes of an earlier release.
        if (code === status.UNIMPLEMENTED) await this.#ctx.work.pause(RETRY_FOR_MS);
      }
      if (this.#ctx.work.stopping) break;
      await this.#ctx.work.backoff(RETRY_MS);
    }
    return false;
  }

  /** All reads are linearizable, and no other client changes these services. */
  async #read(): Promise<DefinedState> {
    const selector = { services: [...this.#services] };
    const position = this.#random.integer(0, this.#clients.length);
    const client = defined(this.#clients[position], 'there is a node');
    const [{ revision, instances }, listed] = await Promise.all([
      listAll(this.#ctx.nodes.at(position), { selector }),
      Promise.all(
        Array.from(this.#definitions.values(), (draft) => this.#withStatus(client, draft)),
      ),
    ]);
    return {
      where: `the list at revision ${revision}`,
      definitions: listed,
      registered: [...this.#registered.values()],
      seen: instances.map(modelOf),
    };
  }

  async #withStatus(
    client: DefinitionsClient,
    draft: DefinitionDraft,
  ): Promise<DefinedState['definitions'][number]> {
    const { name, selector, split } = draft;
    const { definition } = await rpc(client, 'getDefinition', { name }, ATTEMPT_MS).catch(
      // The checker reports a lost definition by its status.
      (error: ServiceError) =>
        error.code === status.NOT_FOUND ? { definition: null } : Promise.reject(error),
    );
    const { healthy = -1, total = -1, copies = -1 } = definition?.status ?? {};
    const { active_failover: activeFailover = [], split_healthy: splitHealthy = [] } =
      definition?.status ?? {};
    return {
      ...draft,
      selector: selector && selectorFrom(selector),
      split: split.map((subset) => ({ ...subset, selector: selectorFrom(subset.selector) })),
      status: { healthy, total, copies, activeFailover, splitHealthy },
    };
  }
}

type Compared =
  | 'service_name'
  | 'instance_id'
  | 'host'
  | 'port'
  | 'ports'
  | 'metadata'
  | 'tags'
  | 'version'
  | 'zone'
  | 'region'
  | 'weight'
  | 'registered_weight'
  | 'copy_of'
  | 'subset'
  | 'status'
  | 'generation'
  | 'ttl_ms'
  | 'checks';

const modelOf = (instance: Pick<Instance__Output, Compared>): ModelInstance => ({
  ...instance,
  serviceName: instance.service_name,
  instanceId: instance.instance_id,
  ports: new Map(Object.entries(instance.ports)),
  metadata: new Map(Object.entries(instance.metadata)),
  registeredWeight: instance.registered_weight,
  copyOf: instance.copy_of,
  subset: instance.subset,
  status: instance.status.toLowerCase(),
  generation: Number(instance.generation),
  ttlMs: instance.ttl_ms,
});

const selectorMessage = ({ services = [], tags = [], ...fields }: SelectorDraft) => ({
  ...fields,
  services: [...services],
  tags: [...tags],
});

const messageOf = ({ name, selector, ports, split, failover, minHealthy }: DefinitionDraft) => ({
  name,
  selector: selector === undefined ? null : selectorMessage(selector),
  ports: ports.map(({ targetPort, targetName, ...port }) => ({
    ...port,
    target_port: targetPort,
    target_name: targetName,
  })),
  split: split.map((subset) => ({ ...subset, selector: selectorMessage(subset.selector) })),
  failover: [...failover],
  min_healthy: minHealthy,
});
