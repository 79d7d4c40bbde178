// The handle through which components read Raft's state, queue inputs and request a loop iteration.
// It is usable from construction on: until the log is replayed there is no leader and inputs are
// dropped. raft-loop.ts runs the iterations.
import { type LogIndex, logIndex, type NodeId, type Term } from '../../../shared/lib/ids.ts';
import type { Envelope, Input, PeerView, Raft, RaftView, Token } from '../../raft/index.ts';
import type { Environment } from './environment.ts';
import { Inputs } from './inputs.ts';

interface Context extends Pick<Environment, 'clock' | 'log' | 'logStore'> {
  readonly loop: { iterate(raft: Raft): void; send(envelope: Envelope): void };
}

/** With more writes than this in flight, inputs wait for each other to share an iteration. */
export const MAX_LONE_WRITES = 2;

const advancesWrite = (input: Input): boolean =>
  input.kind === 'message'
    ? input.message.kind === 'appendEntries' || input.message.kind === 'appendEntriesResponse'
    : input.kind === 'persisted';

export class RaftHandle {
  readonly #node: Context;
  /** The inputs and ticks that the next iteration steps. */
  readonly inputs = new Inputs();
  /** The term in which this node leads and has applied its own no-op. Set by LeadershipTracker. */
  leaderTerm: Term | undefined;
  #raft: Raft | undefined;
  #lastToken = 0;
  #isScheduled = false;
  /** An iteration is running and has yet to flush the outbox. */
  #willFlush = false;
  #stopped = false;

  constructor(node: Context) {
    this.#node = node;
  }

  /** Called once the log is replayed. */
  start(raft: Raft): void {
    this.#raft = raft;
  }

  /** Drops the queued inputs. No further iteration starts. */
  stop(): void {
    this.#stopped = true;
    this.inputs.clear();
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Whether the log has been replayed and Raft has started. Stays true after the node stops. */
  get running(): boolean {
    return this.#raft !== undefined;
  }

  /** undefined until the log is replayed. */
  get raftStatus(): RaftView | undefined {
    return this.#raft?.view();
  }

  /** The known leader, this node included. */
  get leader(): NodeId | undefined {
    return this.#raft?.view().leader;
  }

  /** Whether this node leads and has applied its own no-op. */
  get isReadyLeader(): boolean {
    if (this.#raft === undefined) return false;
    const { role, term } = this.#raft.view();
    return role === 'leader' && term === this.leaderTerm;
  }

  /** The replication state of the other members. Empty unless this node leads. */
  peers(): readonly PeerView[] {
    return this.#raft?.peers() ?? [];
  }

  /** The highest index that this node's own log holds on disk. */
  get persistedIndex(): LogIndex {
    return this.#raft?.view().persistedIndex ?? this.#node.logStore.atOpen.lastIndex;
  }

  /** The term of the last entry in this node's log. */
  get lastTerm(): Term {
    const { runs, compacted } = this.#node.logStore.atOpen;
    return this.#raft?.view().lastTerm ?? runs.at(-1)?.term ?? compacted.term;
  }

  /** The compaction point: entries up to this index exist only in the state store. */
  get compactedIndex(): LogIndex {
    return logIndex((this.#raft?.view().firstIndex ?? 1) - 1);
  }

  /** Returns a unique token. Proposals and reads share one sequence. */
  nextToken(): Token {
    return ++this.#lastToken;
  }

  /** Queues an input for the next iteration. Dropped until the log is replayed. */
  push(input: Input): void {
    if (this.#raft === undefined) return;
    if (!this.#stopped && this.inputs.push(input))
      return advancesWrite(input) ? this.wakeForWrite() : this.wake();
    this.#node.log.debug({ event: 'input_dropped' });
    if (input.kind !== 'message' || input.message.kind !== 'readIndexRequest') return;
    // The sender keeps waiting until it gets a response, so reject the dropped request explicitly.
    const { term, context } = input.message;
    const rejection = { kind: 'readIndexResponse', term, context, readIndex: undefined } as const;
    this.#node.loop.send({ to: input.from, message: rejection });
  }

  /** Schedules an iteration even if no input is queued. */
  wake(): void {
    if (this.#raft === undefined || this.#isScheduled || this.#stopped) return;
    this.#isScheduled = true;
    this.#node.clock.defer(() => this.#iterate());
  }

  /** Like `wake`, but a lone write does not wait for other I/O, since it has nothing to share. */
  wakeForWrite(): void {
    if (this.#raft === undefined || this.#isScheduled || this.#stopped) return;
    const { lastIndex, appliedIndex } = this.#raft.view();
    // An iteration that scheduled the next one as a microtask could starve the event loop.
    if (this.#willFlush || lastIndex - appliedIndex > MAX_LONE_WRITES) return this.wake();
    this.#isScheduled = true;
    this.#node.clock.soon(() => this.#iterate());
  }

  /** Ensures that an iteration will flush the outbox. */
  wakeToSend(): void {
    if (!this.#willFlush) this.wake();
  }

  /** Records ticks of idle sleep during which nothing was due. */
  slept(ticks: number): void {
    this.inputs.slept(ticks);
  }

  /** The loop is about to flush the outbox: frames added from now on need another iteration. */
  flushing(): void {
    this.#willFlush = false;
  }

  #iterate(): void {
    this.#isScheduled = false;
    if (this.#raft === undefined || this.#stopped) return;
    this.#willFlush = true;
    this.#node.loop.iterate(this.#raft);
  }
}
