// Reads the journal. Its index is in memory, and all but the newest entries are on disk. An entry
// stores the instance as it was before the change. The state after the change comes from the
// instance's next entry, or from the registry if there is none.
import { ThresholdLimit } from '../../../shared/scheduling/dynamic-threshold.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { mapInSteps, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import {
  hashRecord,
  instanceBefore,
  type InstanceRecord,
  isInScope,
  type JournalEntry,
  type JournalQuery,
  loadBlockEntries,
  UndoOverlay,
  type PastChange,
  type PinnedRevision,
  type PinScope,
  type Registry,
  canSee,
  canSeeAnyIn,
  type View,
} from '../../registry/index.ts';
import type { HistoryPage, PastMaintenance } from '../../ports/registry-node.ts';
import { JournalMaintenance } from './journal-maintenance.ts';
import { JournalServices } from './journal-services.ts';
import type { Environment } from '../runtime/environment.ts';
import type { StateFlusher } from '../state/state-flusher.ts';
import { UNREADABLE } from '../state/state-scrub.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'registry' | 'stateStore' | 'slicer' | 'fatal'> {
  readonly flusher: StateFlusher;
  readonly hub: NodeWatchHub;
}

/** The number of changes looked up together, each possibly in a different block. */
const BATCH_SIZE = 64;
/** The maximum size of the past instance versions held for one read. */
const MAX_OVERLAY_BYTES = 64 << 20;
/** The limit on concurrent reads. Each holds at most a few megabytes. */
const MAX_CONCURRENT = 16;
const RETRY_MS = 100;

type JournalBlock = NonNullable<ReturnType<Registry['journal']['block']>>;

interface FoundEntry {
  readonly position: number;
  readonly entry: JournalEntry;
}

export class History {
  readonly #node: Context;
  readonly #services: JournalServices;
  readonly #maintenance: JournalMaintenance;
  readonly #reads = new ThresholdLimit(MAX_CONCURRENT);

  constructor(node: Context) {
    this.#node = node;
    this.#services = new JournalServices(node.registry, (positions) => this.#load(positions));
    this.#maintenance = new JournalMaintenance(node.registry, (positions) => this.#load(positions));
  }

  /** See RegistryNode.pastMaintenance. */
  pastMaintenance(team = ''): Promise<readonly (readonly PastMaintenance[])[]> {
    return this.#withReadLimit(team, () => this.#maintenance.blocks());
  }

