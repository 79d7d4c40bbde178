// Log replay at startup: starting from the stored state, applies the committed entries in bounded
// chunks and passes the rest of the log to Raft as its tail.
import { assert } from '../../../shared/lib/assert.ts';
import { type LogIndex, logIndex } from '../../../shared/lib/ids.ts';
import type { LogEntry, RaftConfig, RaftStart } from '../../raft/index.ts';
import {
  type AppliedPoint,
  appliedPointOf,
  SLICE_ENTRIES,
  type Applier,
} from '../state/applier.ts';
import type { StoredLog, LogStore, StoredState } from '../../ports/ports.ts';
import type { Environment } from '../runtime/environment.ts';
import type { StateFlusher } from '../state/state-flusher.ts';

interface Context extends Pick<Environment, 'logStore' | 'stateStore' | 'lifecycle'> {
  readonly applier: Applier;
  readonly flusher: StateFlusher;
}

const CHUNK_BYTES = 4 << 20;

/**
 * Resolves with Raft's initial state, or undefined if the node stopped meanwhile. Rejects if the
 * log cannot be read.
 */
export async function replay(
  node: Context,
  atOpen: StoredLog,
  config: RaftConfig,
): Promise<RaftStart | undefined> {
  const { logStore, stateStore, applier, lifecycle } = node;
  const { appliedIndex } = stateStore.atOpen;
  // This is data loss, not a bug: a state batch is written only after the log holds all its
  // entries.
  if (appliedIndex > atOpen.lastIndex) {
    throw new Error(
      `the state store holds everything up to index ${appliedIndex} and the log ends at ${atOpen.lastIndex}: the log has lost acknowledged entries; restore the whole data directory as it was, or remove this member and join it again with an empty one`,
    );
  }
  // Everything in the stored state is committed, even if the commit index saved in the log is
  // older.
  const { compacted, configurations, runs, lastIndex } = atOpen;
  const committed = logIndex(Math.max(atOpen.hardState.commitIndex, appliedIndex, compacted.index));
  assert(committed <= lastIndex, 'the commit index is within the log');
  // Compacted entries cannot be applied. If the state is older than the compaction point, only a
  // snapshot can restore it.
  const canReplay = appliedIndex >= compacted.index;
  applier.moveTo(startingPoint(atOpen, stateStore.atOpen));
  if (canReplay && !(await applyUpTo(committed, node))) return undefined;
  const tail: LogEntry[] = [];
  for await (const chunk of chunks(logStore, canReplay ? committed : compacted.index, lastIndex)) {
    for (const entry of chunk) tail.push(entry);
    if (lifecycle.ended) return undefined;
  }
  return {
    config,
    hardState: { ...atOpen.hardState, commitIndex: committed },
    compacted,
    configurations,
    runs,
    lastIndex,
    tail,
    appliedIndex: canReplay ? committed : appliedIndex,
  };
}

/** Applies the entries up to `committed`. Returns false if the node stopped meanwhile. */
async function applyUpTo(committed: LogIndex, node: Context): Promise<boolean> {
  const { logStore, applier, flusher, lifecycle } = node;
  for await (const chunk of chunks(logStore, applier.index, committed)) {
    applier.add(chunk);
    while (applier.run(SLICE_ENTRIES));
    flusher.tick();
    if (lifecycle.ended) return false;
  }
  return true;
}

/**
 * Returns the position from which replay starts. At or above the compaction point, the term and
 * configuration at an index follow from the compaction point and the log. Below the compaction
 * point, only the state store has them.
 */
function startingPoint(
  { compacted, runs, configurations }: StoredLog,
  state: StoredState,
): AppliedPoint {
  const index = state.appliedIndex;
  if (index === 0 || index < compacted.index) return appliedPointOf(state);
  const run = runs.findLast(({ firstIndex }) => firstIndex <= index);
  const configuration = configurations.findLast((one) => one.index <= index);
  return {
    index,
    term: run?.term ?? compacted.term,
    configuration: configuration ?? compacted.configuration,
  };
}

async function* chunks(
  logStore: LogStore,
  after: LogIndex,
  to: LogIndex,
): AsyncGenerator<readonly LogEntry[]> {
  for (let done = after; done < to;) {
    const chunk = await logStore.read(logIndex(done + 1), to, CHUNK_BYTES);
    const last = chunk.at(-1);
    assert(last !== undefined && last.index > done, 'a log read returns at least one entry');
    done = last.index;
    yield chunk;
  }
}
