// Applies steps to both servers, waits until they converge, and compares responses and state.
import type { RegistryClient } from '../../../../src/client/index.ts';
import { NODE_CHECK, NODE_SERVICE } from '../../../../src/shared/model/consul/stored-node.ts';
import { pollUntil } from '../../../support/poll.ts';
import { NODES, SERVICES, type Step } from './differential-generator.ts';
import {
  AGENT,
  at,
  type Difference,
  differencesOf,
  get,
  identityOf,
  type Pair,
  put,
  type Request,
  type Response,
  type Server,
  send,
  textOf,
} from './differential-http.ts';
import { KNOWN_DIFFERENCES, KNOWN_NAMES, type KnownName } from './differential-known.ts';

const CONVERGENCE_MS = 8000;
const ALL_CHECKS = get('health/state/any');
const NODE_READS = [AGENT, ...Object.keys(NODES)].map((node) => get(`catalog/node/${node}`));
const STATE_READS = [
  ALL_CHECKS,
  ...NODE_READS,
  ...['agent/services', 'agent/checks', 'catalog/services'].map(get),
];
const CHECK_STATUS: Readonly<Record<number, string>> = { 200: 'passing', 429: 'warning' };

const itemsOf = (value: unknown): readonly unknown[] => Object.values(value ?? {});
const brief = (value: unknown): string => (JSON.stringify(value) ?? '(absent)').slice(0, 400);

const describe = ({ request, path, consul, rollcall, parents }: Difference): string =>
  `  ${textOf(request).slice(0, 400)}\n    ${path}: Consul ${brief(consul)}, Rollcall ${brief(rollcall)}${path === 'index' ? ` ${brief(parents[1])}` : ''}`;

/** Whether an instance still awaits the follow-up entry for a change of its stored node. */
async function awaitsFollowUp(client: RegistryClient): Promise<boolean> {
  const { instances } = await client.listInstances({ selector: {} });
  const current = instances
    .filter(({ service_name: name }) => name === NODE_SERVICE)
    .map(({ instance_id: id, revision }) => `${id} at revision ${revision}`);
  const responses = await Promise.all(
    instances.map(({ instance_id }) => client.getInstance({ instance_id })),
  );
  return responses
    .flatMap(({ checks }) => checks)
    .some(
      ({ name, output }) => name === NODE_CHECK && !current.includes(output.split(': ')[0] ?? ''),
    );
}

interface Watch {
  readonly write: Request;
  readonly watched: Request;
  readonly before: Pair<Response>;
  readonly scope: string;
  /** The responses to the blocking queries, as they arrive. */
  readonly woken: ReadonlyMap<number, Response>;
}

export class Comparison {
  /** How often each known difference was seen. */
  readonly counts = new Map<KnownName, number>(KNOWN_NAMES.map((name) => [name, 0]));
  /** What the target of the HTTP checks returns. */
  targetStatus = 200;
  readonly #servers: Pair<Server>;
  readonly #client: RegistryClient;
  #nodes: readonly unknown[] = [];
  /** Rollcall's responses to STATE_READS. */
  #state = '';
  #emptyNodes: ReadonlySet<string> = new Set();
  #checks: ReadonlyMap<string, unknown> = new Map();
  #earlierChecks: ReadonlyMap<string, unknown> = new Map();

  constructor(servers: Pair<Server>, client: RegistryClient) {
    this.#servers = servers;
    this.#client = client;
  }

