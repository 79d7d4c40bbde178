// Builds a node's data directory with the real stores but without a node: a log of registrations
// and a state store that lags behind it.
import { cpSync, mkdtempSync } from 'node:fs';
import { basename, join } from 'node:path';
import { logIndex, nodeId, term, type LogIndex } from '../../src/shared/lib/ids.ts';
import { bootstrapRecord, encodeClusterRecord } from '../../src/core/ports/cluster-record.ts';
import type { LogEntry, CompactionPoint } from '../../src/core/raft/index.ts';
import {
  type Command,
  type CommandBody,
  createRegistry,
  decodeCommand,
  encodeCommand,
  stateHasher,
  registryDefaults,
} from '../../src/core/registry/index.ts';
import { type DataDir, openDataDir } from '../../src/core/storage/data-dir/data-dir.ts';
import { openStateStore } from '../../src/core/storage/state/state-store.ts';
import { openWal } from '../../src/core/storage/wal/open-wal.ts';
import { commandOf, deregister, register } from '../unit/core/registry/fixtures.ts';

export const options = { nodeId: 'n1', clusterId: 'rollcall' } as const;
const segmentBytes = 1 << 17;

export interface DataPlan {
  /** The number of registrations. Each is one entry with its number as the request_id. */
  readonly instances: number;
  /**
   * Further entries, which alternately replace and remove one of the first instances. Default 0.
   */
  readonly changes?: number;
  /** The number of entries after which the state was last flushed; 0 for never. */
  readonly flushedAt: number;
  /** The number of final entries that the log does not record as committed. Default 0. */
  readonly uncommitted?: number;
  /** Whether the log is compacted up to the flushed state. */
  readonly trimmed?: boolean;
}

function bodyOf(number: number): CommandBody {
  return register({ instanceId: `i${number}`, metadata: new Map([['number', `${number}`]]) });
}

function changeOf(number: number): CommandBody {
  if (number % 2 === 0) return deregister(`i${number}`);
  return register({ instanceId: `i${number}`, metadata: new Map([['changed', `${number}`]]) });
}

function numbered(number: number, body: CommandBody): Command {
  const times = { registryTimeMs: number * 10, unixTimeMs: 1_800_000_000_000 + number };
  return commandOf(body, { ...times, requestId: `r${number}` });
}

const entryOf = (number: number, body = bodyOf(number)): LogEntry => ({
  index: logIndex(number + 1),
  term: term(2),
  kind: 'command',
  payload: encodeCommand(numbered(number, body)),
});

/** The commands of a plan, in order, from entry 2 on. */
export function entriesOf({ instances, changes = 0 }: Pick<DataPlan, 'instances' | 'changes'>) {
  const registrations = Array.from({ length: instances }, (_, at) => entryOf(at + 1));
  const later = Array.from({ length: changes }, (_, at) =>
    entryOf(instances + at + 1, changeOf(at + 1)),
  );
  return [...registrations, ...later];
}

/** A cluster of three members, in which this node is n1. */
function recordFor({ identity }: DataDir) {
  return bootstrapRecord(identity.clusterId, [
    memberOf('n1', identity.incarnation),
    memberOf('n2', 'b'.repeat(32)),
    memberOf('n3', 'c'.repeat(32)),
  ]);
}

function memberOf(id: string, incarnation: string) {
  const host = `10.0.0.${id.slice(1)}`;
  return {
    nodeId: nodeId(id),
    incarnation,
    peerAddress: `${host}:7401`,
    clientAddress: `${host}:7400`,
  };
}

export async function makeDataDir(directory: string, plan: DataPlan): Promise<void> {
  const { flushedAt, uncommitted = 0, trimmed = false } = plan;
  const dataDir = await openDataDir(directory, options);
  const record = recordFor(dataDir);
  const configuration = { index: logIndex(1), payload: encodeClusterRecord(record) };
  const first: LogEntry = {
    index: logIndex(1),
    term: term(1),
    kind: 'bootstrap',
    payload: configuration.payload,
  };
  const entries = [first, ...entriesOf(plan)];
  const committed = logIndex(entries.length - uncommitted);
  const owner = dataDir.identity.incarnation;
  const wal = await openWal(dataDir.walPath, { owner, segmentBytes });
  await append(wal, entries, committed);
  await dataDir.markFormed(record.clusterUuid);
  if (flushedAt > 0) {
    await flush(dataDir, entries, logIndex(flushedAt + 1));
    const compacted: CompactionPoint = {
      index: logIndex(flushedAt + 1),
      term: term(2),
      configuration,
    };
    if (trimmed) await append(wal, [], committed, compacted);
  }
  await wal.close();
  await dataDir.release();
}

function append(
  wal: Awaited<ReturnType<typeof openWal>>,
  entries: readonly LogEntry[],
  commitIndex: LogIndex,
  compacted?: CompactionPoint,
): Promise<void> {
  const hardState = { term: term(2), votedFor: nodeId('n1'), commitIndex };
  return wal.append({
    sequence: 0,
    term: term(2),
    hardState,
    truncateAfter: undefined,
    compacted,
    entries,
  });
}

/** Applies the entries up to `index` and writes the result to the state store. */
async function flush(
  dataDir: DataDir,
  entries: readonly LogEntry[],
  index: LogIndex,
): Promise<void> {
  const registry = createRegistry(registryDefaults);
  for (const entry of entries) {
    if (entry.kind === 'command' && entry.index <= index)
      registry.apply(decodeCommand(entry.payload));
  }
  const owner = dataDir.identity.incarnation;
  const store = await openStateStore(dataDir.statePath, { stateHasher, owner });
  const payload = encodeClusterRecord(recordFor(dataDir));
  await store.write({
    records: registry.takeDirty(),
    appliedIndex: index,
    appliedTerm: 2,
    configuration: { index: logIndex(1), payload },
    meta: registry.meta(),
  });
  await store.close();
}

/** Adds `count` registrations to the log and the state. */
export async function writeMore(directory: string, count: number): Promise<void> {
  const dataDir = await openDataDir(directory, options);
  const owner = dataDir.identity.incarnation;
  const wal = await openWal(dataDir.walPath, { owner, segmentBytes });
  const { lastIndex } = wal.atOpen;
  const added = Array.from({ length: count }, (_, at) => entryOf(lastIndex + at));
  await append(wal, added, logIndex(lastIndex + count));
  const all = await wal.read(logIndex(1), logIndex(lastIndex + count), Number.MAX_SAFE_INTEGER);
  await wal.close();
  // Rebuild the state from the whole log, so that no record is missing.
  await flush(dataDir, all, logIndex(lastIndex + count));
  await dataDir.release();
}

/** Copies a data directory into `into`, optionally under the given name. */
export function copyDataDir(from: string, into: string, name?: string): string {
  const to = name === undefined ? mkdtempSync(join(into, 'copy-')) : join(into, name);
  cpSync(from, to, {
    recursive: true,
    preserveTimestamps: true,
    filter: (path) => !basename(path).endsWith('.sock'),
  });
  return to;
}

export const sorted = (
  records: Iterable<{ readonly key: string; readonly value: Uint8Array | undefined }>,
) =>
  [...records]
    .map(({ key, value }) => `${key} ${Buffer.from(value ?? []).toString('hex')}`)
    .toSorted();
