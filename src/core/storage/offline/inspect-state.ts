// Read-only inspection of a stopped node's data directory: the log, and the state that startup would
// use. It reaches the same decision as startup without acting on it.
import { type LogIndex, logIndex, type Revision } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { applyFailure, entryCommand, entryLevel } from '../../ports/entry-content.ts';
import type { StoredState } from '../../ports/ports.ts';
import type { Configuration, LogEntry } from '../../raft/index.ts';
import {
  createRegistry,
  createRegistryLoader,
  stateHasher,
  type Registry,
  registryDefaults,
} from '../../registry/index.ts';
import { withReadOnlyView } from '../state/read-only-view.ts';
import { markerMismatch, readMarker, type SealedMarker } from '../state/sealed-marker.ts';
import { listQuarantined } from '../state/quarantine.ts';
import { openVerified } from '../state/state-database.ts';
import { presentPaths, stateFiles, statePaths } from '../state/state-files.ts';
import { detectCrash } from '../state/state-probe.ts';
import type { InspectedLog } from '../wal/inspect.ts';

/** The result of verifying one state store directory. The loaded registry is in `atOpen.loaded`. */
export type InspectedState =
  | { readonly kind: 'absent' }
  | { readonly kind: 'unusable'; readonly path: string; readonly reason: string }
  | { readonly kind: 'verified'; readonly path: string; readonly atOpen: StoredState };

export interface StateInspection {
  /** The state that startup would open. */
  readonly state: InspectedState;
  /** The marker of a completely received snapshot at the log's compaction point, if any. */
  readonly sealed: SealedMarker | undefined;
  /** Crash leftovers that startup removes. */
  readonly leftovers: readonly string[];
  /** Quarantined states, with the reason each is still unusable. Empty if a usable state exists. */
  readonly quarantined: readonly { readonly path: string; readonly reason: string }[];
}

/**
 * `compactedIndex` is the log's compaction point.
 * @throws UnknownFormatError
 */
export async function inspectState(
  directory: string,
  owner: string,
  compactedIndex: LogIndex,
): Promise<StateInspection> {
  const paths = statePaths(directory);
  const found = await presentPaths(stateFiles, paths);
  const marker = await readMarker(paths);
  const markerMatches = marker?.owner === owner && marker.index === compactedIndex;
  const sealed = markerMatches && found.has(paths.incoming) ? marker : undefined;
  const leftovers = ['incoming', 'sealed', 'old', 'sealed.tmp']
    .map((suffix) => `${directory}.${suffix}`)
    .filter((path) => found.has(path));
  // After a crash between the two renames of a swap, startup first restores the old state.
  const path = found.has(paths.current) ? paths.current : paths.old;
  const state = found.has(path) ? await verify(path, owner) : ABSENT;
  const useSnapshot = sealed !== undefined && appliedIndexOf(state) < sealed.index;
  const chosen = useSnapshot ? await verifySealed(paths.incoming, owner, sealed) : state;
  const quarantined: { path: string; reason: string }[] = [];
  const rest = { sealed, leftovers, quarantined };
  if (chosen.kind === 'verified' && appliedIndexOf(chosen) >= compactedIndex)
    return { state: chosen, ...rest };
  for (const candidate of await listQuarantined(stateFiles, paths, 'doubted')) {
    const reverified = await verify(candidate, owner);
    if (reverified.kind === 'verified' && appliedIndexOf(reverified) >= compactedIndex) {
      return { state: reverified, ...rest, quarantined: [] };
    }
    const reason =
      reverified.kind === 'unusable' ? reverified.reason : 'it ends before the log begins';
    quarantined.push({ path: candidate, reason });
  }
  return { state: chosen, ...rest };
}

async function verifySealed(
  path: string,
  owner: string,
  sealed: SealedMarker,
): Promise<InspectedState> {
  const received = await verify(path, owner);
  const reason = received.kind === 'verified' ? markerMismatch(sealed, received.atOpen) : undefined;
  return reason === undefined ? received : { kind: 'unusable', path, reason };
}

const ABSENT = { kind: 'absent' } as const;

const appliedIndexOf = (state: InspectedState): number =>
  state.kind === 'verified' ? state.atOpen.appliedIndex : 0;

/**
 * Reads, decodes, counts and hashes every record. A child process reads first, because corrupt
 * files can crash the reader.
 */
function verify(path: string, owner: string): Promise<InspectedState> {
  return withReadOnlyView(path, async (view) => {
    const attempt = await openVerified(view, {
      owner,
      stateHasher,
      createLoader: createRegistryLoader,
      files: stateFiles,
      detectCrash,
    }).catch((error: unknown) => {
      throw error instanceof UnknownFormatError ? error.in(`the state store in ${path}`) : error;
    });
    if (attempt.kind === 'unusable') return { kind: 'unusable', path, reason: attempt.reason };
    await attempt.database.close();
    // An empty store counts as absent.
    if (attempt.atOpen.appliedIndex === 0) return ABSENT;
    return { kind: 'verified', path, atOpen: attempt.atOpen };
  });
}

/** The state machine and membership after replaying the log. */
export interface RebuiltState {
  readonly registry: Registry;
  /** The revision after the last entry that the log or state shows as committed. */
  readonly committedRevision: Revision;
  readonly configuration: Configuration;
  /** Number of entries replayed. */
  readonly applied: number;
}

const CHUNK_BYTES = 4 << 20;

/** Yields the entries after the index `after`, up to and including `upTo`. */
export async function* entriesBetween(
  log: InspectedLog,
  after: number,
  upTo: LogIndex,
): AsyncGenerator<LogEntry> {
  for (let done = after; done < upTo;) {
    for (const entry of await log.read(logIndex(done + 1), upTo, CHUNK_BYTES)) {
      done = entry.index;
      yield entry;
    }
  }
}

/**
 * Applies the entries after the state, up to `upTo`, including those not known to be committed.
 * `atOpen` is undefined if there is no state and the log is uncompacted. Throws ApplyError,
 * UnknownFormatError and errors from reading the log.
 */
export async function rebuildState(
  log: InspectedLog,
  atOpen: StoredState | undefined,
  upTo: LogIndex,
): Promise<RebuiltState> {
  const registry = createRegistry(registryDefaults, atOpen);
  // Clear the dirty set, so that the next `takeDirty` returns only the log's changes.
  registry.takeDirty();
  const from = atOpen?.appliedIndex ?? logIndex(0);
  const { compacted, configurations, hardState } = log.atOpen;
  let committedRevision = registry.revision;
  for await (const entry of entriesBetween(log, from, upTo)) {
    try {
      registry.raiseLevel(entryLevel(entry));
      const command = entryCommand(entry);
      if (command !== undefined) registry.apply(command);
    } catch (error) {
      throw applyFailure(entry, error);
    }
    if (entry.index <= hardState.commitIndex) committedRevision = registry.revision;
  }
  const newest = configurations.findLast(({ index }) => index <= upTo);
  return {
    registry,
    committedRevision,
    configuration: newest ?? compacted.configuration,
    applied: Math.max(0, upTo - from),
  };
}
