// Derives from the history when failovers began and ended. The registry records no such event: a
// failover is active while the service has at least one copy that was added by failover.
import { fetchAllPages, type RegistryClient } from '../../../client/index.ts';
import type { HistoryEntry__Output as Entry } from '../../../shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import type { Instance__Output as Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from '../best-effort.ts';

export interface FailoverEvent {
  readonly kind: 'began' | 'ended';
  readonly revision: string;
  readonly at_ms: string;
  readonly namespace: string;
  readonly service_name: string;
  /** The services that the copies came from, as far as the history or the registry has them. */
  readonly failover_services: readonly string[];
  /** The number of entries that are newer than the event. */
  readonly newer_entries: number;
}

/** An entry that is a change to a copy. */
interface CopyChange {
  /** The entry's index in the history. */
  readonly index: number;
  readonly entry: Entry;
  readonly copy: Instance;
}

/** A copy's time in the service by failover, from its addition to its removal, in revisions. */
interface Period {
  readonly from: number;
  to: number;
}

interface Reader {
  readonly client: RegistryClient;
  readonly read: ReadOptions;
  /** How many more histories of single copies may be fetched. */
  lookups: number;
}

const MAX_LOOKUPS = 1000;
const LOOKUP_PAGE_SIZE = 1000;
/** The reason of the change that adds a failover copy. Its removal has no reason of its own. */
const FAILOVER_REASON = 'failover';

const isRemoval = ({ change }: Entry): boolean => change?.kind === 'REMOVE';

/**
 * `entries` are the newest changes of one or more whole services, newest first. Unless they are
 * `isComplete`, the older changes of their copies are fetched.
 */
export async function failoverEvents(
  client: RegistryClient,
  entries: readonly Entry[],
  { read, isComplete }: { readonly read: ReadOptions; readonly isComplete: boolean },
): Promise<readonly FailoverEvent[]> {
  const reader = { client, read, lookups: isComplete ? 0 : MAX_LOOKUPS };
  const changes = entries.flatMap((entry, index) => {
    const copy = entry.change?.instance;
    return copy?.copy_of ? [{ index, entry, copy }] : [];
  });
  const events: FailoverEvent[] = [];
  for (const group of groupsOf(changes, ({ copy }) => `${copy.namespace}/${copy.service_name}`)) {
    if (!group.some(mayChangeFailover)) continue;
    events.push(...((await bestEffort(() => eventsOfService(reader, group))) ?? []));
  }
  return events.toSorted((one, other) => one.newer_entries - other.newer_entries);
}

const mayChangeFailover = ({ entry }: CopyChange): boolean =>
  isRemoval(entry) || entry.reason === FAILOVER_REASON;

type Group = readonly [CopyChange, ...CopyChange[]];

/** No group is empty, which the type of `Map.groupBy` does not state. */
const groupsOf = (changes: readonly CopyChange[], keyOf: (change: CopyChange) => string) =>
  Map.groupBy(changes, keyOf).values() as Iterable<[CopyChange, ...CopyChange[]]>;

async function eventsOfService(reader: Reader, changes: Group): Promise<readonly FailoverEvent[]> {
  const { namespace, service_name } = changes[0].copy;
  const { serviceOf, activeOriginals } = await currentFailover(reader, changes[0].copy);
  const periodsOf = new Map<string, readonly Period[]>();
  for (const ofCopy of groupsOf(changes, ({ copy }) => copy.copy_of)) {
    if (!ofCopy.some(mayChangeFailover)) continue;
    periodsOf.set(ofCopy[0].copy.copy_of, failoverPeriods(await historyOfCopy(reader, ofCopy)));
  }
  // A current failover copy that none of the entries added is older than all of them.
  if (activeOriginals.some((id) => !periodsOf.has(id))) return [];
  const all = [...periodsOf.values()].flat();
  const isActive = (at: number): boolean => all.some(({ from, to }) => from <= at && at < to);
  const events: FailoverEvent[] = [];
  for (const group of groupsOf(changes, ({ entry }) => entry.revision)) {
    const { revision, at_ms } = group[0].entry;
    const at = Number(revision);
    if (isActive(at) === isActive(at - 1)) continue;
    const services = new Set<string>();
    for (const { copy } of group) {
      if (!periodsOf.get(copy.copy_of)?.some(({ from, to }) => from === at || to === at)) continue;
      services.add(serviceOf.get(copy.copy_of) ?? (await formerService(reader, copy, services)));
    }
    events.push({
      kind: isActive(at) ? 'began' : 'ended',
      revision,
      at_ms,
      namespace,
      service_name,
      failover_services: [...services].filter((name) => name !== '').toSorted(),
      newer_entries: group[0].index,
    });
  }
  return events;
}

/** The service of each instance that failover could copy now, and the ids of those it has copied. */
async function currentFailover(
  { client, read }: Reader,
  { namespace, service_name: name }: Instance,
) {
  const found = await bestEffort(() => client.definitions.get({ namespace, name, read }));
  const { failover = [], status } = found?.definition ?? {};
  const serviceOf = new Map<string, string>();
  if (failover.length === 0) return { serviceOf, activeOriginals: [] };
  // One by one, because the client may be unable to read a failover service.
  const lists = await Promise.all(
    [name, ...failover].map((service) =>
      bestEffort(() =>
        fetchAllPages((page_token) =>
          client.listInstances({ selector: { namespace, services: [service] }, read, page_token }),
        ),
      ),
    ),
  );
  const instances = lists.flatMap((list) => list?.pages ?? []).flatMap((page) => page.instances);
  for (const one of instances) serviceOf.set(one.instance_id, one.service_name);
  const activeOriginals = instances
    .filter(({ service_name }) => service_name === name)
    .map(({ copy_of }) => copy_of)
    .filter((id) => status?.active_failover.includes(serviceOf.get(id) ?? ''));
  return { serviceOf, activeOriginals };
}

async function historyOfCopy(reader: Reader, known: Group): Promise<readonly Entry[]> {
  if (reader.lookups-- <= 0) return known.map(({ entry }) => entry);
  const { namespace, instance_id } = known[0].copy;
  const request = { namespace, instance_id, page_size: LOOKUP_PAGE_SIZE, read: reader.read };
  return (await reader.client.history(request)).entries;
}

/** The last service of an original that is no longer a failover candidate, or ''. */
async function formerService(
  { client, read }: Reader,
  { namespace, copy_of: instance_id }: Instance,
  known: ReadonlySet<string>,
): Promise<string> {
  // One name for each event is enough, and bounds the number of calls.
  if (known.size > 0) return '';
  const { entries } = await client.history({ namespace, instance_id, page_size: 1, read });
  return entries[0]?.change?.instance?.service_name ?? '';
}

/** `entries` are the changes of one copy, newest first. */
function failoverPeriods(entries: readonly Entry[]): readonly Period[] {
  const periods: Period[] = [];
  let exists = false;
  for (const entry of entries.toReversed()) {
    const last = periods.at(-1);
    if (isRemoval(entry)) {
      if (last?.to === Infinity) last.to = Number(entry.revision);
    } else if (!exists && entry.reason === FAILOVER_REASON) {
      periods.push({ from: Number(entry.revision), to: Infinity });
    }
    exists = !isRemoval(entry);
  }
  return periods;
}
