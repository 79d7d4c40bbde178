// Checks G21: each node's journal has every change exactly once, in order, and nothing else.
import type { ChangeRecord, History, JournalRecord, Violation } from './history.ts';
import type { RevisionOrder } from './revision-order.ts';

const MAX_VIOLATIONS = 10;

/** Fields of a change that not every source records. */
const DETAILS = ['actor', 'from', 'was'] as const;
type Detail = (typeof DETAILS)[number] | 'mark' | 'content';
const ALL_DETAILS: readonly Detail[] = ['mark', 'content', ...DETAILS];

/** Watchers see a move between services as a removal and a put; the journal has one change. */
function withoutMoves(changes: readonly ChangeRecord[]): readonly ChangeRecord[] {
  const putIds = new Set(changes.flatMap((one) => (one.kind === 'put' ? [one.instanceId] : [])));
  return changes.filter(({ kind, instanceId }) => kind === 'put' || !putIds.has(instanceId));
}

function text(changes: readonly ChangeRecord[], details: readonly Detail[]): string {
  const lines = changes.map((change) => {
    const more = details.flatMap((name) => (change[name] ? [`${name} ${change[name]}`] : []));
    const silent = change.expired === true && details.length > 0 ? ['expired'] : [];
    return [`${change.kind} ${change.instanceId}`, ...silent, ...more].join(', ');
  });
  return lines.toSorted().join('; ');
}

/** The details that all of the changes record. */
const commonDetails = (changes: readonly ChangeRecord[]): readonly Detail[] =>
  ALL_DETAILS.filter((name) => changes.every((change) => change[name] !== undefined));

/**
 * `order` gives the changes of each revision, and `witnessed` the fully observed revisions. For the
 * other revisions, the nodes' journals are compared with each other. The changes of the `hidden`
 * revisions are only inferred.
 */
export function checkJournals(
  { finals, journalFrom, isRouted }: Pick<History, 'finals' | 'journalFrom' | 'isRouted'>,
  order: RevisionOrder,
  witnessed: RevisionOrder = order,
  hidden: ReadonlySet<number> = new Set(),
): readonly Violation[] {
  const found: Violation[] = [];
  const firstSeen = new Map<number, { readonly node: string; readonly changes: string }>();
  for (const { node, revision: last, journal } of finals) {
    if (journal === undefined) continue;
    const revisions = journal.map(({ revision }) => revision);
    const late = revisions.findIndex((revision, at) => revision < (revisions[at - 1] ?? 0));
    if (late >= 0) {
      const evidence = `the journal of ${node} has revision ${revisions[late]} after ${revisions[late - 1]}`;
      found.push({ guarantee: 'G21', evidence });
    }
    const recorded = Map.groupBy(journal, (record) => record.revision);
    // Some changes of the oldest revision may have been trimmed.
    const from = journalFrom ?? (revisions[0] ?? last) + 1;
    for (let at = from; at <= last && found.length < MAX_VIOLATIONS; at++) {
      const changes = recorded.get(at) ?? [];
      const all = text(changes, ALL_DETAILS);
      const other = firstSeen.get(at);
      if (other === undefined) firstSeen.set(at, { node, changes: all });
      // The changes that definitions made in a hole cannot all be inferred.
      const isKnown = ({ instanceId }: ChangeRecord): boolean =>
        witnessed.has(at) || isRouted?.(instanceId) !== true;
      const observed = witnessed.get(at) ?? order.get(at);
      const problem = differenceFrom(
        (hidden.has(at) ? counterparts(observed ?? [], journal, at) : changes).filter(isKnown),
        observed?.filter(isKnown),
        witnessed.has(at),
      );
      if (problem !== undefined) {
        found.push({ guarantee: 'G21', evidence: `the journal of ${node} ${problem(at)}` });
      } else if (other !== undefined && other.changes !== all) {
        const evidence = `the journal of ${node} has <${all}> at revision ${at}, that of ${other.node} <${other.changes}>`;
        found.push({ guarantee: 'G21', evidence });
      }
    }
  }
  return found;
}

/**
 * The records that correspond to the changes inferred for revision `at`. A put that was overwritten
 * cannot be inferred, and a removal is attributed to the last revision that can have made it.
 */
function counterparts(
  inferred: readonly ChangeRecord[],
  journal: readonly JournalRecord[],
  at: number,
): readonly ChangeRecord[] {
  return inferred.flatMap((change) => {
    const latest = journal.findLast(
      ({ instanceId, revision }) => instanceId === change.instanceId && revision <= at,
    );
    // Without any record of the instance, its removal may have been trimmed.
    if (change.kind === 'remove') return [latest ?? change];
    return latest?.revision === at ? [latest] : [];
  });
}

/** A content is the service, status, generation and revision, followed by other fields. */
const withoutRevision = (content = ''): string => content.split(' ').toSpliced(3, 1).join(' ');

/** History omits a change of a derived weight alone. Only the simulator knows the earlier content. */
const isReweight = ({ kind, mark, content, was }: ChangeRecord): boolean =>
  kind === 'put' &&
  (mark === 'split' || mark === 'definition') &&
  (was === undefined || withoutRevision(was) === withoutRevision(content));

function differenceFrom(
  changes: readonly ChangeRecord[],
  observed: readonly ChangeRecord[] | undefined,
  isWitnessed: boolean,
): ((revision: number) => string) | undefined {
  if (observed === undefined) return undefined;
  const recorded = new Set(changes.map(({ instanceId }) => instanceId));
  const changed = withoutMoves(observed).filter(
    (one) => recorded.has(one.instanceId) || !isReweight(one),
  );
  const details = isWitnessed ? commonDetails(changed) : [];
  const [actual, expected] = [text(changes, details), text(changed, details)];
  if (actual === expected) return undefined;
  return (revision) => `has <${actual}> at revision ${revision}, expected <${expected}>`;
}
