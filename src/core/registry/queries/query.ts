// Queries of the catalogue at a pinned revision: pages of instances, summaries of services, and
// whether a selector matches only unhealthy instances. Each step visits a bounded number of records
// and remembers a key, never a cursor, because the catalogue may change between steps.
import { addTags } from '../instance/tag-counts.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { UndoOverlay, PinnedRevision } from '../catalog/pinned-revision.ts';
import { sortBytewise } from '../instance/byte-order.ts';
import { countByStatus } from '../catalog/catalog.ts';
import type {
  ListPosition,
  Page,
  PageLimit,
  ServicePosition,
  ServiceSummary,
} from '../catalog/contract.ts';
import type { RegistryState } from '../state/registry-state.ts';
import {
  matchesAttributes,
  selectAll,
  type Selector,
  STATUSES,
  statusesOf,
} from '../model/selector.ts';
import type { InstanceRecord, Status } from '../instance/types.ts';
import { findVirtualAddress } from './virtual-address-table.ts';
import { machineNamesOf } from '../instance/machine-names.ts';
import { indexedCandidates } from './indexed-search.ts';
import {
  AFTER_ALL_IDS,
  compareListed,
  recordCursor,
  type Scope,
  type ServiceAtRevision,
  serviceViews,
} from '../catalog/traversal.ts';

type State = Pick<RegistryState, 'catalog' | 'addresses' | 'definitions'>;

export interface ServicePage {
  readonly services: readonly ServiceSummary[];
  readonly more: boolean;
}

/** Number of records and services that one step visits. */
const STEP = 256;
const NOT_HEALTHY: readonly Status[] = STATUSES.filter((status) => status !== 'healthy');
const NO_REVISION = revision(0);

interface Search {
  readonly selector: Selector;
  readonly statuses: readonly Status[];
  /** Called for each matching record, in order. True ends the search. */
  readonly isLast: (record: InstanceRecord) => boolean;
}

const isMatch = (selector: Selector, record: InstanceRecord): boolean =>
  matchesAttributes(selector, record) &&
  (selector.hosts === undefined ||
    machineNamesOf(record).some((name) => selector.hosts?.includes(name)));

/** Returns whether `isLast` ended the search. */
export function* search(
  state: State,
  pinned: PinnedRevision,
  query: Search,
  after?: ListPosition,
): Steps<boolean> {
  const candidates = yield* indexedCandidates(state, pinned, query.selector);
  if (candidates !== undefined) {
    return candidates.some(
      (record) =>
        (after === undefined || compareListed(after, record) < 0) &&
        query.statuses.includes(record.status) &&
        isMatch(query.selector, record) &&
        query.isLast(record),
    );
  }
  for (let position = after; ;) {
    const result = searchStep(state, yield* pinned.undoOverlay(), query, position);
    if (typeof result === 'boolean') return result;
    position = result;
    yield STEP;
  }
}

/** Returns the result of the search, or the position after which it continues. */
function searchStep(
  { catalog }: State,
  overlay: UndoOverlay | undefined,
  { selector, statuses, isLast }: Search,
  after: ListPosition | undefined,
): ListPosition | boolean {
  let visited = 0;
  for (const view of serviceViews(catalog, selector, after, overlay)) {
    const { namespace, name: serviceName } = view;
    const isFirst = namespace === after?.namespace && serviceName === after.serviceName;
    const next = recordCursor(view, statuses, isFirst ? after.instanceId : undefined, overlay);
    for (let record = next(); record !== undefined; record = next()) {
      if (isMatch(selector, record) && isLast(record)) return true;
      if (++visited >= STEP) return record;
    }
    if (++visited >= STEP) return { namespace, serviceName, instanceId: AFTER_ALL_IDS };
  }
  return false;
}

export function* listInstances(
  state: State,
  pinned: PinnedRevision,
  selector: Selector,
  after: ListPosition | undefined,
  limit: PageLimit,
): Steps<Page> {
  const records: InstanceRecord[] = [];
  let bytes = 0;
  const isLast = (record: InstanceRecord): boolean => {
    bytes += record.encoded.length;
    const isFull = records.length > 0 && (records.length >= limit.count || bytes > limit.bytes);
    if (!isFull) records.push(record);
    return isFull;
  };
  const query = { selector, statuses: statusesOf(selector), isLast };
  return { records, more: yield* search(state, pinned, query, after) };
}

export function* onlyUnhealthy(
  state: State,
  pinned: PinnedRevision,
  selector: Selector,
): Steps<boolean> {
  const exists = (statuses: readonly Status[]): Steps<boolean> =>
    search(state, pinned, { selector, statuses, isLast: () => true });
  return !(yield* exists(['healthy'])) && (yield* exists(NOT_HEALTHY));
}

