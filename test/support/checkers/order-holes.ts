// Fills holes: revisions that no watcher saw individually. After a crash of all nodes, a node may
// have a change on disk that no stream carried, so watchers get it as part of a reset. An
// acknowledged write identifies the change, and the reset is checked against it. The effect of a
// write with unknown outcome is inferred from later observed states.
import type { ChangeRecord, History, WriteRecord } from './history.ts';
import { versionOf, ttlOf } from './instance-text.ts';
import type { RevisionOrder } from './revision-order.ts';
import { firstAbove, reportedAcross, type Holes, type ReportedState } from './reported-states.ts';

export interface FilledOrder {
  readonly order: RevisionOrder;
  /** Revisions that no watcher saw individually, ascending. */
  readonly holes: readonly number[];
  /** The holes without an acknowledged write, whose changes are inferred. */
  readonly hidden: readonly number[];
}

/** The order with its holes below the last revision filled. */
export function fillHoles(order: RevisionOrder, history: History): FilledOrder {
  const last = lastRevision(order, history);
  if (order.size >= last) return { order, holes: [], hidden: [] };
  const holes: number[] = [];
  for (let revision = 1; revision <= last; revision++) {
    if (!order.has(revision)) holes.push(revision);
  }
  const states = reportedAcross(holes, history);
  const filled = new Map<number, ChangeRecord[]>();
  const hidden = fillWrites(filled, holes, states, history);
  if (hidden.length > 0 || history.isRouted !== undefined) {
    inferRemovals({ order, filled, holes, hidden, history, last }, states);
  }
  return { order: new Map([...order, ...filled]), holes, hidden };
}

/** The last revision that was observed individually, or observed at all and present at the end. */
function lastRevision(order: RevisionOrder, { watches, finals }: History): number {
  let single = 0;
  for (const revision of order.keys()) single = Math.max(single, revision);
  let observed = 0;
  for (const { service, messages } of watches) {
    if (service === undefined) observed = Math.max(observed, messages.at(-1)?.revision ?? 0);
  }
  const end = finals.reduce((highest, { revision }) => Math.max(highest, revision), 0);
  return Math.max(single, Math.min(observed, end));
}

/** Fills each hole from its write or from later states. Returns the holes without a known write. */
function fillWrites(
  filled: Map<number, ChangeRecord[]>,
  holes: Holes,
  states: readonly ReportedState[],
  history: History,
): Holes {
  const writes = acknowledgedAt(holes, history.writes);
  const contents = contentByMark(history);
  const puts = putsByRevision(new Set(holes), states);
  addFilteredPuts(puts, new Set(holes), history);
  const hidden: number[] = [];
  for (const revision of holes) {
    const own = writes.get(revision);
    const reported = puts.get(revision) ?? [];
    // If no trace is left, the change was undone before it could be observed.
    const changes = own?.map((write) => changeOf(write, reported, contents)) ?? reported;
    const derived = reported.filter(
      ({ instanceId }) =>
        history.isRouted?.(instanceId) === true &&
        !changes.some((one) => one.instanceId === instanceId),
    );
    filled.set(revision, [...changes, ...derived]);
    if (own === undefined) hidden.push(revision);
  }
  return hidden;
}

function acknowledgedAt(
  holes: Holes,
  writes: readonly WriteRecord[],
): ReadonlyMap<number, readonly WriteRecord[]> {
  const wanted = new Set(holes);
  const found = new Map<number, WriteRecord[]>();
  for (const write of writes) {
    const { outcome, changed, revision } = write;
    if (outcome !== 'acknowledged' || !changed || !wanted.has(revision)) continue;
    found.set(revision, [...(found.get(revision) ?? []), write]);
  }
  return found;
}

function changeOf(
  { kind, instanceId, mark }: WriteRecord,
  reported: readonly ChangeRecord[],
  contents: ReadonlyMap<string, string>,
): ChangeRecord {
  if (kind === 'deregister') return { kind: 'remove', instanceId, mark, content: '' };
  const put = reported.find((one) => one.instanceId === instanceId);
  if (put !== undefined) return { ...put, mark };
  // Removed before it could be observed, so its content is never compared.
  return { kind: 'put', instanceId, mark, content: contents.get(mark) ?? '' };
}

/** An instance's content gives the revision that wrote it. */
function putsByRevision(
  wanted: ReadonlySet<number>,
  states: readonly ReportedState[],
): Map<number, ChangeRecord[]> {
  const found = new Map<number, ChangeRecord[]>();
  for (const { present, filtered } of states) {
    if (filtered) continue;
    for (const [instanceId, content] of present) {
      const version = versionOf(content);
      if (version === undefined || !wanted.has(version.revision)) continue;
      const known = found.get(version.revision) ?? [];
      found.set(version.revision, known);
      if (known.some((one) => one.instanceId === instanceId)) continue;
      const { generation } = version;
      known.push({ kind: 'put', instanceId, mark: '', content, generation });
    }
  }
  return found;
}

/**
 * A filtered watcher may be the only one to see a put in a hole before it is undone. If a client
 * requested that put, its content gives the revision that wrote it.
 */
