// Runs the chaos clients against three server processes and kills the leader. The recorded history
// must pass every checker, and must fail once a single event is falsified.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import { tempDir } from '../support/disposable.ts';
import type { ClientEvent } from '../support/harness/clients/event.ts';
import { readEvents } from '../support/harness/clients/read-events.ts';
import { historySuffix, runFile, type RunRecord } from '../support/harness/verdict/evidence.ts';
import { historyOf } from '../support/harness/verdict/judge.ts';
import { loadHistory } from '../support/harness/verdict/load-history.ts';
import { checkHistory } from '../support/checkers/check-history.ts';
import { tempDirForAll } from '../support/hooks.ts';
import { recordRun } from './recorded-run.ts';

let events: readonly ClientEvent[] = [];
let run: RunRecord;
let witnessesOf: ReadonlyMap<number, ReadonlySet<string>>;

const directory = tempDirForAll('clients');
beforeAll(async () => {
  run = await recordRun(directory);
  writeFileSync(join(directory, runFile), JSON.stringify(run));
  events = [...(await allOf('reading')), ...(await allOf('writing'))];
  witnessesOf = witnesses();
});

async function allOf(name: string): Promise<readonly ClientEvent[]> {
  const found: ClientEvent[] = [];
  await readEvents(join(directory, `${name}${historySuffix}`), (event) => found.push(event));
  return found;
}

/** Runs the checkers on these events instead of the recorded ones. */
async function violationsOf(history: readonly ClientEvent[]): Promise<readonly string[]> {
  using temp = tempDir('altered');
  const lines = history.map((event) => `${JSON.stringify(event)}\n`).join('');
  writeFileSync(join(temp.path, `all${historySuffix}`), lines);
  writeFileSync(join(temp.path, runFile), JSON.stringify(run));
  const { violations, undecided } = checkHistory(historyOf(await loadHistory(temp.path)));
  expect(undecided).toEqual([]);
  return violations.map(({ guarantee, evidence }) => `${guarantee}: ${evidence}`);
}

type Kind = ClientEvent['kind'];
type Of<K extends Kind> = Extract<ClientEvent, { readonly kind: K }>;

const ofKind = <K extends Kind>(kind: K): readonly Of<K>[] =>
  events.filter((event): event is Of<K> => event.kind === kind);

/** The events with one matching event altered; undefined removes it. */
function altered<K extends Kind>(
  kind: K,
  matches: (event: Of<K>) => boolean,
  alter: (event: Of<K>) => Of<K> | undefined,
): readonly ClientEvent[] {
  const all = ofKind(kind).filter(matches);
  const chosen = defined(all[Math.floor(all.length / 2)], `an event to alter, of ${kind}`);
  return events.flatMap((event) => {
    if (event !== chosen) return [event];
    const other = alter(chosen);
    return other === undefined ? [] : [other];
  });
}

describe('the clients of a chaos run', () => {
  test('record a history in which every guarantee holds', async () => {
    expect(await violationsOf(events)).toEqual([]);
  });

  test('perform every kind of operation', () => {
    const kinds = new Set<string>(events.map(({ kind }) => kind));
    const wanted = [
      'write',
      'read',
      'lookup',
      'beat',
      'keep',
      'watch',
      'message',
      'resumed',
      'stalled',
    ];
    expect(wanted.filter((kind) => !kinds.has(kind))).toEqual([]);
    const writes = ofKind('write').map(({ write }) => write);
    const done = new Set<string>(writes.flatMap(({ kind, outcome }) => [kind, outcome]));
    for (const what of ['register', 'deregister', 'setStatus', 'acknowledged', 'rejected']) {
      expect([...done]).toContain(what);
    }
    expect(writes.some(({ answers }) => answers?.length === 2)).toBe(true);
    expect(writes.some(({ generation = 0, changed }) => generation > 0 && changed)).toBe(true);
    const marks = writes.map(({ mark }) => mark);
    expect(new Set(marks).size).toBeLessThan(marks.length);
    const reads = ofKind('read').map(({ read }) => read);
    expect(new Set(reads.map(({ consistency }) => consistency)).size).toBe(3);
    expect(reads.some(({ client }) => client.includes('herd'))).toBe(true);
    expect(reads.some(({ client }) => client.includes('walker'))).toBe(true);
    expect(reads.some(({ minRevision }) => minRevision > 0)).toBe(true);
    const changes = ofKind('message').flatMap(({ message }) => message.changes);
    expect(changes.some(({ expired }) => expired === true)).toBe(true);
  });

  test('do not claim continuous heartbeats across their own stall (G9)', () => {
    const stall = defined(
      ofKind('stalled').find(({ fromMs, toMs }) => toMs - fromMs > 700),
      'the pause of the clients was noticed',
    );
    const keeps = ofKind('keep').map(({ keep }) => keep);
    expect(keeps.filter(({ fromMs, toMs }) => fromMs < stall.fromMs && toMs >= stall.toMs)).toEqual(
      [],
    );
    expect(keeps.some(({ fromMs }) => fromMs >= stall.toMs)).toBe(true);
  });

  test('send heartbeats to every node at least three times per TTL (G9)', () => {
    const beats = ofKind('beat').map(({ beat }) => beat);
    for (const { instanceId, fromMs, toMs } of ofKind('keep').map(({ keep }) => keep)) {
      const sent = beats
        .filter((beat) => beat.instanceId === instanceId && beat.sentAtMs >= fromMs - 1)
        .map(({ sentAtMs }) => sentAtMs)
        .toSorted((a, b) => a - b);
      const rounds = sent.filter((_, at) => at % 3 === 2 && (sent[at] ?? 0) <= toMs + 5);
      const pauses = rounds.slice(1).map((atMs, at) => atMs - (rounds[at] ?? 0));
      expect(Math.max(0, ...pauses)).toBeLessThan(2000 / 3);
    }
  });
});

