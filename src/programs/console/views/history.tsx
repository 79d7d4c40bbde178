// The change history from the journal (audit log). If the cluster records no history, shows the
// changes received since the page loaded.
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { History } from '../model/messages.ts';
import { feedOf, findChanges, itemsOfHistory } from '../model/changes.ts';
import { ChangeList } from './events.tsx';
import { Empty, LoadError, LoadState } from './states.tsx';
import { type HistoryPages, useHistoryPages } from './use-history-pages.ts';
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
  /** Search terms. The API has no search, so they apply to the changes that have been read. */
  readonly text?: string;
}

const FIRST_ROWS = 50;
const OLDER_ROWS = 200;
const SEARCH_STEP = 1000;

export function HistoryList({ session, scope, text = '' }: HistoryProps): VNode {
  const words = text.trim();
  const key = JSON.stringify([scope, words === '']);
  return <PagedHistory key={key} session={session} scope={scope} text={words} />;
}

function PagedHistory({ session, scope, text }: Required<HistoryProps>): VNode {
  const [rows, setRows] = useState(FIRST_ROWS);
  const isSearch = text !== '';
  const event = session.catalogue.events.find(
    ({ instance }) =>
      ['*', instance.namespace].includes(scope.namespace) &&
      [undefined, instance.service_name].includes(scope.service_name) &&
      [undefined, instance.instance_id].includes(scope.instance_id),
  );
  const hideName = scope.instance_id !== undefined;
  // A definition can change without a watch event, so a list that may show one is polled. A search
  // fetches many entries, so it follows only the poll.
  const refreshKey = isSearch
    ? session.pollCount
    : `${event?.id} ${hideName ? '' : session.pollCount}`;
  const firstSize = isSearch ? SEARCH_STEP : FIRST_ROWS;
  const history = useHistoryPages(session, { scope, firstSize, refreshKey });
  const { pages, isLoading, problem } = history;
  const items = useMemo(() => pages.flatMap((page, at) => itemsOfHistory(page, at)), [pages]);
  const found = useMemo(() => findChanges(items, text), [items, text]);
  // Preact skips an unchanged element, so other changes do not redraw a long list.
  const list = useMemo(
    () => (
      <ChangeList
        items={isSearch ? found.slice(0, rows) : found}
        emptyText={isLoading ? 'Loading' : isSearch ? 'No matches.' : 'No history.'}
        hideName={hideName}
      />
    ),
    [found, rows, isLoading],
  );
  if (pages.length === 0)
    return <LoadState what="the history" value={undefined} problem={problem} />;
  const progress = progressText(history, isSearch);
  const hasHiddenRows = isSearch && found.length > rows;
  const showOlder = (): void => {
    setRows(rows + OLDER_ROWS);
    if (!hasHiddenRows && !isLoading) history.readOlder(isSearch ? SEARCH_STEP : OLDER_ROWS);
  };
  return (
    <>
      <LoadError what="the history" problem={history.isPaused ? undefined : problem} />
      {found.length > 0 || isLoading ? (
        list
      ) : (
        <NoChanges session={session} scope={scope} list={list} />
      )}
      {progress === '' ? undefined : (
        <p class="muted" role="status">
          {progress}
        </p>
      )}
      {hasHiddenRows || history.hasOlder ? (
        <button type="button" onClick={showOlder}>
          Older
        </button>
      ) : undefined}{' '}
      {history.isPaused ? (
        <button type="button" onClick={history.showNewest}>
          Show newest
        </button>
      ) : undefined}
    </>
  );
}

/** A node omits the changes that the token may not read. The page checks a service in one namespace. */
function NoChanges({ session, scope, list }: HistoryProps & { readonly list: VNode }): VNode {
  const { namespace, service_name: service } = scope;
  if (namespace !== '*' && service !== undefined) return list;
  return (
    <Empty session={session} namespace={namespace}>
      {list}
    </Empty>
  );
}

function progressText(history: HistoryPages, isSearch: boolean): string {
  const { count, hasOlder, isLoading, isPaused, problem } = history;
  if (isLoading) return 'Reading older changes.';
  return [
    isPaused && problem && `Cannot load older changes: ${problem.message}.`,
    isSearch && hasOlder && `Only the newest ${count.toLocaleString('en')} changes were searched.`,
    isPaused && 'New changes are not added to this list.',
  ]
    .filter(Boolean)
    .join(' ');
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
    <>
      <LoadState what="the history" value={value} problem={problem} />
      <ChangeList
        items={feedOf(events, before).slice(0, RECENT_COUNT)}
        emptyText={value ? 'Changes appear here as they happen.' : ''}
      />
    </>
  );
}
