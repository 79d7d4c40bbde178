// The sortable table of the instances of a service or a host, with a search and a filter. An
// instance that is not healthy is followed by a row with the reason.
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { keyOf } from '../model/catalogue.ts';
import type { Explanation } from '../model/messages.ts';
import type { Entry, Group } from '../model/group.ts';
import { displayStatus } from '../model/display-status.ts';
import { reasonLabel } from '../model/changes.ts';
import { type Route, writeRoute } from '../model/route.ts';
import { findEntries, wordsOf } from '../model/search.ts';
import { causeKey } from '../../../shared/model/health/explanation-text.ts';
import { sharedPrefixes } from '../../../shared/text/shared-prefix.ts';
import { INSTANCE_COLUMNS, parseOrder, sortRows } from '../model/sorting.ts';
import { StatusBadge, TextCell, Timestamp } from './badges.tsx';
import { Filter } from './filter.tsx';
import { CopyOf, InstanceLink, Link, Namespace, toService } from './link.tsx';
import { replaceRoute } from './replace-route.ts';
import type { Sorting } from './sort-headings.tsx';
import { Search } from './toolbar.tsx';
import { VirtualTable } from './virtual-table.tsx';

interface InstanceTableProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'service' | 'host' }>;
  readonly group: Group;
  /** Why an instance gets no traffic, by the key of its entry. */
  readonly reasons: ReadonlyMap<string, string> | undefined;
}

interface InstanceRow {
  readonly entry: Entry;
  /** Set in the row that follows the instance's own. */
  readonly note?: string;
}

/** Entries for `reasons`. They omit a prefix such as `payment-3 gets no traffic: `. */
export const reasonsIn = (
  namespace: string,
  explanation: Explanation | undefined,
): readonly (readonly [key: string, reason: string])[] =>
  (explanation?.reasons ?? []).map(({ instance_id: id, sentence }) => [
    keyOf(namespace, id),
    sentence.replace(/^\S+ gets (?:no traffic|traffic only as a last resort): /, ''),
  ]);

export function InstanceTable({ session, route, group, reasons }: InstanceTableProps): VNode {
  const byId = session.catalogue.entries(group);
  const { text, status, sort } = route;
  const isHost = route.view === 'host';
  const entries = useMemo(
    () => sortRows(findEntries(byId, wordsOf(text), status), sort, INSTANCE_COLUMNS),
    [byId, text, status, sort],
  );
  const rows = useMemo(() => withNotes(entries, reasons), [entries, reasons]);
  const headings = headingsOf(isHost);
  return (
    <>
      <div class="toolbar">
        <Search
          hint="instances"
          text={text}
          onText={(next) => replaceRoute({ ...route, text: next })}
        />
        <Filter
          counts={group.counts}
          selected={status}
          onSelect={(next) => replaceRoute({ ...route, status: next })}
        />
      </div>
      <VirtualTable
        name="instances"
        label={`Instances ${isHost ? 'on' : 'of'} ${group.name}`}
        sorting={{
          headings,
          order: parseOrder(sort, INSTANCE_COLUMNS),
          onSort: (next) => replaceRoute({ ...route, sort: next }),
        }}
        rows={rows}
        query={writeRoute(route)}
        keyOf={({ entry, note }) => (note === undefined ? entry.key : `${entry.key} note`)}
        changedAtMsOf={({ entry }) => entry.changedAtMs}
        classOf={({ entry, note }) => (note === undefined ? (entry.gone ? 'gone' : '') : 'note')}
      >
        {(rendered) => {
          const ids = new Set(rendered.map(({ entry }) => entry.instance.instance_id));
          const prefixes = sharedPrefixes([...ids]);
          return ({ entry, note }) =>
            note === undefined ? (
              cellsOf(entry, prefixes, isHost)
            ) : (
              <td colSpan={headings.length} title={note}>
                <span class="two-lines">{note}</span>
              </td>
            );
        }}
      </VirtualTable>
      {rows.length === 0 && <p class="foot">No matches</p>}
    </>
  );
}

const headingsOf = (isHost: boolean): Sorting['headings'] => [
  ['Instance', 'id'],
  ['State', 'state'],
  ['Address', 'address'],
  ['Version', 'version'],
  isHost ? ['Service', 'service'] : ['Zone', 'zone'],
  ['Registered', 'registered'],
];

function withNotes(
  entries: readonly Entry[],
  reasons: InstanceTableProps['reasons'],
): readonly InstanceRow[] {
  const rows: InstanceRow[] = [];
  const firstIds = new Map<string, string>();
  const once = (id: string, reason: string): string => {
    const key = causeKey(reason, id);
    const first = firstIds.get(key);
    if (first === undefined) firstIds.set(key, id);
    return first === undefined ? reason : `same cause as ${first}`;
  };
  for (const entry of entries) {
    const { instance, gone } = entry;
    const reason = displayStatus(instance) === 'healthy' ? undefined : reasons?.get(entry.key);
    const note =
      gone === undefined ? reason && once(instance.instance_id, reason) : reasonLabel(gone.reason);
    rows.push({ entry });
    if (note) rows.push({ entry, note });
  }
  return rows;
}

function cellsOf(entry: Entry, prefixes: ReadonlyMap<string, number>, isHost: boolean): VNode {
  const { instance } = entry;
  const { namespace, service_name: service } = instance;
  return (
    <>
      <td>
        <InstanceLink instance={instance} prefixes={prefixes} />
      </td>
      <td>
        <span class="two-lines">
          <StatusBadge entry={entry} />
          <CopyOf instance={instance} />
        </span>
      </td>
      <TextCell text={entry.address} />
      <TextCell text={instance.version} />
      {isHost ? (
        <td>
          <span class="two-lines">
            <Link to={toService(namespace, service)}>{service}</Link>
            <Namespace name={namespace} />
          </span>
        </td>
      ) : (
        <TextCell text={instance.zone} />
      )}
      <td>
        <span class="two-lines">
          <Timestamp ms={instance.registered_at_ms} />
        </span>
      </td>
    </>
  );
}
