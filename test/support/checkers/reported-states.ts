// Collects observed states of the registry (resets, multi-revision messages, reads) and of single
// services. They are used to infer revisions that no unfiltered watcher saw individually.
import { partitionPoint } from '../partition-point.ts';
import type { History, ReadRecord, WatchRecord } from './history.ts';
import { versionOf } from './instance-text.ts';

export interface ReportedState {
  readonly revision: number;
  readonly atMs: number;
  /**
   * From a filtered stream, which shows that an instance is absent but not that it ever existed.
   */
  readonly filtered: boolean;
  /** Instance -> content, for the instances observed as present. */
  readonly present: ReadonlyMap<string, string>;
  /** Whether an instance not in `present`, with this content, was observed as absent. */
  readonly showsAbsent: (instanceId: string, content: string) => boolean;
}

/** Sorted revisions that no watcher saw individually. */
export type Holes = readonly number[];

/** All observed states that span at least one hole, by ascending revision. */
export function reportedAcross(
  holes: Holes,
  { watches, reads = [] }: History,
): readonly ReportedState[] {
  const spans: Span[] = [];
  const states = watches.flatMap((watch) => statesOf(watch, holes, spans));
  const inSpan = merged(spans);
  for (const read of reads) if (inSpan(read.revision)) states.push(stateOfRead(read));
  return states.toSorted((a, b) => a.revision - b.revision);
}

/** A revision range, excluding its start and including its end. */
interface Span {
  readonly after: number;
  readonly upTo: number;
}

function statesOf(
  { messages, service }: WatchRecord,
  holes: Holes,
  spans: Span[],
): ReportedState[] {
  const prefix = service === undefined ? '' : `${service} `;
  const found: ReportedState[] = [];
  let after = 0;
  let present = new Map<string, string>();
  let gone = new Set<string>();
  let resets = false;
  for (const { reset, more, revision, atMs, changes } of messages) {
    resets ||= reset;
    // A revision that an unfiltered watcher saw individually is not a hole.
    if (service === undefined && !resets && revision <= after + 1) {
      after = revision;
      continue;
    }
    for (const { kind, instanceId, content } of changes) {
      if (kind === 'put') present.set(instanceId, content);
      else gone.add(instanceId);
    }
    if (more) continue;
    if (hasBetween(holes, after, revision)) {
      const [removed, isFull, from] = [gone, resets, after];
      // An instance that changed within the span and still existed would be in the message.
      const showsAbsent = (instanceId: string, content: string): boolean =>
        content.startsWith(prefix) &&
        (isFull || removed.has(instanceId) || (versionOf(content)?.revision ?? 0) > from);
      const filtered = service !== undefined;
      found.push({ revision, atMs, filtered, present, showsAbsent });
      if (service === undefined) spans.push({ after, upTo: revision });
    }
    present = new Map();
    gone = new Set();
    resets = false;
    after = revision;
  }
  return found;
}

function stateOfRead({ revision, returnedAtMs, instances, ...scope }: ReadRecord): ReportedState {
  const showsAbsent = (id: string, content: string): boolean => {
    if (scope.instanceId !== undefined) return scope.instanceId === id;
    return scope.service === undefined || content.startsWith(`${scope.service} `);
  };
  return {
    revision,
    atMs: returnedAtMs,
    filtered: false,
    present: instances,
    showsAbsent,
  };
}

function hasBetween(holes: Holes, after: number, upTo: number): boolean {
  const next = holes[firstAbove(holes, after)];
  return next !== undefined && next <= upTo;
}

/** The position of the first value above the limit. */
export function firstAbove(ascending: ArrayLike<number>, limit: number): number {
  return partitionPoint(ascending.length, (at) => (ascending[at] ?? 0) <= limit);
}

/** Whether a revision is in any of the spans. */
function merged(spans: readonly Span[]): (revision: number) => boolean {
  const disjoint: { after: number; upTo: number }[] = [];
  for (const { after, upTo } of spans.toSorted((a, b) => a.after - b.after)) {
    const last = disjoint.at(-1);
    if (last !== undefined && after <= last.upTo) last.upTo = Math.max(last.upTo, upTo);
    else disjoint.push({ after, upTo });
  }
  const afters = disjoint.map(({ after }) => after);
  return (revision) => {
    const span = disjoint[firstAbove(afters, revision - 1) - 1];
    return span !== undefined && revision <= span.upTo;
  };
}