  /**
   * Returns up to `max` changes before `beforePosition`, newest first. Throws `resourceExhausted`,
   * or `behind` if a journal block was evicted from memory but is not on disk yet.
   */
  read(query: JournalQuery, beforePosition: number, max: number, team = ''): Promise<HistoryPage> {
    return this.#withReadLimit(team, () =>
      this.#read({ ...query, skipsReweights: true }, beforePosition, max),
    );
  }

  /**
   * See RegistryNode.pinFromJournal. Later pages of a listing reuse the undo overlay built for the
   * first page.
   */
  async pin(at: Revision, scope: PinScope, team = ''): Promise<PinnedRevision> {
    return (
      this.#node.hub.pins.cached(at, scope) ?? this.#withReadLimit(team, () => this.#pin(at, scope))
    );
  }

  async #withReadLimit<T>(team: string, read: () => Promise<T>): Promise<T> {
    if (!this.#reads.fits(team)) {
      const problem = `too many concurrent journal reads on this node, limit ${MAX_CONCURRENT}`;
      throw new RegistryError('resourceExhausted', problem, { retryAfterMs: RETRY_MS });
    }
    this.#reads.adjust(team, 1);
    try {
      return await read();
    } finally {
      this.#reads.adjust(team, -1);
    }
  }

  async #read(query: JournalQuery, beforePosition: number, max: number): Promise<HistoryPage> {
    if (!isAnyVisible(query)) return { changes: [], more: false };
    const isVisible = await this.#services.visibleTo(query.view);
    const found: FoundEntry[] = [];
    // Find one more than requested: `more` must not depend on changes that the client may not see.
    for (let from = beforePosition; found.length <= max;) {
      const positions = await this.#find(query, from, isVisible);
      const entries = await this.#load(positions);
      for (const position of positions) {
        const entry = entries.get(position);
        if (entry !== undefined && matchesQuery(entry, query)) found.push({ position, entry });
      }
      if (positions.length < BATCH_SIZE) break;
      from = positions.at(-1) ?? 0;
    }
    const changes: PastChange[] = [];
    for (let from = 0; from < Math.min(max, found.length); from += BATCH_SIZE) {
      const batch = found.slice(from, Math.min(max, from + BATCH_SIZE));
      changes.push(...(await this.#addAfterState(batch, query.view)));
    }
    return { changes, more: found.length > max };
  }

  async #pin(at: Revision, scope: PinScope): Promise<PinnedRevision> {
    const { registry, hub, slicer } = this.#node;
    const { revision } = registry;
    const { namespace, services, instanceId = '', view } = scope;
    const [serviceName = ''] = services.length === 1 ? services : [];
    const query = { namespace, serviceName, instanceId, sinceMs: 0, view };
    const isVisible = await this.#services.visibleTo(query.view);
    /**
     * Each instance's first change after the revision. Its `before` is the state at that revision.
     */
    const firstChanges = new Map<string, JournalEntry>();
    const overlay = new UndoOverlay();
    let bytes = 0;
    const addEntry = (entry: JournalEntry): void => {
      if (entry.serviceName !== '') overlay.addChangedService(entry);
      const key = keyOf(entry);
      bytes += (entry.before?.length ?? 0) - (firstChanges.get(key)?.before?.length ?? 0);
      firstChanges.set(key, entry);
    };
    for (let from = Infinity; isAnyVisible(query);) {
      const positions = await this.#find(query, from, isVisible);
      const entries = await this.#load(positions);
      const newer = positions.flatMap((position) => {
        const entry = entries.get(position);
        return entry !== undefined && entry.revision > at ? [entry] : [];
      });
      for (const entry of newer) if (touchesScope(scope, entry)) addEntry(entry);
      if (bytes > MAX_OVERLAY_BYTES) {
        const problem = `at_revision: bytes of instances that have changed since, limit ${MAX_OVERLAY_BYTES}: query a single service`;
        throw new RegistryError('resourceExhausted', problem, { field: 'at_revision' });
      }
      if (positions.length < BATCH_SIZE || newer.length < positions.length) break;
      from = positions.at(-1) ?? 0;
    }
    if ((registry.journal.oldestRevision ?? 0) > at) {
      throw new RegistryError('behind', 'too much changed while the journal was read: retry');
    }
    await slicer.run(fillOverlay(overlay, registry, firstChanges));
    // Changes made since the journal read began are added from the ring buffer.
    return hub.pins.adopt(at, scope, overlay, revision);
  }

  /** Runs in a time slice, because it may scan the index of the whole journal. */
  #find(
    query: JournalQuery,
    beforePosition: number,
    isVisible: ((position: number) => boolean) | undefined,
  ): Promise<readonly number[]> {
    const { registry, slicer } = this.#node;
    return slicer.call(() => registry.journal.find(query, beforePosition, BATCH_SIZE, isVisible));
  }

  /** Adds the instance's state after each change. */
  async #addAfterState(
    found: readonly FoundEntry[],
    view: View | undefined,
  ): Promise<readonly PastChange[]> {
    const { registry, slicer } = this.#node;
    const after = new Map<number, InstanceRecord | undefined>();
    let unresolved = found.filter(({ entry }) => entry.serviceName !== '');
    /** The position at which the search continues, for each unresolved change. */
    let cursors = new Map(unresolved.map(({ position }) => [position, position]));
    // Runs synchronously, so if the journal has no later change of the instance, the registry's
    // current record is the state after this change.
    const advance = (): readonly FoundEntry[] => {
      const next = registry.journal.next([...cursors.values()]);
      const superseded = unresolved.filter(({ position, entry }) => {
        if (next.has(cursors.get(position) ?? position)) return true;
        after.set(position, registry.get(entry.namespace, entry.instanceId));
        return false;
      });
      cursors = new Map(
        superseded.map(({ position }) => [
          position,
          next.get(cursors.get(position) ?? position) ?? 0,
        ]),
      );
      return superseded;
    };
    while (unresolved.length > 0) {
      const superseded = await slicer.call(advance);
      const entries = await this.#load([...cursors.values()]);
      unresolved = superseded.filter(({ position, entry }) => {
        const successor = entries.get(cursors.get(position) ?? 0);
        // A rare hash collision with another instance: keep searching.
        if (successor === undefined || !isSameInstance(successor, entry)) return true;
        after.set(position, instanceBefore(successor));
        return false;
      });
    }
    return found.map(({ position, entry }) =>
      asVisible(view, {
        ...entry,
        position,
        before: instanceBefore(entry),
        after: after.get(position),
      }),
    );
  }

  /** Loads the entries at the given positions, omitting any that the journal no longer retains. */
  async #load(positions: readonly number[]): Promise<ReadonlyMap<number, JournalEntry>> {
    const { registry, flusher, slicer } = this.#node;
    const blocks = new Map(
      positions.flatMap((position) => {
        const block = registry.journal.block(position);
        return block === undefined ? [] : [[block.first, block] as const];
      }),
    );
    const evicted = [...blocks.values()].filter(({ cached }) => cached === undefined);
    const unwritten = flusher.unwritten(new Set(evicted.map(({ key }) => key)));
    const stored = evicted.filter(({ key }) => !unwritten.has(key));
    const values = await this.#readStored(stored.map(({ key }) => key));
    const read = new Map(stored.map(({ key }, at) => [key, values[at]]));
    const entries = new Map<number, JournalEntry>();
    const decode = ({ key, cached, hash, first }: JournalBlock): void => {
      const value = cached ?? unwritten.get(key) ?? read.get(key);
      const actual = value && hashRecord(key, value);
      if (value === undefined || actual?.a !== hash.a || actual.b !== hash.b) {
        // A missing or different block means that a snapshot is about to replace the state. If the
        // cause is corruption instead, the scrub detects it.
        if (registry.journal.block(first) === undefined) return;
        throw new RegistryError('behind', 'the journal on disk is lagging: retry');
      }
      for (const [at, entry] of loadBlockEntries(value).entries()) entries.set(first + at, entry);
    };
    await slicer.run(mapInSteps([...blocks.values()], decode));
    return entries;
  }

  async #readStored(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    try {
      return await this.#node.stateStore.read(keys);
    } catch (error) {
      this.#node.fatal(EXIT.diskError, UNREADABLE, error);
      throw new RegistryError('shuttingDown', UNREADABLE);
    }
  }
}

