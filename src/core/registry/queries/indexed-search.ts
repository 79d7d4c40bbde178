// Answers queries across services from the secondary indexes. They are used only for namespaces that
// the client may read completely, so hidden instances cannot leak through timing.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { Catalog, NamespaceEntry } from '../catalog/catalog.ts';
import {
  BY_MACHINE,
  buildIndex,
  candidatesOf,
  lookupsOf,
  MAX_CANDIDATES,
} from '../catalog/field-index.ts';
import type { PinnedRevision, UndoOverlay } from '../catalog/pinned-revision.ts';
import { compareListed, namespacesInScope, type Scope } from '../catalog/traversal.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { Selector } from '../model/selector.ts';
import { canSee, canSeeAllIn, type View } from '../model/view.ts';
import type { RegistryState } from '../state/registry-state.ts';

type State = Pick<RegistryState, 'catalog'>;

const NAMES_PER_STEP = 256;

export const namespacesOf = (catalog: Catalog, scope: Scope): readonly NamespaceEntry[] =>
  [...namespacesInScope(catalog, scope, undefined, undefined)].flatMap(
    (name) => catalog.namespaces.get(name) ?? [],
  );

/**
 * A superset of the selector's matches at the pinned revision, within its scope and in the order of
 * lists. Undefined if no index narrows the search. It builds the indexes that it needs, except
 * that of tags, which only a definition does.
 */
export function* indexedCandidates(
  state: State,
  pinned: PinnedRevision,
  selector: Selector,
): Steps<readonly InstanceRecord[] | undefined> {
  const lookups = selector.services.length === 0 ? lookupsOf(selector) : [];
  if (lookups.length === 0) return undefined;
  const compact = lookups.filter(({ dimension }) => dimension.isCompact);
  for (const namespace of compact.length > 0 ? namespacesOf(state.catalog, selector) : []) {
    if (!canSeeAllIn(selector.view, namespace.name)) return undefined;
    for (const { dimension } of compact) yield* buildIndex(namespace, dimension);
  }
  const overlay = yield* pinned.undoOverlay();
  if ((overlay?.size ?? 0) > MAX_CANDIDATES) return undefined;
  const records = overlay === undefined ? [] : formerRecords(overlay, selector);
  for (const namespace of namespacesOf(state.catalog, selector)) {
    if (!canSeeAllIn(selector.view, namespace.name)) return undefined;
    const entries = lookups
      .values()
      .map((lookup) => candidatesOf(namespace, lookup))
      .find((found) => found !== undefined);
    if (entries === undefined || records.length + entries.length > MAX_CANDIDATES) return undefined;
    for (const { record } of entries) if (!overlay?.changeOf(record)) records.push(record);
  }
  return records.toSorted(compareListed);
}

/** The records that the changed instances in the scope had at the pinned revision. */
const formerRecords = (overlay: UndoOverlay, { namespace, view }: Scope): InstanceRecord[] =>
  [...overlay.namespaces.values()]
    .filter(({ name }) => namespace === '*' || namespace === name)
    .flatMap(({ instances }) => [...instances.values()].flatMap(({ before }) => before ?? []))
    .filter((record) => canSee(view, record.namespace, record.serviceName));

/** Visits the `machineNamesOf` of the instances, once for each namespace that has the name. */
export function* visitMachineNames(
  { catalog }: State,
  view: View | undefined,
  visit: (name: string) => void,
): Steps<void> {
  let visited = 0;
  for (const namespace of namespacesOf(catalog, { namespace: '*', services: [], view })) {
    if (!canSeeAllIn(view, namespace.name)) continue;
    for (const name of (yield* buildIndex(namespace, BY_MACHINE)).table.keys()) {
      visit(String(name));
      if (++visited % NAMES_PER_STEP === 0) yield NAMES_PER_STEP;
    }
  }
}
