// A Raft cluster for scenarios, which control each message, write and tick to force one exact order
// of events. Election safety and state machine safety are checked after every step.
import { nodeId } from '../../../src/shared/lib/ids.ts';
import { type LogEntry, type RaftConfig, raftDefaults } from '../../../src/core/raft/index.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { RaftCluster } from '../../support/raft/cluster.ts';
import { entries, members, payloadOf } from '../../support/raft/entries.ts';
import type { NodeConfig, Observer, RaftNode } from '../../support/raft/node.ts';

interface Bootstrap {
  readonly voters: readonly string[];
  readonly learners?: readonly string[];
  /** The terms of the initial entries, from index 1. */
  readonly log?: readonly number[];
  readonly term?: number;
}

const MAX_ELECTION_TICKS = 3 * raftDefaults.electionTicks;

export class Cores extends RaftCluster {
  readonly violations: Violation[] = [];
  readonly #config: Partial<RaftConfig>;
  readonly #leaders = new Map<number, string>();
  /** The term and content of each committed entry, by index. */
  readonly #committed = new Map<number, string>();
  #starts = 0;

  constructor(config: Partial<RaftConfig>) {
    super();
    this.#config = config;
  }

  protected configOf(): NodeConfig {
    return { ...this.#config, seed: 1 + 7 * ++this.#starts };
  }

  protected observerOf(node: RaftNode): Observer {
    return {
      poll: (ready) => {
        for (const entry of ready?.committed ?? []) this.#checkCommitted(node, entry);
        this.#checkLeader(node);
      },
    };
  }

  /** Adds a node whose first entry is the configuration, which is committed by definition. */
  bootstrap(id: string, { voters, learners = [], log: terms = [1], term }: Bootstrap): void {
    const payload = payloadOf(members(voters.join(' '), learners.join(' ')));
    const log = entries(...terms).map(
      (entry): LogEntry => (entry.index === 1 ? { ...entry, kind: 'bootstrap', payload } : entry),
    );
    this.add(id, { log, term, commitIndex: 1 });
  }

  cluster(...ids: readonly string[]): void {
    for (const id of ids) this.bootstrap(id, { voters: ids });
  }

  /** Starts n1, n2 and n3, elects `leader`, and runs for `ticks`. */
  startThree(leader: string, ticks: number): void {
    this.cluster('n1', 'n2', 'n3');
    this.elect(leader);
    this.run(ticks);
  }

  /** Restarts the process with its state at the compaction point, or without any state. */
  restart(id: string, { lostState = false } = {}): void {
    const node = this.node(id);
    node.rollBack(lostState ? 0 : node.disk.compacted.index);
    this.start(id);
  }

  /** Expires the node's election timeout and runs the election among the reachable nodes. */
  elect(id: string): void {
    for (let ticks = 0; ticks < MAX_ELECTION_TICKS && this.leaderOf(id) !== id; ticks++) {
      this.tick(id);
      this.deliver();
    }
    this.expect(this.view(id).role === 'leader', `${id} is elected`);
  }

  /** Transfers leadership to the node. */
  handOver(to: string): void {
    const from = this.ids.find((id) => this.view(id).role === 'leader');
    if (from === undefined || from === to) return;
    this.step(from, { kind: 'transferLeadership', target: nodeId(to) });
    this.run(5);
    this.expect(this.view(to).role === 'leader', `${from} hands over to ${to}`);
  }

  leaderOf(id: string): string | undefined {
    return this.view(id).leader;
  }

  /** Fails the scenario itself if it did not reach the intended situation. */
  expect(holds: boolean, what: string): void {
    this.demand(holds, 'scenario', `precondition not met: ${what}`);
  }

  /** Reports a violation by the nodes unless `holds`. */
  demand(holds: boolean, guarantee: string, evidence: string): void {
    if (!holds) this.violations.push({ guarantee, evidence });
  }

  /** Whether an entry containing this text is committed. */
  hasCommitted(text: string): boolean {
    return [...this.#committed.values()].some((entry) => entry.includes(text));
  }

  #checkCommitted({ id }: RaftNode, { index, term, kind, payload }: LogEntry): void {
    const entry = `${kind} ${Buffer.from(payload).toString()} of term ${term}`;
    const known = this.#committed.get(index) ?? entry;
    this.#committed.set(index, known);
    this.demand(known === entry, 'raft', `${id} committed ${entry} at ${index}, not ${known}`);
  }

  #checkLeader(node: RaftNode): void {
    const { role, term } = node.view();
    if (role !== 'leader') return;
    const known = this.#leaders.get(term) ?? node.id;
    this.#leaders.set(term, known);
    this.demand(known === node.id, 'raft', `${node.id} and ${known} both lead in term ${term}`);
  }
}
