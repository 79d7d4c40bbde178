// Finds the requests that keep an instance out of rotation, so that a preview can name them.
import { hasCode, SEPARATE_REASON } from '../../../shared/model/lifecycle/maintenance-reason.ts';
import type { Session } from '../api-client/session.ts';
import type { History, HistoryEntry, Instance } from '../model/messages.ts';

/** The two states that Drain sets and Return ends. */
export type Hold = 'maintenance' | 'draining';

export const isIn = (hold: Hold, instance: Instance): boolean =>
  hold === 'maintenance' ? instance.maintenance : instance.status === 'draining';

export const holdsOf = (instance: Instance): readonly Hold[] =>
  (['maintenance', 'draining'] as const).filter((hold) => isIn(hold, instance));

const MAX_ENTRIES = 100;
const MAX_NAMED = 3;

export interface Setters {
  /** The revisions of the requests that the audit log shows. */
  readonly revisions: readonly string[];
  /** They include a revision, so that they differ after the state was ended and set again. */
  readonly sentences: readonly string[];
}

export async function readSetters(
  session: Session,
  instance: Instance,
  holds: readonly Hold[],
): Promise<Setters> {
  if (holds.length === 0) return { revisions: [], sentences: [] };
  const { namespace, instance_id, revision } = instance;
  const query = new URLSearchParams({ namespace, instance_id, page_size: String(MAX_ENTRIES) });
  // A cluster may record no history, which must not block the action.
  const page = await session.get<History>(`history?${query}`).catch(() => undefined);
  const found = holds.map((hold) => ({ hold, entries: settersIn(page?.entries ?? [], hold) }));
  return {
    revisions: found.flatMap(({ entries }) => entries.map((entry) => entry.revision)),
    sentences: found.flatMap(({ hold, entries }) => {
      const subject = hold === 'maintenance' ? 'Maintenance' : 'The status draining';
      return entries.length === 0
        ? `${subject} is set, but the console cannot tell by which request. The instance last changed at revision ${revision}.`
        : entries.slice(0, MAX_NAMED).map((entry) => `${subject} was set ${attribution(entry)}.`);
    }),
  };
}

/** The entry that began the current state, and the later requests for it. Newest first. */
function settersIn(entries: readonly HistoryEntry[], hold: Hold): readonly HistoryEntry[] {
  const end = entries.findIndex(({ change }) => !isIn(hold, change.instance));
  return entries
    .slice(0, end === -1 ? undefined : end)
    .filter(
      ({ reason }, at) =>
        at === end - 1 || (hold === 'maintenance' && hasCode(SEPARATE_REASON, reason)),
    );
}

function attribution({ actor, from, at_ms: atMs, revision, reason }: HistoryEntry): string {
  const time = new Date(Number(atMs)).toLocaleString();
  return `${actor && `by ${actor} `}${from && `from ${from} `}on ${time} (revision ${revision})${reason && `: "${reason}"`}`;
}
