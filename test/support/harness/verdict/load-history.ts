// Loads a chaos run's run.json and client histories. Most of a long history is identical changes
// sent to many watchers, so changes are interned.
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type {
  HeartbeatRecord,
  ChangeRecord,
  DrainRecord,
  FinalList,
  KeepAliveRecord,
  KillRecord,
  LookupRecord,
  ReadRecord,
  ResolvedRecord,
  UpDownRecord,
  WatchMessageRecord,
  WriteRecord,
} from '../../checkers/history.ts';
import type { ClientEvent, ReadLine } from '../clients/event.ts';
import { readEvents } from '../clients/read-events.ts';
import { Absences } from './absences.ts';
import { historySuffix, runFile, type RunRecord } from './evidence.ts';

/** All messages of one watcher, from any client process. */
interface LoadedWatch {
  readonly watcher: string;
  readonly service: string | undefined;
  readonly openedAtMs: number;
  readonly messages: WatchMessageRecord[];
  /** Set only for an acknowledging watcher. */
  readonly absences: Absences | undefined;
}

export interface LoadedRun {
  readonly directory: string;
  readonly run: RunRecord;
  readonly finals: readonly FinalList[];
  readonly writes: readonly WriteRecord[];
  readonly reads: readonly ReadRecord[];
  readonly failedReads: readonly { readonly atMs: number; readonly code: string }[];
  readonly beats: readonly HeartbeatRecord[];
  readonly keeps: readonly KeepAliveRecord[];
  readonly kills: readonly KillRecord[];
  readonly drains: readonly DrainRecord[];
  readonly resolved: readonly ResolvedRecord[];
  readonly served: readonly UpDownRecord[];
  readonly lookups: readonly LookupRecord[];
  readonly watches: readonly LoadedWatch[];
  readonly resumes: readonly { readonly atMs: number; readonly watcher: string }[];
  readonly stalls: readonly { readonly fromMs: number; readonly toMs: number }[];
  /** Histories with a partial last line, because their process was killed. */
  readonly cutShort: readonly string[];
  readonly events: number;
}

/**
 * Rejects if run.json or all histories are missing, or if any line but a file's last is invalid.
 */
export async function loadHistory(directory: string): Promise<LoadedRun> {
  const run = JSON.parse(await readFile(join(directory, runFile), 'utf8')) as RunRecord;
  const names = (await readdir(directory)).filter((name) => name.endsWith(historySuffix));
  if (names.length === 0) throw new Error(`no file in ${directory} ends with ${historySuffix}`);
  const collector = new Collector();
  const cutShort: string[] = [];
  let events = 0;
  for (const name of names.toSorted()) {
    const end = await readEvents(join(directory, name), (event) => collector.add(event));
    if (end.cutShort) cutShort.push(name);
    events += end.lines;
  }
  const { writes, reads, failedReads, beats, keeps, kills, drains } = collector;
  const { resolved, served, lookups, resumes, stalls } = collector;
  const watches = [...collector.watches.values()];
  const finals = run.finals.map((one) => ({ ...one, instances: new Map(one.instances) }));
  return {
    directory,
    run,
    finals,
    writes,
    reads,
    failedReads,
    beats,
    keeps,
    kills,
    drains,
    resolved,
    served,
    lookups,
    watches,
    resumes,
    stalls,
    cutShort,
    events,
  };
}

type OpenedWatch = Extract<ClientEvent, { readonly kind: 'watch' }>;

/** Collects events into the checkers' input. */
export class Collector {
  readonly writes: WriteRecord[] = [];
  readonly reads: ReadRecord[] = [];
  readonly failedReads: { readonly atMs: number; readonly code: string }[] = [];
  readonly beats: HeartbeatRecord[] = [];
  readonly keeps: KeepAliveRecord[] = [];
  readonly kills: KillRecord[] = [];
  readonly drains: DrainRecord[] = [];
  readonly resolved: ResolvedRecord[] = [];
  readonly served: UpDownRecord[] = [];
  readonly lookups: LookupRecord[] = [];
  readonly watches = new Map<string, LoadedWatch>();
  readonly resumes: { readonly atMs: number; readonly watcher: string }[] = [];
  readonly stalls: { readonly fromMs: number; readonly toMs: number }[] = [];
  readonly #interner = new ChangeInterner();