const keyOf = ({ namespace, instanceId }: Pick<InstanceRecord, 'namespace' | 'instanceId'>) =>
  `${namespace}/${instanceId}`;

/**
 * Makes the overlay undo all changes after a revision. `firstChanges` has each instance's first
 * change after the revision.
 */
function* fillOverlay(
  overlay: UndoOverlay,
  registry: Pick<Registry, 'get'>,
  firstChanges: ReadonlyMap<string, JournalEntry>,
): Steps<void> {
  let added = 0;
  for (const entry of firstChanges.values()) {
    const after = registry.get(entry.namespace, entry.instanceId);
    const before = instanceBefore(entry);
    if (before === undefined && after === undefined) overlay.addAbsent(entry);
    else overlay.add({ before, after });
    if (++added % BATCH_SIZE === 0) yield BATCH_SIZE;
  }
}

/** Whether the instance was in the scope before the change or after it. */
function touchesScope(scope: PinScope, entry: JournalEntry): boolean {
  if (isInScope(scope, entry)) return true;
  const before = instanceBefore(entry);
  return before !== undefined && isInScope(scope, before);
}

/** A name that the client may not see is never searched for, to avoid a timing side channel. */
function isAnyVisible({ namespace, serviceName, view }: JournalQuery): boolean {
  if (namespace === '*') return true;
  return serviceName === '' ? canSeeAnyIn(view, namespace) : canSee(view, namespace, serviceName);
}

const isSameInstance = (one: JournalEntry, other: JournalEntry): boolean =>
  one.namespace === other.namespace && one.instanceId === other.instanceId;

/** Matches by the actual names, because the hashes in the index can give false positives. */
function matchesQuery(entry: JournalEntry, query: JournalQuery): boolean {
  const { namespace, instanceId, serviceName, sinceMs, view } = query;
  if (namespace !== '*' && entry.namespace !== namespace) return false;
  if (instanceId !== '' && entry.instanceId !== instanceId) return false;
  if (entry.atMs < sinceMs) return false;
  const isService = (service: string | undefined): boolean =>
    service !== undefined &&
    service !== '' &&
    (serviceName === '' || service === serviceName) &&
    canSee(view, entry.namespace, service);
  return isService(entry.serviceName) || isService(instanceBefore(entry)?.serviceName);
}

/**
 * If an instance moves between two services and the client sees only one, the move appears as an
 * addition or a removal, as in a watch.
 */
function asVisible(view: View | undefined, change: PastChange): PastChange {
  const { before, after } = change;
  const isVisible = (record: InstanceRecord | undefined): boolean =>
    record === undefined || canSee(view, record.namespace, record.serviceName);
  if (isVisible(before) && isVisible(after)) return change;
  return isVisible(after)
    ? { ...change, before: undefined }
    : { ...change, after: undefined, serviceName: '', reason: 'moved' };
}
