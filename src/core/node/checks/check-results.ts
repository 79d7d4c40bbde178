// Records check results in the Raft log (`recordChecks` commands). Members send results to the
// leader, which proposes a result only if its sender currently owns the instance in the check
// assignment. Lost results are not resent, because a check is probed at least once a second while
// its status differs from the recorded one.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { CheckResults } from '../../ports/peer-protocol.ts';
import { CANDIDATE_PROBE, type CheckResultItem } from '../../registry/index.ts';
import { recordedResult } from './check-task.ts';
import type { CheckResult } from './probing.ts';
import { instanceHash } from './assignment.ts';
import type { AssignmentDispatcher } from './assignment-dispatcher.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'registry'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly outbox: PeerOutbox;
  readonly leases: Leases;
}

/** The maximum number of results in one log entry or frame. */
const MAX_ITEMS = 1000;

export class CheckResultQueue {
  readonly #node: Context;
  readonly #dispatcher: AssignmentDispatcher;
  /** This node's results, buffered until the end of the tick. */
  #results: CheckResult[] = [];
  /** Results that the leader has yet to propose, by instance and check. The latest wins. */
  readonly #unproposed = new Map<string, CheckResultItem>();
  /** The term of the proposal in flight, if there is one. */
  #proposedTerm: number | undefined;

  constructor(node: Context, dispatcher: AssignmentDispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
  }

  add(result: CheckResult): void {
    this.#results.push(result);
  }

  /** Whether the next tick has something to send or propose. */
  get busy(): boolean {
    return (
      this.#results.length > 0 || (this.#unproposed.size > 0 && this.#proposedTerm === undefined)
    );
  }

  tick(nowMs: number): void {
    this.#sendToLeader(nowMs);
    const { core } = this.#node;
    if (!core.isReadyLeader) this.#unproposed.clear();
    else if (this.#unproposed.size > 0 && this.#proposedTerm !== core.raftStatus?.term)
      this.#propose();
  }

  onResults(from: NodeId, { items, ...spec }: CheckResults): void {
    // Members of 0.7.0 report refusals that a heartbeat may have disproved.
    for (const { refusedAtMs: _, ...item } of items) {
      const isOwner = this.#dispatcher.isOwner(from, spec, instanceHash(item));
      if (isOwner && item.nodeId === from && this.#isNewResult(item)) this.addAsLeader(item);
    }
  }

  addAsLeader(item: CheckResultItem): void {
    this.#unproposed.set(`${item.namespace}/${item.instanceId}/${item.check}`, item);
  }

  #sendToLeader(nowMs: number): void {
    const { self, core, outbox } = this.#node;
    const assignment = this.#dispatcher.lease.at(nowMs);
    // Drop results from an earlier assignment, which the leader would reject.
    const items = this.#results
      .filter((result) => result.assignment === assignment)
      .map((result) => this.#item(result));
    this.#results = [];
    if (assignment === undefined || core.leader === undefined) return;
    const { term, number } = assignment.spec;
    for (let from = 0; from < items.length; from += MAX_ITEMS) {
      const batch = { term, number, items: items.slice(from, from + MAX_ITEMS) };
      if (core.leader === self.nodeId)
        this.onResults(self.nodeId, { kind: 'checkResults', ...batch });
      else outbox.add(core.leader, { kind: 'checkResults', ...batch });
    }
  }

  #item({ task, status, output, body }: CheckResult): CheckResultItem {
    const { self, clock } = this.#node;
    const { namespace, instanceId, generation } = task.instance.record;
    const checkedAtMs = clock.unixNow();
    const known = recordedResult(task);
    const isFailure = known !== undefined && status === 'unhealthy';
    return {
      namespace,
      instanceId,
      generation,
      check: task.check.name,
      status,
      output,
      sinceMs: known?.status === status ? known.sinceMs : checkedAtMs,
      checkedAtMs,
      nodeId: self.nodeId,
      ...(body !== undefined && { body }),
      ...(isFailure && {
        aliveAtMs: Math.floor(Math.max(task.passedAtMs ?? 0, known.checkedAtMs)),
      }),
    };
  }

  /**
   * Whether the result differs from the recorded one. A different `sinceMs` means that the sender
   * has not applied the recorded result yet, so a change of its output alone is ignored.
   */
  #isNewResult({ namespace, instanceId, generation, check, ...result }: CheckResultItem): boolean {
    const { registry } = this.#node;
    const record = registry.get(namespace, instanceId);
    if (record?.generation !== generation) return false;
    if (check === CANDIDATE_PROBE) return registry.protection.isNewFinding(record, result);
    const known = record.health?.checks.find(({ name }) => name === check);
    if (known === undefined) return false;
    const { result: recorded } = known;
    if (recorded?.status !== result.status) return true;
    const isChanged = recorded.output !== result.output || recorded.body !== result.body;
    return isChanged && recorded.sinceMs === result.sinceMs;
  }

  /** Only the leader knows the connections, and a failed check may make its instance a candidate. */
  #withConnection(item: CheckResultItem): CheckResultItem {
    const { registry, leases } = this.#node;
    if (item.status !== 'unhealthy' || registry.level < CONNECTION_LEVEL) return item;
    const record = registry.get(item.namespace, item.instanceId);
    const connection = record && leases.connections.stateOf(record);
    return connection === undefined ? item : { ...item, connection };
  }

  #propose(): void {
    const { core, proposals, registry } = this.#node;
    const batch = registry.definitions.batchOf(
      [...this.#unproposed].slice(0, MAX_ITEMS),
      ([, item]) => registry.get(item.namespace, item.instanceId),
    );
    for (const [key] of batch) this.#unproposed.delete(key);
    const items = batch.map(([, item]) => this.#withConnection(item));
    this.#proposedTerm = core.raftStatus?.term;
    proposals.propose({ kind: 'recordChecks', items }, () => {
      this.#proposedTerm = undefined;
    });
  }
}
