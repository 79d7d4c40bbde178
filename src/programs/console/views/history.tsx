// The change history from the journal (audit log). If the cluster records no history, shows the
// changes received since the page loaded.
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { History } from '../model/messages.ts';
import { feedOf, findChanges, itemsOfHistory } from '../model/changes.ts';
import { ChangeList } from './events.tsx';
import { useResponse } from './use-response.ts';

interface HistoryProps {
  readonly session: Session;
  /** The instances whose changes are shown. A namespace alone selects all its instances. */
  readonly scope: {
    readonly namespace: string;
    readonly service_name?: string;
    readonly instance_id?: string;
    /** A period such as `1h`. */
    readonly since?: string;
  };
  /** Search terms. The API has no search, so they apply to the newest MAX_ENTRIES changes. */
  readonly text?: string;
}

const FIRST_PAGE_SIZE = 50;
const MAX_ENTRIES = 1000;

export function HistoryList({ session, scope, text = '' }: HistoryProps): VNode {
  const [count, setCount] = useState(FIRST_PAGE_SIZE);
  const { catalogue } = session;
  const isSearch = text.trim() !== '';
  const pageSize = isSearch ? MAX_ENTRIES : count;
  const query = new URLSearchParams({ ...scope, page_size: String(pageSize) });
  const events = catalogue.events.filter(
    ({ instance }) =>
      ['*', instance.namespace].includes(scope.namespace) &&
      [undefined, instance.service_name].includes(scope.service_name) &&
      [undefined, instance.instance_id].includes(scope.instance_id),
  );
  const hideName = scope.instance_id !== undefined;
  // A definition can change without a watch event, so a short list that may show one is polled.
  const isPolled = scope.instance_id === undefined && pageSize === FIRST_PAGE_SIZE;
  // A search fetches many entries, so it follows the poll instead of every change.
  const refreshKey = isSearch
    ? session.pollCount
    : `${events[0]?.id} ${isPolled ? session.pollCount : ''}`;
  const { value, problem } = useResponse<History>(session, `history?${query}`, refreshKey);
  const found = useMemo(() => value && findChanges(itemsOfHistory(value), text), [value, text]);
  // Preact skips an unchanged element, so other changes do not redraw a long list.
  const list = useMemo(
    () =>
      found && (
        <ChangeList
          items={isSearch ? found.slice(0, count) : found}
          emptyText={isSearch ? 'No matches.' : 'No history.'}
          hideName={hideName}
        />
      ),
    [found, count],
  );
  if (value === undefined || found === undefined) {
    return (
      <p class="muted" role="status">
        {problem?.message ?? 'Loading'}
      </p>
    );
  }
  const hasOlder = isSearch ? found.length > count : value.next_page_token !== '';
  return (
    <>
      {list}
      {isSearch && value.next_page_token !== '' ? (
        <p class="muted">
          Only the newest 1,000 changes were searched. Select a namespace, service or instance to
          search further back.
        </p>
      ) : undefined}
      {!hasOlder || count === MAX_ENTRIES ? undefined : (
        <button type="button" onClick={() => setCount(Math.min(MAX_ENTRIES, count * 4))}>
          Older
        </button>
      )}
    </>
  );
}

const RECENT_COUNT = 40;
/** Several entries may become one item. */
const RECENT_ENTRIES = 200;

interface RecentProps {
  readonly session: Session;
  /** '' for all namespaces. */
  readonly namespace: string;
}

/** Recent changes from the watch stream, followed by history from before the page loaded. */
export function RecentChanges({ session, namespace }: RecentProps): VNode {
  const { firstRevision } = session.catalogue;
  const events = session.catalogue.events.filter(({ instance }) =>
    ['', instance.namespace].includes(namespace),
  );
  const query = `history?namespace=${encodeURIComponent(namespace || '*')}&page_size=${RECENT_ENTRIES}`;
  const { value, problem } = useResponse<History>(session, query, firstRevision);
  const before = value?.entries.filter(({ revision }) => Number(revision) <= firstRevision) ?? [];
  return (
    <ChangeList
      items={feedOf(events, before).slice(0, RECENT_COUNT)}
      emptyText={(value ?? problem) ? 'Changes appear here as they happen.' : 'Loading'}
    />
  );
}
