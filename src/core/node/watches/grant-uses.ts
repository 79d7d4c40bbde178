// Finds the heartbeats and watches that depend on permissions which a grant is about to lose. Only
// the leader knows the heartbeats and only its own node knows a watch, so every member is asked.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type {
  GrantNarrowing,
  GrantUse,
  GrantUseRequest,
  GrantUseResponse,
  GrantUses,
  PeerFrame,
} from '../../ports/peer-protocol.ts';
import type { ClusterGrantUses } from '../../ports/registry-node.ts';
import { losesAccess, type RuleScope } from '../../registry/index.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import { PeerRequests } from '../peers/peer-requests.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { NodeWatchHub } from './watch-publisher.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'registry' | 'slicer' | 'firstId'> {
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly leases: Leases;
  readonly hub: NodeWatchHub;
}

/** Short, because the change waits for the responses and may be urgent. */
const TIMEOUT_MS = 500;
const MAX_SERVICES = 200;
const MAX_NAMES = 10;

export class GrantUseSearch implements Component {
  readonly #node: Context;
  readonly #requests: PeerRequests<GrantUses>;

  constructor(node: Context) {
    this.#node = node;
    this.#requests = new PeerRequests(node.firstId);
  }

  async inCluster(narrowing: GrantNarrowing): Promise<ClusterGrantUses> {
    const members = this.#node.peers.members().filter(({ incarnation }) => incarnation !== '');
    const results = await Promise.all(members.map(({ nodeId }) => this.#ask(nodeId, narrowing)));
    const merged = (kind: keyof GrantUses): readonly GrantUse[] => {
      const table = new UseTable();
      for (const use of results.flatMap((result) => result?.[kind] ?? [])) table.add(use);
      return table.rows();
    };
    const uncheckedNodes = members
      .filter(({ stopped }, at) => results[at] === undefined && stopped !== true)
      .map(({ nodeId }) => nodeId);
    return { instances: merged('instances'), watches: merged('watches'), uncheckedNodes };
  }

  async serve(request: GrantUseRequest, reply: (frame: PeerFrame) => void): Promise<void> {
    const uses = await this.#node.slicer.run(this.#search(request));
    reply({ kind: 'grantUseResponse', id: request.id, ...uses });
  }

  onResponse(response: GrantUseResponse): void {
    this.#requests.resolve(response.id, response);
  }

  get busy(): boolean {
    return this.#requests.busy;
  }

  tick(nowMs: number): void {
    this.#requests.tick(nowMs);
  }

  stop(): void {
    this.tick(Number.POSITIVE_INFINITY);
  }

  async #ask(member: NodeId, narrowing: GrantNarrowing): Promise<GrantUses | undefined> {
    const { self, slicer, peers, clock, outbox } = this.#node;
    if (member === self.nodeId) return slicer.run(this.#search(narrowing));
    if (!peers.isConnected(member)) return undefined;
    return this.#requests.request(member, clock.now() + TIMEOUT_MS, (id) =>
      outbox.add(member, { kind: 'grantUseRequest', id, ...narrowing }),
    );
  }

  /** Includes the grants that it has issued, which are revoked with it. */
  *#search({ name, mayRead, mayRegister }: GrantNarrowing): Steps<GrantUses> {
    const { registry, leases, hub } = this.#node;
    const grant = registry.grants.byName(name);
    if (grant === undefined) return { instances: [], watches: [] };
    const issued = registry.grants.all().filter(({ issuer }) => issuer === name);
    const affected = new Set([grant, ...issued].map(({ number }) => number));
    const [instances, watches] = [new UseTable(), new UseTable()];
    for (const { namespace, serviceName: service, instanceId } of leases.renewedBy(affected)) {
      if (
        registry.grants.allow(grant.number, 'register', namespace, service) &&
        losesAccess({ namespace, service }, undefined, mayRegister)
      )
        instances.add({ namespace, service, count: 1, names: [instanceId] });
      yield 1;
    }
    for (const [user] of hub.watchUsers()) {
      const owner = user.owner();
      yield 1;
      const used = owner.isAnonymous ? undefined : registry.grants.byName(owner.name);
      if (used === undefined || !affected.has(used.number)) continue;
      const counted = new Set<string>();
      for (const { namespace, service } of user.scopes()) {
        const scope = { namespace, service };
        yield 1;
        if (counted.has(keyOf(scope)) || !losesAccess(scope, used.view, mayRead)) continue;
        counted.add(keyOf(scope));
        watches.add({ ...scope, count: 1, names: [user.client().address] });
      }
    }
    return { instances: instances.rows(), watches: watches.rows() };
  }
}

const keyOf = ({ namespace, service }: RuleScope): string => `${namespace}/${service}`;
const OTHER_SERVICES: RuleScope = { namespace: '', service: '' };

/** Uses by service. Beyond MAX_SERVICES, they share one row. */
class UseTable {
  readonly #rows = new Map<string, GrantUse>();

  add(use: GrantUse): void {
    const fits = this.#rows.has(keyOf(use)) || this.#rows.size < MAX_SERVICES;
    const { namespace, service } = fits ? use : OTHER_SERVICES;
    const key = keyOf({ namespace, service });
    const { count = 0, names = [] } = this.#rows.get(key) ?? {};
    this.#rows.set(key, {
      namespace,
      service,
      count: count + use.count,
      names:
        names.length < MAX_NAMES
          ? [...new Set([...names, ...use.names])].slice(0, MAX_NAMES)
          : names,
    });
  }

  rows(): readonly GrantUse[] {
    return [...this.#rows].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);
  }
}