const changedWrite = ({ write }: Of<'write'>): boolean =>
  write.kind === 'register' && write.outcome === 'acknowledged' && write.changed;
/**
 * The unfiltered watchers that saw each revision individually. Other revisions are inferred, so a
 * falsified event in them cannot always be detected.
 */
function witnesses(): ReadonlyMap<number, ReadonlySet<string>> {
  const last = new Map<string, number>();
  const found = new Map<number, Set<string>>();
  for (const { message, watcher } of ofKind('message')) {
    const { revision, reset, changes } = message;
    if (!reset && changes.length > 0 && last.get(watcher) === revision - 1) {
      found.set(revision, (found.get(revision) ?? new Set()).add(watcher));
    }
    last.set(watcher, revision);
  }
  return found;
}

const ENOUGH_WITNESSES = 3;
const isWitnessed = (revision: number): boolean =>
  (witnessesOf.get(revision)?.size ?? 0) >= ENOUGH_WITNESSES;
/** A write whose revision has enough witnesses and whose mark no other write shares. */
const isWitnessedWrite = (event: Of<'write'>): boolean =>
  changedWrite(event) &&
  isWitnessed(event.write.revision) &&
  ofKind('write').filter(({ write }) => write.mark === event.write.mark).length === 1;
const READER = 'reading.watcher0';
const oneChange = ({ message, watcher }: Of<'message'>): boolean =>
  watcher === READER &&
  !message.reset &&
  message.changes.length === 1 &&
  isWitnessed(message.revision);

/** The next message must concern another instance, or the two could pass as one merged message. */
function isMissed(event: Of<'message'>): boolean {
  const messages = ofKind('message').filter(({ watcher }) => watcher === READER);
  const next = messages[messages.indexOf(event) + 1]?.message;
  if (next === undefined || next.reset || !oneChange(event)) return false;
  const [change] = event.message.changes;
  return !next.changes.some(({ instanceId }) => instanceId === change?.instanceId);
}

describe('a history with a falsified event', () => {
  test.for([
    {
      what: 'an applied write that is reported as rejected',
      guarantee: 'G3',
      alter: () =>
        altered('write', isWitnessedWrite, (event) => ({
          ...event,
          write: { ...event.write, outcome: 'rejected', revision: 0, changed: false },
        })),
    },
    {
      what: 'an acknowledgement at another revision',
      guarantee: 'G1',
      alter: () =>
        altered('write', isWitnessedWrite, (event) => ({
          ...event,
          write: { ...event.write, revision: event.write.revision + 1 },
        })),
    },
    {
      what: 'a retry with a different response',
      guarantee: 'G4',
      alter: () =>
        altered(
          'write',
          ({ write }) => write.answers?.length === 2,
          (event) => ({ ...event, write: { ...event.write, answers: ['one', 'other'] } }),
        ),
    },
    {
      what: 'a message that was never delivered',
      guarantee: 'G5',
      alter: () => altered('message', isMissed, () => undefined),
    },
    {
      what: 'a message whose revision is one too high',
      guarantee: 'G5',
      alter: () =>
        altered('message', isMissed, (event) => ({
          ...event,
          message: { ...event.message, revision: event.message.revision + 1 },
        })),
    },
    {
      what: 'a list that lost an instance',
      guarantee: 'G2',
      alter: () =>
        altered(
          'read',
          ({ read }) => read.instances.length > 1 && isWitnessed(read.revision),
          (event) => ({
            ...event,
            read: { ...event.read, instances: event.read.instances.slice(1) },
          }),
        ),
    },
    {
      // Alter all of them, because a single one might match a slightly earlier state.
      what: 'DNS responses that omit an instance',
      guarantee: 'DNS',
      alter: () =>
        events.map((event) => {
          if (event.kind !== 'lookup' || event.lookup.virtual) return event;
          const { records } = event.lookup;
          if (records.length < 3) return event;
          return { ...event, lookup: { ...event.lookup, records: records.slice(1) } };
        }),
    },
    {
      what: 'a read below its minimum revision',
      guarantee: 'G11',
      alter: () =>
        altered(
          'read',
          ({ read }) => read.minRevision > 0,
          (event) => ({
            ...event,
            read: { ...event.read, minRevision: event.read.revision + 1 },
          }),
        ),
    },
    {
      what: 'an expiry despite continuous heartbeats',
      guarantee: 'G9',
      alter: () => {
        const gone = ofKind('message').flatMap(({ message }) => message.changes);
        const expired = new Set(gone.filter((one) => one.expired).map((one) => one.instanceId));
        return altered(
          'keep',
          ({ keep }) => expired.has(keep.instanceId),
          (event) => ({ ...event, keep: { ...event.keep, toMs: event.keep.toMs + 60_000 } }),
        );
      },
    },
  ] as const)('is detected: $what ($guarantee)', async ({ guarantee, alter }) => {
    const found = await violationsOf(alter());
    expect(found.map((violation) => violation.split(':')[0])).toContain(guarantee);
  });

  test('is reported as incomplete if its last line is truncated', async () => {
    const file = join(directory, `writing${historySuffix}`);
    const cut = join(directory, 'cut.jsonl');
    writeFileSync(cut, readFileSync(file, 'utf8').slice(0, -20));
    const intact = await readEvents(file, () => undefined);
    const end = await readEvents(cut, (event) => expect(event.kind).toBeTypeOf('string'));
    expect(end).toEqual({ lines: intact.lines - 1, cutShort: true });
  });
});
