// Mutations that make a valid history violate one guarantee, at a position chosen by a seed. A
// mutation returns undefined if the history has no suitable position.
import type { Random } from '../../../src/shared/lib/random.ts';
import type {
  ChangeRecord,
  History,
  ReadRecord,
  WatchMessageRecord,
  WriteRecord,
} from './history.ts';

export interface Mutation {
  readonly name: string;
  readonly guarantee: string;
  readonly mutate: (history: History, random: Random) => History | undefined;
}

/** Picks a matching element and returns it with its index. */
function pick<T>(
  from: readonly T[],
  random: Random,
  matches: (one: T, at: number) => boolean,
): { readonly one: T; readonly at: number } | undefined {
  const matching = from.flatMap((one, at) => (matches(one, at) ? [{ one, at }] : []));
  return matching[random.integer(0, Math.max(1, matching.length))];
}

type Messages = readonly WatchMessageRecord[];

/** Alters the messages of the first watcher, which receives every revision individually. */
const mutateWatch =
  (
    matches: (messages: Messages, at: number) => boolean,
    alter: (all: Messages, at: number) => Messages,
  ) =>
  (history: History, random: Random): History | undefined => {
    const [watch, ...others] = history.watches;
    const { messages } = watch ?? { messages: [] };
    const found = pick(messages, random, (_, at) => isPlain(messages, at) && matches(messages, at));
    if (watch === undefined || found === undefined) return undefined;
    return { ...history, watches: [{ ...watch, messages: alter(messages, found.at) }, ...others] };
  };

/**
 * Whether the message is neither part of a reset nor followed by one, which would mask a change.
 */
const isPlain = (messages: Messages, at: number): boolean =>
  messages[at]?.reset === false &&
  messages[at - 1]?.more === false &&
  messages[at + 1]?.reset !== true;

const isLast = (messages: Messages, at: number): boolean => at === messages.length - 1;
const changeAt = (messages: Messages, at: number): ChangeRecord | undefined =>
  messages[at]?.changes[0];
/** Whether the next message concerns another instance and so cannot mask a change to this one. */
const isIsolated = (messages: Messages, at: number): boolean =>
  !isLast(messages, at) &&
  changeAt(messages, at)?.instanceId !== changeAt(messages, at + 1)?.instanceId;

const mutateWrite =
  (matches: (write: WriteRecord) => boolean, alter: (write: WriteRecord) => Partial<WriteRecord>) =>
  (history: History, random: Random): History | undefined => {
    const found = pick(history.writes, random, matches);
    if (found === undefined) return undefined;
    const writes = history.writes.with(found.at, { ...found.one, ...alter(found.one) });
    return { ...history, writes };
  };

const tookEffect = ({ outcome, changed }: WriteRecord): boolean =>
  outcome === 'acknowledged' && changed;

const mutateRead =
  (matches: (read: ReadRecord) => boolean, alter: (read: ReadRecord) => Partial<ReadRecord>) =>
  (history: History, random: Random): History | undefined => {
    const { reads = [] } = history;
    const found = pick(reads, random, matches);
    if (found === undefined) return undefined;
    return { ...history, reads: reads.with(found.at, { ...found.one, ...alter(found.one) }) };
  };

const isFullList = ({ instanceId, service, instances }: ReadRecord): boolean =>
  instanceId === undefined && service === undefined && instances.size > 0;
const withoutFirst = <V>(map: ReadonlyMap<string, V>): ReadonlyMap<string, V> =>
  new Map([...map].slice(1));

/** The revision of an expiry, and of the registration it ended. */
function pickExpiry(history: History, random: Random): (ChangeRecord & { at: number }) | undefined {
  const messages = history.watches[0]?.messages ?? [];
  const found = pick(messages, random, ({ changes }) => changes[0]?.expired === true);
  const change = found?.one.changes[0];
  return found === undefined || change === undefined
    ? undefined
    : { ...change, at: found.one.revision };
}

function expireEarly(history: History, random: Random): History | undefined {
  const expiry = pickExpiry(history, random);
  const { leases } = history;
  if (expiry === undefined || leases === undefined) return undefined;
  const { appliedAtMs } = leases;
  const atMs = (appliedAtMs[expiry.at - 1] ?? 0) - 200;
  return { ...history, leases: { ...leases, appliedAtMs: appliedAtMs.with(expiry.at - 1, atMs) } };
}

function claimKeptAlive(history: History, random: Random): History | undefined {
  const expiry = pickExpiry(history, random);
  const { leases } = history;
  if (expiry === undefined || leases === undefined) return undefined;
  const keep = { instanceId: expiry.instanceId, fromMs: 0, toMs: 1e9 };
  return { ...history, leases: { ...leases, keeps: [...leases.keeps, keep] } };
}

