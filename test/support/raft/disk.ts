// The durable storage of a simulated Raft node. Only its content survives a crash.
import { assert } from '../../../src/shared/lib/assert.ts';
import { logIndex, type NodeId, term } from '../../../src/shared/lib/ids.ts';
import {
  type CompactionPoint,
  createRaft,
  type FetchRequest,
  type HardState,
  type LogEntry,
  type PersistBatch,
  type Raft,
  type RaftConfig,
  raftDefaults,
} from '../../../src/core/raft/index.ts';
import { logStart, isConfiguration, members, membershipOf, runsOf } from './entries.ts';

/** The initial content of a disk. The default is an empty node that knows of no cluster. */
export interface DiskContent {
  readonly compacted?: CompactionPoint;
  /** The entries after `compacted`. */
  readonly log?: readonly LogEntry[];
  /** Default: the term of the last entry. */
  readonly term?: number | undefined;
  readonly votedFor?: NodeId | undefined;
  readonly commitIndex?: number | undefined;
}

export class Disk {
  hardState: HardState;
  compacted: CompactionPoint;
  log: LogEntry[];

  constructor({ compacted = logStart(members('')), log = [], ...hardState }: DiskContent) {
    this.compacted = compacted;
    this.log = [...log];
    this.hardState = {
      term: term(hardState.term ?? log.at(-1)?.term ?? compacted.term),
      votedFor: hardState.votedFor,
      commitIndex: logIndex(hardState.commitIndex ?? compacted.index),
    };
  }

  get lastIndex(): number {
    return this.compacted.index + this.log.length;
  }

  /** Applies a batch in the order that LogStore specifies: truncation, compaction, entries. */
  write({ hardState, truncateAfter, compacted, entries }: PersistBatch): void {
    this.hardState = hardState;
    if (truncateAfter !== undefined) {
      this.log = this.log.filter(({ index }) => index <= truncateAfter);
    }
    if (compacted) {
      const matches = this.log.some(
        (one) => one.index === compacted.index && one.term === compacted.term,
      );
      this.log = matches ? this.log.filter(({ index }) => index > compacted.index) : [];
      this.compacted = compacted;
    }
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, 'the disk gets entries in order');
      this.log.push(entry);
    }
  }

  /** Returns the requested entries up to `maxBytes`, and at least one if the log has any. */
  read({ from, to, maxBytes }: FetchRequest): readonly LogEntry[] {
    let bytes = 0;
    return this.log
      .filter(({ index }) => index >= from && index <= to)
      .filter(({ payload }, at) => (bytes += payload.byteLength) <= maxBytes || at === 0);
  }

  /** Creates a core from the disk's content. */
  open(config: Partial<RaftConfig> & Pick<RaftConfig, 'id' | 'seed'>, appliedIndex: number): Raft {
    const { hardState, compacted, log } = this;
    return createRaft({
      config: { ...raftDefaults, decodeMembership: membershipOf, ...config },
      hardState,
      compacted,
      configurations: log.filter(isConfiguration),
      runs: runsOf(log),
      lastIndex: logIndex(this.lastIndex),
      tail: log.filter(({ index }) => index > appliedIndex),
      appliedIndex: logIndex(appliedIndex),
    });
  }
}
