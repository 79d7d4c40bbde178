// Asks every member for its callers, or for the watchers that block a drain, and merges the
// responses. It needs no leader, and writes nothing to the log.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import {
  type CallersPage,
  type CallersQuery,
  clientKey,
  type ClusterCallers,
  rowKey,
} from '../../ports/callers.ts';
import type { CallerFrame, Member } from '../../ports/peer-protocol.ts';
import type { CallerFinder, DrainTarget } from '../../ports/registry-node.ts';
import { buildHistory } from '../drains/instance-history.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import { PeerRequests } from '../peers/peer-requests.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import { type BlockerSources, localBlockers, MAX_BLOCKERS } from './local-blockers.ts';
import { LocalCallers } from './local-callers.ts';
import { RowPage } from './row-page.ts';
import { stepsUntil } from './steps-until.ts';

interface Context extends BlockerSources, Pick<Environment, 'slicer' | 'firstId'> {
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

interface Responses<Result> extends Pick<ClusterCallers, 'unavailableNodes'> {
  readonly results: readonly Result[];
}

/** Shorter than a client's attempt. */
const TIMEOUT_MS = 2500;

export class CallerSearch implements CallerFinder, Component {
  readonly #node: Context;
  readonly #pages: PeerRequests<CallersPage>;
  readonly #blockers: PeerRequests<readonly string[]>;
  #isStopped = false;

  constructor(node: Context) {
    this.#node = node;
    this.#pages = new PeerRequests(node.firstId);
    this.#blockers = new PeerRequests(node.firstId);
  }

  async list(query: CallersQuery): Promise<ClusterCallers> {
    const { clock, slicer } = this.#node;
    const untilMs = clock.now() + TIMEOUT_MS;
    const { results, ...missing } = await this.#askAll(this.#members(), (to) =>
      this.#pages.request(to, untilMs, (id) =>
        this.#send(to, { kind: 'callersRequest', id, ...query }),
      ),
    );
    return { ...(await slicer.run(mergePages(query, results))), ...missing };
  }

  async blockers(target: DrainTarget, untilMs: number): Promise<readonly string[]> {
    const { registry, hub } = this.#node;
    const { namespace, instanceId, revision, view } = target;
    const history = buildHistory(target, revision, hub.recent, registry.get(namespace, instanceId));
    if (this.#isStopped || !history.isWithin(view)) return [];
    const members = this.#members().filter(({ stopped }) => stopped !== true);
    const { results, unavailableNodes } = await this.#askAll(members, (to) =>
      this.#blockers.request(to, untilMs, (id) =>
        this.#send(to, { kind: 'blockersRequest', id, namespace, instanceId, revision }),
      ),
    );
    return [
      ...unavailableNodes.map((id) => `node ${id} did not respond`),
      ...new Set(results.flat()),
    ].slice(0, MAX_BLOCKERS);
  }

  async onFrame(frame: CallerFrame, reply: (response: CallerFrame) => void): Promise<void> {
    const { id } = frame;
    switch (frame.kind) {
      case 'blockersRequest': {
        const blockers = await this.#run(localBlockers(this.#node, frame));
        return blockers && reply({ kind: 'blockersResponse', id, blockers });
      }
      case 'callersRequest': {
        const page = await this.#run(new LocalCallers(this.#node, frame).read());
        return page && reply({ kind: 'callersResponse', id, ...page });
      }
      case 'blockersResponse':
        return this.#blockers.resolve(id, frame.blockers);
      case 'callersResponse':
        return this.#pages.resolve(id, frame);
    }
  }

  get busy(): boolean {
    return this.#pages.busy || this.#blockers.busy;
  }

  tick(nowMs: number): void {
    if (!this.busy) return;
    this.#pages.tick(nowMs);
    this.#blockers.tick(nowMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.tick(Number.POSITIVE_INFINITY);
  }

  #members(): readonly Pick<Member, 'nodeId' | 'stopped'>[] {
    const members = this.#node.peers.members().filter(({ incarnation }) => incarnation !== '');
    return members.length > 0 ? members : [this.#node.self];
  }

  async #askAll<Result>(
    members: readonly Pick<Member, 'nodeId'>[],
    ask: (member: NodeId) => Promise<Result | undefined>,
  ): Promise<Responses<Result>> {
    const { peers, self } = this.#node;
    const ids = members.map(({ nodeId }) => nodeId);
    const canAsk = (id: NodeId): boolean => id === self.nodeId || peers.isConnected(id);
    const results = await Promise.all(
      ids.map(async (id) => (canAsk(id) && !this.#isStopped ? ask(id) : undefined)),
    );
    return {
      results: results.filter((result) => result !== undefined),
      unavailableNodes: ids.filter((_, at) => !results[at]),
    };
  }

  #send(to: NodeId, frame: CallerFrame): void {
    if (to !== this.#node.self.nodeId) this.#node.outbox.add(to, frame);
    else void this.onFrame(frame, (response) => this.#send(to, response));
  }

  /** Abandons a search once its requester has stopped waiting, so that searches cannot pile up. */
  #run<Result>(steps: Steps<Result>): Promise<Result | undefined> {
    const { clock, slicer } = this.#node;
    const untilMs = clock.now() + TIMEOUT_MS;
    return slicer.run(stepsUntil(steps, clock, untilMs));
  }
}

function* mergePages(query: CallersQuery, pages: readonly CallersPage[]): Steps<CallersPage> {
  const merged = new RowPage(query);
  for (const { rows } of pages) {
    for (const row of rows) merged.add(rowKey(row, clientKey(row)), row);
    yield rows.length;
  }
  return {
    rows: merged.rows(),
    observedMs: pages.length === 0 ? 0 : Math.min(...pages.map(({ observedMs }) => observedMs)),
    evicted: pages.some(({ evicted }) => evicted),
  };
}