export function* listServices(
  state: State,
  pinned: PinnedRevision,
  scope: Scope,
  after: ServicePosition | undefined,
  limit: number,
): Steps<ServicePage> {
  const { drafts, more } = yield* collectServices(state, pinned, scope, after, limit);
  const services: ServiceSummary[] = [];
  for (const draft of drafts) {
    // Yield before sorting many tags, and after every STEP services.
    if (draft.tags.length >= STEP || services.length % STEP === STEP - 1) yield STEP;
    sortBytewise(draft.tags);
    if (draft.tags.length >= STEP) yield STEP;
    const serviceRevision = draft.revision ?? (yield* latestRevision(state, pinned, draft));
    services.push({ ...draft, revision: serviceRevision });
  }
  return { services, more };
}

/**
 * An unfinished summary: tags are unsorted, and `revision` is undefined if the overlay lacks it.
 */
interface SummaryDraft extends Omit<ServiceSummary, 'tags' | 'revision'> {
  readonly tags: string[];
  readonly revision: Revision | undefined;
}

function* collectServices(
  state: State,
  pinned: PinnedRevision,
  scope: Scope,
  after: ServicePosition | undefined,
  limit: number,
): Steps<{ readonly drafts: readonly SummaryDraft[]; readonly more: boolean }> {
  const drafts: SummaryDraft[] = [];
  for (let last = after; ;) {
    const overlay = yield* pinned.undoOverlay();
    let cost = 0;
    for (const view of serviceViews(state.catalog, scope, last, overlay)) {
      const { namespace, name: serviceName } = view;
      if (namespace === last?.namespace && serviceName === last.serviceName) continue;
      if (instanceCount(view) > 0) {
        if (drafts.length >= limit) return { drafts, more: true };
        cost += countTags(view);
        if (cost >= STEP) break;
        const draft = draftOf(state, view);
        drafts.push(draft);
        cost += draft.tags.length;
      }
      last = { namespace, serviceName };
      if (++cost >= STEP) break;
    }
    if (cost < STEP) return { drafts, more: false };
    yield cost;
  }
}

/**
 * Counts the tags of up to STEP more instances. Returns the number of instances counted; less than
 * STEP means done.
 */
function countTags(view: ServiceAtRevision): number {
  const { entry } = view;
  if (entry === undefined || entry.tags?.lastId === AFTER_ALL_IDS) return 0;
  entry.tags ??= { counts: new Map(), lastId: '' };
  const { tags } = entry;
  const next = recordCursor({ ...view, past: undefined }, STATUSES, tags.lastId, undefined);
  for (let counted = 0; counted < STEP; counted++) {
    const record = next();
    tags.lastId = record?.instanceId ?? AFTER_ALL_IDS;
    if (record === undefined) return counted;
    addTags(tags.counts, record, 1);
  }
  return STEP;
}

const instanceCount = ({ entry, past }: ServiceAtRevision): number =>
  (entry?.total ?? 0) + (past?.delta.total ?? 0);

function draftOf(state: State, view: ServiceAtRevision): SummaryDraft {
  const { namespace, name: serviceName, entry, past } = view;
  const healthy = entry === undefined ? 0 : countByStatus(entry, 'healthy');
  return {
    namespace,
    serviceName,
    healthy: healthy + (past?.delta.healthy ?? 0),
    total: instanceCount(view),
    tags: tagsOf(view),
    revision: past === undefined ? (entry?.revision ?? NO_REVISION) : past.revision,
    virtualAddress: findVirtualAddress(state, namespace, serviceName),
  };
}

function tagsOf({ entry, past }: ServiceAtRevision): string[] {
  const now = entry?.tags?.counts ?? new Map<string, number>();
  const delta = past?.delta.tags;
  if (delta === undefined) return [...now.keys()];
  const tags: string[] = [];
  for (const [tag, count] of now) if (count + (delta.get(tag) ?? 0) > 0) tags.push(tag);
  for (const [tag, count] of delta) if (count > 0 && !now.has(tag)) tags.push(tag);
  return tags;
}

/**
 * The fallback if the overlay lacks the service's revision: the highest revision among the
 * instances at the pinned revision. Earlier removals are not reflected.
 */
function* latestRevision(
  state: State,
  pinned: PinnedRevision,
  { namespace, serviceName }: ServicePosition,
): Steps<Revision> {
  let latest = NO_REVISION;
  const isLast = (record: InstanceRecord): boolean => {
    if (record.revision > latest) latest = record.revision;
    return false;
  };
  const selector = { ...selectAll(namespace), services: [serviceName] };
  yield* search(state, pinned, { selector, statuses: STATUSES, isLast });
  // Yield once per service, because the cost of many small services adds up.
  yield 1;
  return latest;
}
