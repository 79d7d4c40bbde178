// The change history from the journal (audit log). If the cluster records no history, shows the
// changes received since the page loaded.
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { History } from '../model/messages.ts';
import { itemOfEntry, itemOfEvent, itemsOfHistory, ChangeList } from './events.tsx';
import { isUnsupported, useResponse } from './use-response.ts';

interface HistoryProps {
  readonly session: Session;
  /** The instances whose changes are shown. A namespace alone selects all its instances. */
  readonly scope: {
    readonly namespace: string;
    readonly service_name?: string;
    readonly instance_id?: string;
  };
}

const FIRST_PAGE_SIZE = 50;
const MAX_ENTRIES = 1000;

export function HistoryList({ session, scope }: HistoryProps): VNode {
  const [count, setCount] = useState(FIRST_PAGE_SIZE);
  const { catalogue } = session;
  const query = new URLSearchParams({ ...scope, page_size: String(count) });
  const events = catalogue.events.filter(
    ({ instance }) =>
      ['*', instance.namespace].includes(scope.namespace) &&
      [undefined, instance.service_name].includes(scope.service_name) &&
      [undefined, instance.instance_id].includes(scope.instance_id),
  );
  const hideName = scope.instance_id !== undefined;
  // A definition can change without a watch event, so a short list that may show one is polled.
  const isPolled = scope.instance_id === undefined && count === FIRST_PAGE_SIZE;
  const refreshKey = `${events[0]?.id} ${isPolled ? session.pollCount : ''}`;
  const { value, problem } = useResponse<History>(session, `history?${query}`, refreshKey);
  if (isUnsupported(problem)) {
    return (
      <>
        <p class="muted">
          The cluster does not record history yet. Changes since this page was opened:
        </p>
        <ChangeList items={events.map(itemOfEvent)} emptyText="No changes." hideName={hideName} />
      </>
    );
  }
  if (value === undefined) return <p class="muted">{problem?.message ?? 'Loading'}</p>;
  return (
    <>
      <ChangeList items={itemsOfHistory(value)} emptyText="No history." hideName={hideName} />
      {value.next_page_token === '' || count === MAX_ENTRIES ? undefined : (
        <button type="button" onClick={() => setCount(Math.min(MAX_ENTRIES, count * 4))}>
          Older
        </button>
      )}
    </>
  );
}

const RECENT_COUNT = 40;

/** Recent changes from the watch stream, followed by history from before the page loaded. */
export function RecentChanges({ session }: { readonly session: Session }): VNode {
  const { events, firstRevision } = session.catalogue;
  const query = `history?namespace=*&page_size=${RECENT_COUNT}`;
  const { value } = useResponse<History>(session, query, firstRevision);
  const before = value?.entries.filter(({ revision }) => Number(revision) <= firstRevision) ?? [];
  const items = [...events.slice(0, RECENT_COUNT).map(itemOfEvent), ...before.map(itemOfEntry)];
  return (
    <ChangeList
      items={items.slice(0, RECENT_COUNT)}
      emptyText="Changes appear here as they happen."
    />
  );
}

export const HistoryView = ({ session }: { readonly session: Session }): VNode => (
  <section class="page">
    <h1>History</h1>
    <HistoryList session={session} scope={{ namespace: '*' }} />
  </section>
);
