// Runs all checkers on one history.
import { checkResponses } from './response-checker.ts';
import { firstReported } from './first-reported.ts';
import type { History, Violation } from './history.ts';
import { searchInstances } from './instance-search.ts';
import { checkJournals } from './journal-checker.ts';
import { checkLeases } from './lease-checker.ts';
import { checkLookups } from './lookup-checker.ts';
import { checkReads } from './read-checker.ts';
import { type FilledOrder, fillHoles } from './order-holes.ts';
import { collectOrder, stateAt } from './revision-order.ts';
import { checkWatch } from './watch-checker.ts';
import { checkWrites } from './write-checker.ts';
import { writeOutcomesOf } from './write-outcomes.ts';

export interface Verdict {
  readonly violations: readonly Violation[];
  /** The number of revisions that watchers observed individually. */
  readonly witnessed: number;
  /** Revisions that neither a watcher nor an acknowledged write reported individually. */
  readonly hidden: number;
  /** Instances whose history had too much concurrency to search. */
  readonly undecided: readonly string[];
  /** The changes of each revision, and the revisions whose changes are inferred. */
  readonly filled: FilledOrder;
}

/** G12 and G2: each node's final list equals the replayed state at the list's revision. */
function checkFinals(
  history: History,
  order: ReturnType<typeof collectOrder>['order'],
): Violation[] {
  return history.finals.flatMap(({ node, revision, instances }) => {
    const expected = stateAt(order, revision);
    if (expected === undefined) {
      return [{ guarantee: 'G5', evidence: `revisions up to ${revision} were not all witnessed` }];
    }
    const found: Violation[] = [];
    for (const id of new Set([...expected.keys(), ...instances.keys()])) {
      if (expected.get(id) === instances.get(id)) continue;
      const evidence = `${node} lists ${instances.get(id) ?? 'nothing'} for ${id} at revision ${revision}, expected ${expected.get(id) ?? 'nothing'}`;
      found.push({ guarantee: 'G12', evidence });
      if (found.length >= 10) break;
    }
    return found;
  });
}

const by = (checker: string, violations: readonly Violation[]): readonly Violation[] =>
  violations.map((violation) => ({ ...violation, checker }));

export function checkHistory(history: History): Verdict {
  const { order: witnessed, violations } = collectOrder(
    history.watches,
    history.order,
    history.empty,
  );
  const filled = fillHoles(witnessed, history);
  const { order, holes, hidden } = filled;
  const finalRevision = Math.max(0, ...history.finals.map(({ revision }) => revision));
  const observed = firstReported(history);
  const { notBeforeMs = [] } = history.leases ?? {};
  // If the harness supplies the revision order, the search does not rely on watchers either.
  const usesWatchers = history.order === undefined;
  const outcomeOf = usesWatchers
    ? writeOutcomesOf(order, hidden, observed, history.writes)
    : undefined;
  const search = searchInstances(history, outcomeOf);
  return {
    witnessed: witnessed.size,
    hidden: hidden.length,
    violations: [
      ...by('witnesses', violations),
      ...by(
        'watches',
        history.watches.flatMap((watch) => checkWatch(watch, order, finalRevision)),
      ),
      ...by('writes', checkWrites(history.writes, order)),
      ...by('finals', checkFinals(history, order)),
      ...by('journals', checkJournals(history, order, witnessed, new Set(hidden))),
      ...by('reads', checkReads(history, order, observed)),
      ...by('answers', checkResponses(history, order, holes)),
      ...by('leases', checkLeases(history, order)),
      ...by(
        'lookups',
        checkLookups(history.lookups, { order, holes, reported: observed, notBeforeMs }),
      ),
      ...by('search', search.violations),
    ],
    undecided: search.undecided,
    filled,
  };
}