/** Extends the stable period, so that leased instances outlive their last heartbeat. */
function outliveLease(history: History): History | undefined {
  const { leases, finals } = history;
  const leased = new Set(
    history.writes.flatMap(({ instanceId, effect, outcome }) =>
      effect?.kind === 'put' && effect.mayExpire && outcome !== 'rejected'
        ? [`${instanceId} ${effect.mark} `]
        : [],
    ),
  );
  const remains = [...(finals[0]?.instances ?? [])].some(([id, content]) =>
    leased.has(`${id} ${content.split(' ')[4]} `),
  );
  if (leases?.stable === undefined || !remains) return undefined;
  const { fromMs } = leases.stable;
  return { ...history, leases: { ...leases, stable: { fromMs, toMs: fromMs + 10_000 } } };
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a message is lost',
    guarantee: 'G5',
    mutate: mutateWatch(isIsolated, (all, at) => all.toSpliced(at, 1)),
  },
  {
    name: 'a message is duplicated',
    guarantee: 'G5',
    mutate: mutateWatch(
      (all, at) => (all[at]?.changes.length ?? 0) > 0,
      (all, at) => all.toSpliced(at, 0, ...all.slice(at, at + 1)),
    ),
  },
  {
    name: 'two messages are swapped',
    guarantee: 'G5',
    mutate: mutateWatch(isIsolated, (all, at) => [
      ...all.slice(0, at),
      ...all.slice(at, at + 2).toReversed(),
      ...all.slice(at + 2),
    ]),
  },
  {
    name: 'a message has wrong content',
    guarantee: 'G5',
    mutate: mutateWatch(
      (all, at) => changeAt(all, at)?.kind === 'put',
      (all, at) =>
        all.map((one, position) =>
          position === at
            ? { ...one, changes: one.changes.map((change) => ({ ...change, content: 'no' })) }
            : one,
        ),
    ),
  },
  {
    name: 'a stream ends early',
    guarantee: 'G6',
    mutate: mutateWatch(
      (all, at) => all.length > 2 && isLast(all, at),
      (all) => all.slice(0, -1),
    ),
  },
  {
    name: 'an acknowledged write has the wrong revision',
    guarantee: 'G1',
    mutate: mutateWrite(tookEffect, ({ revision }) => ({ revision: revision - 1 })),
  },
  {
    name: 'a write that took effect was rejected',
    guarantee: 'G3',
    mutate: mutateWrite(tookEffect, () => ({ outcome: 'rejected', changed: false, revision: 0 })),
  },
  {
    name: 'a retry gets a different response',
    guarantee: 'G4',
    mutate: mutateWrite(tookEffect, ({ answers = [] }) => ({
      answers: [...answers, 'other', 'x'],
    })),
  },
  {
    name: 'a write acts on the wrong generation',
    guarantee: 'G10',
    mutate: mutateWrite(
      (write) => tookEffect(write) && write.generation !== undefined,
      ({ generation = 0 }) => ({ generation: generation + 1 }),
    ),
  },
  {
    name: 'a read misses an instance',
    guarantee: 'G2',
    mutate: mutateRead(isFullList, ({ instances }) => ({ instances: withoutFirst(instances) })),
  },
  {
    name: 'a linearizable read is stale',
    guarantee: 'G2',
    mutate: mutateRead(
      ({ consistency, revision }) => consistency === 'linearizable' && revision > 40,
      () => ({ revision: 0, minRevision: 0, instances: new Map() }),
    ),
  },
  {
    name: 'a value that was never written is read',
    guarantee: 'G2',
    mutate: mutateRead(
      (read) => isFullList(read) && read.consistency === 'linearizable' && read.values.size > 0,
      ({ values }) => ({
        values: new Map([...values].map(([id]) => [id, 'never serving'] as const)),
      }),
    ),
  },
  {
    name: 'a session reads below its minimum revision',
    guarantee: 'G11',
    mutate: mutateRead(
      () => true,
      ({ revision }) => ({ minRevision: revision + 1 }),
    ),
  },
  {
    name: 'a node ends without an instance',
    guarantee: 'G12',
    mutate: (history) => {
      const [first, ...others] = history.finals;
      if (first === undefined || first.instances.size === 0) return undefined;
      const finals = [{ ...first, instances: withoutFirst(first.instances) }, ...others];
      return { ...history, finals };
    },
  },
  { name: 'an instance is expired early', guarantee: 'G7', mutate: expireEarly },
  { name: 'an instance outlives its lease', guarantee: 'G8', mutate: outliveLease },
  { name: 'an instance expires despite heartbeats', guarantee: 'G9', mutate: claimKeptAlive },
];