  send(request: Request): Promise<Pair<Response>> {
    return Promise.all([send(this.#servers[0], request), send(this.#servers[1], request)]);
  }

  /** Removes whatever a sequence may have registered. */
  async reset(): Promise<void> {
    this.targetStatus = 200;
    await this.send(put('agent/maintenance?enable=false'));
    for (const id of Object.keys(SERVICES)) {
      await this.send(put(`agent/service/deregister/${encodeURIComponent(id)}`));
    }
    for (const Node of Object.keys(NODES)) await this.send(put('catalog/deregister', { Node }));
    const problems = await this.converge();
    if (problems.length > 0) throw new Error(`the empty states differ:\n${problems.join('\n')}`);
  }

  /** Like the other methods, resolves with the differences that the table does not explain. */
  async compare(request: Request): Promise<readonly string[]> {
    return this.#classify(differencesOf(request, await this.send(request)));
  }

  async apply(step: Step): Promise<readonly string[]> {
    if (step.kind === 'read') return this.compare(step.request);
    const watched = get(step.watched);
    const before = await this.send(watched);
    const scope = await this.#scopeOf(watched);
    const cancellation = new AbortController();
    const woken = new Map<number, Response>();
    for (const side of [0, 1] as const) {
      const blocking = get(`${step.watched}?index=${before[side].index}`);
      // A query that fails counts as one that did not wake.
      void send(this.#servers[side], blocking, cancellation.signal).then(
        (response) => woken.set(side, response),
        () => undefined,
      );
    }
    try {
      if (step.kind === 'target') this.targetStatus = step.status;
      const responses = step.kind === 'write' ? await this.compare(step.request) : [];
      const problems = [...responses, ...(await this.converge())];
      if (problems.length > 0) return problems;
      const write = step.kind === 'write' ? step.request : watched;
      return await this.#compareIndexes({ write, watched, before, scope, woken });
    } finally {
      cancellation.abort();
    }
  }

  /** Everything that Rollcall shows of the watched service, or of all services for a wider list. */
  async #scopeOf({ path }: Request): Promise<string> {
    const [, name] = path.split('/service/');
    if (name === undefined) return this.#state;
    return JSON.stringify((await send(this.#servers[1], get(`health/service/${name}`))).body);
  }

  /** Compares whether the index advanced and whether the blocking query woke. */
  async #compareIndexes({
    write,
    watched,
    before,
    scope,
    woken,
  }: Watch): Promise<readonly string[]> {
    const after = await this.send(watched);
    const hasChanged = (side: 0 | 1): boolean =>
      JSON.stringify(before[side].body) !== JSON.stringify(after[side].body);
    const isAbsent = (side: 0 | 1): boolean =>
      !hasChanged(side) && itemsOf(after[side].body).length === 0;
    const observe = async (side: 0 | 1): Promise<string> => {
      const advance = after[side].index - before[side].index;
      if (advance < 0) return 'index went backwards';
      if (hasChanged(side) || (advance > 0 && !isAbsent(side))) {
        const options = {
          what: 'a blocking query',
          timeoutMs: side === 0 ? 500 : CONVERGENCE_MS,
          everyMs: 2,
        };
        await pollUntil(() => woken.has(side), options).catch(() => undefined);
      }
      const wakes =
        (woken.get(side)?.index ?? 0) > before[side].index ? 'woke' : 'woke at the old index';
      return `${advance > 0 ? 'advanced' : 'kept'}, ${woken.has(side) ? wakes : 'blocked'}`;
    };
    const [consul, rollcall] = await Promise.all([observe(0), observe(1)]);
    const differences = differencesOf(watched, after);
    const isScopeChanged = scope !== (await this.#scopeOf(watched));
    if (hasChanged(1) && rollcall !== 'advanced, woke')
      return [`  ${watched.path} changed, but: ${rollcall}`];
    if (consul !== rollcall) {
      const effect = {
        watched: watched.path,
        hasChanged: hasChanged(1),
        isAbsent: isAbsent(1),
        isScopeChanged,
      };
      differences.push({
        request: write,
        path: 'index',
        consul,
        rollcall,
        parents: [undefined, effect],
      });
    }
    return this.#classify(differences);
  }

  /** Polls, because Consul's agent syncs to its catalog asynchronously and probes take time. */
  async converge(): Promise<readonly string[]> {
    this.#earlierChecks = this.#checks;
    let differences: Difference[] = [];
    let isProbed = false;
    const isConverged = async (): Promise<boolean> => {
      const checks = await this.send(ALL_CHECKS);
      isProbed = this.#unprobed(checks).flat().length === 0;
      // A follow-up entry would advance the index during the next step.
      if (!isProbed || (await awaitsFollowUp(this.#client))) return false;
      const pairs = await Promise.all(
        STATE_READS.map(async (read) => ({ read, pair: await this.send(read) })),
      );
      const nodes = pairs
        .filter(({ read }) => NODE_READS.includes(read))
        .map(({ pair }) => pair[0].body);
      const empty = nodes.filter((node) =>
        Object.keys(at(node, 'Services') ?? {}).every((id) => id === 'consul'),
      );
      this.#emptyNodes = new Set(empty.map((node) => String(at(node, 'Node', 'Node'))));
      this.#nodes = nodes;
      this.#state = JSON.stringify(pairs.map(({ pair }) => pair[1].body));
      this.#checks = new Map(itemsOf(checks[1].body).map((check) => [identityOf(check), check]));
      differences = pairs.flatMap(({ read, pair }) => differencesOf(read, pair));
      return differences.every((one) => this.#nameOf(one) !== undefined);
    };
    const options = {
      what: 'equal states',
      timeoutMs: CONVERGENCE_MS,
      everyMs: 40,
    };
    const failure = await pollUntil(isConverged, options).then(
      () => [],
      (error: unknown) => [`  ${String(error)}`],
    );
    if (isProbed) return [...failure, ...this.#classify(differences)];
    const checks = this.#unprobed(await this.send(ALL_CHECKS));
    return [
      ...failure,
      `  checks without the target's status in Consul, Rollcall: ${brief(checks)}`,
    ];
  }

  /** The active checks that do not show the status of their target yet, for each server. */
  #unprobed(responses: Pair<Response>): readonly (readonly unknown[])[] {
    return responses.map(({ body }, side) =>
      itemsOf(body).filter((check) => {
        const target = String(at(check, 'Notes'));
        if (!['tcp', 'status', 'redirect'].includes(target)) return false;
        const expected =
          target === 'tcp' ? 'passing' : (CHECK_STATUS[this.targetStatus] ?? 'critical');
        // Consul's first probe changes the output, and so the index, even if the status stays.
        return at(check, 'Status') !== expected || (side === 0 && at(check, 'Output') === '');
      }),
    );
  }

  #nameOf(difference: Difference): KnownName | undefined {
    const context = {
      emptyNodes: this.#emptyNodes,
      earlierChecks: this.#earlierChecks,
      nodes: this.#nodes,
    };
    return KNOWN_NAMES.find((name) => KNOWN_DIFFERENCES[name](difference, context));
  }

  #classify(differences: readonly Difference[]): readonly string[] {
    return differences.flatMap((difference) => {
      const name = this.#nameOf(difference);
      if (name === undefined) return [describe(difference)];
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
      return [];
    });
  }
}