  add(event: ClientEvent): void {
    switch (event.kind) {
      case 'write':
        this.writes.push(event.write);
        return;
      case 'read':
        this.reads.push(this.#read(event.read));
        return;
      case 'readFailed':
        this.failedReads.push({ atMs: event.atMs, code: event.code });
        return;
      case 'beat':
        this.beats.push(event.beat);
        return;
      case 'keep':
        this.keeps.push(event.keep);
        return;
      case 'kill':
        this.kills.push(event.kill);
        return;
      case 'drain':
        this.drains.push(event.drain);
        return;
      case 'resolved':
        this.resolved.push(event.resolved);
        return;
      case 'served':
        this.served.push(event.served);
        return;
      case 'lookup':
        this.lookups.push(event.lookup);
        return;
      case 'watch':
        this.#open(event);
        return;
      case 'left':
        this.watches.get(event.watcher)?.absences?.onLeave(event);
        return;
      case 'message':
        this.#message(event.watcher, event.message);
        return;
      case 'resumed':
        this.resumes.push({ atMs: event.atMs, watcher: event.watcher });
        return;
      case 'stalled':
        this.stalls.push({ fromMs: event.fromMs, toMs: event.toMs });
    }
  }

  #open({ watcher, service, atMs, acknowledges }: OpenedWatch): void {
    if (this.watches.has(watcher)) throw new Error(`two watchers are named ${watcher}`);
    const absences = acknowledges === true ? new Absences() : undefined;
    this.watches.set(watcher, { watcher, service, openedAtMs: atMs, messages: [], absences });
  }

  #message(watcher: string, message: WatchMessageRecord): void {
    const watch = this.watches.get(watcher);
    if (watch === undefined) throw new Error(`${watcher} received a message before it opened`);
    const { atMs, revision, reset, more } = message;
    watch.absences?.onMessage(atMs);
    const unfiltered = watch.service === undefined && !reset;
    const changes = this.#interner.of(message.changes, unfiltered ? revision : undefined);
    watch.messages.push({ atMs, revision, reset, more, changes });
  }

  #read(line: ReadLine): ReadRecord {
    const instances = new Map<string, string>();
    for (const [id, content] of line.instances) {
      instances.set(id, this.#interner.content(id, content));
    }
    const values = new Map<string, string>();
    for (const [id, value] of line.values) values.set(id, this.#interner.value(id, value));
    return { ...line, instances, values };
  }
}

/** Interns changes and strings. Watchers receive the same ones at about the same time. */
class ChangeInterner {
  /** Revision -> the changes as first received by an unfiltered watcher. */
  readonly #groups = new Map<number, readonly ChangeRecord[]>();
  /** Instance -> its most recent change. */
  readonly #latest = new Map<string, ChangeRecord>();
  readonly #values = new Map<string, string>();

  of(changes: readonly ChangeRecord[], revision: number | undefined): readonly ChangeRecord[] {
    if (changes.length === 0) return NO_CHANGES;
    const known = revision === undefined ? undefined : this.#groups.get(revision);
    if (known !== undefined && sameGroup(known, changes)) return known;
    const shared = changes.map((change) => {
      const latest = this.#latest.get(change.instanceId);
      if (latest !== undefined && same(latest, change)) return latest;
      this.#latest.set(change.instanceId, change);
      return change;
    });
    if (revision !== undefined && known === undefined) this.#groups.set(revision, shared);
    return shared;
  }

  content(instanceId: string, content: string): string {
    const latest = this.#latest.get(instanceId);
    return latest?.content === content ? latest.content : content;
  }

  value(instanceId: string, value: string): string {
    const latest = this.#values.get(instanceId);
    if (latest === value) return latest;
    this.#values.set(instanceId, value);
    return value;
  }
}

const NO_CHANGES: readonly ChangeRecord[] = [];

const sameGroup = (some: readonly ChangeRecord[], others: readonly ChangeRecord[]): boolean =>
  some.length === others.length &&
  some.every((one, at) => {
    const other = others[at];
    return other !== undefined && same(one, other);
  });

const same = (one: ChangeRecord, other: ChangeRecord): boolean =>
  one.kind === other.kind &&
  one.instanceId === other.instanceId &&
  one.mark === other.mark &&
  one.content === other.content &&
  one.generation === other.generation &&
  one.ttlMs === other.ttlMs &&
  one.expired === other.expired &&
  one.actor === other.actor;