function addFilteredPuts(
  puts: Map<number, ChangeRecord[]>,
  wanted: ReadonlySet<number>,
  { watches, writes }: History,
): void {
  const marks = new Set(writes.map(({ mark }) => mark));
  for (const { service, messages } of watches) {
    if (service === undefined) continue;
    for (const change of messages.flatMap(({ changes }) => changes)) {
      const revision = change.kind === 'put' ? versionOf(change.content)?.revision : undefined;
      if (revision === undefined || !wanted.has(revision) || !marks.has(change.mark)) continue;
      const known = puts.get(revision) ?? [];
      puts.set(revision, known);
      if (!known.some(({ instanceId }) => instanceId === change.instanceId)) known.push(change);
    }
  }
}

interface Replay {
  readonly order: RevisionOrder;
  readonly filled: Map<number, ChangeRecord[]>;
  readonly holes: Holes;
  readonly hidden: Holes;
  readonly history: History;
  readonly last: number;
}

interface Tracked {
  readonly content: string;
  readonly mayExpire: boolean;
  /** The revision that wrote the instance. */
  readonly since: number;
  /** The earliest time at which it can have expired; Infinity if unknown. */
  readonly expiresMs: number;
  /** It was definitely present up to this revision. */
  presentAt: number;
}

/**
 * Attributes a vanished instance to a hidden revision if a removal with unknown outcome or an
 * expiry explains it, and a vanished copy to any hole. Otherwise nothing is filled in, and the
 * checkers report it as missing.
 */
function inferRemovals(replay: Replay, states: readonly ReportedState[]): void {
  const { order, filled, history, last } = replay;
  const removals = unknownRemovals(history.writes);
  const sentAt = firstSentAt(history.writes);
  const ttls = new Map(history.writes.map(({ mark, ttlMs }) => [mark, ttlMs]));
  const tracked = new Map<string, Tracked>();
  let at = 0;
  for (const state of states) {
    while (at < Math.min(state.revision, last)) {
      at++;
      for (const change of filled.get(at) ?? order.get(at) ?? []) {
        const ttlMs = change.ttlMs ?? ttls.get(change.mark);
        track(tracked, { ...change, ttlMs }, at, sentAt.get(change.mark));
      }
    }
    for (const [instanceId, one] of tracked) {
      if (state.present.has(instanceId)) {
        one.presentAt = Math.max(one.presentAt, state.revision);
        continue;
      }
      if (!state.showsAbsent(instanceId, one.content)) continue;
      const isCopy = instanceId.includes('@');
      const wanted = isCopy || (removals.get(instanceId) ?? Number.POSITIVE_INFINITY) < state.atMs;
      const candidates = isCopy ? replay.holes : replay.hidden;
      const revision = lastHidden(candidates, one.presentAt, state.revision);
      if (revision === undefined) continue;
      const expired = !wanted;
      if (expired && !mayHaveExpired(order, one, revision, state.atMs)) continue;
      const removed = { kind: 'remove', instanceId, mark: '', content: '', expired } as const;
      filled.get(revision)?.push(removed);
      tracked.delete(instanceId);
    }
  }
}

function track(
  tracked: Map<string, Tracked>,
  change: Omit<ChangeRecord, 'ttlMs'> & { readonly ttlMs: number | undefined },
  revision: number,
  sentMs = Number.POSITIVE_INFINITY,
): void {
  const { kind, instanceId, content, ttlMs } = change;
  if (kind === 'remove') tracked.delete(instanceId);
  else {
    const expiresMs = sentMs + (ttlMs ?? ttlOf(content) ?? Number.POSITIVE_INFINITY);
    // An unknown TTL is treated as a possible lease.
    const mayExpire = ttlMs !== 0;
    tracked.set(instanceId, {
      content,
      mayExpire,
      since: revision,
      expiresMs,
      presentAt: revision,
    });
  }
}

/** An instance can be registered and expire in one hole only if the hole spans its lease. */
function mayHaveExpired(
  order: RevisionOrder,
  one: Tracked,
  revision: number,
  observedMs: number,
): boolean {
  if (!one.mayExpire) return false;
  return observedMs >= one.expiresMs || isSeenBetween(order, one.since, revision);
}

function isSeenBetween(order: RevisionOrder, from: number, to: number): boolean {
  for (let revision = from; revision < to; revision++) if (order.has(revision)) return true;
  return false;
}

function lastHidden(hidden: Holes, after: number, upTo: number): number | undefined {
  const revision = hidden[firstAbove(hidden, upTo) - 1];
  return revision !== undefined && revision > after ? revision : undefined;
}

/** Mark -> when the write was first sent. */
function firstSentAt(writes: readonly WriteRecord[]): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const { mark, invokedAtMs } of writes) {
    found.set(mark, Math.min(invokedAtMs, found.get(mark) ?? invokedAtMs));
  }
  return found;
}

/** Instance -> when its first removal with unknown outcome began. */
function unknownRemovals(writes: readonly WriteRecord[]): ReadonlyMap<string, number> {
  const found = new Map<string, number>();
  for (const { kind, outcome, instanceId, invokedAtMs } of writes) {
    if (kind !== 'deregister' || outcome !== 'unknown') continue;
    found.set(instanceId, Math.min(invokedAtMs, found.get(instanceId) ?? invokedAtMs));
  }
  return found;
}

function contentByMark(history: History): ReadonlyMap<string, string> {
  const contents = new Map<string, string>();
  for (const { messages } of history.watches) {
    for (const { changes } of messages) {
      for (const { kind, mark, content } of changes)
        if (kind === 'put') contents.set(mark, content);
    }
  }
  return contents;
}
