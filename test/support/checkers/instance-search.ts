// Checker B: a per-instance linearizability search that ignores revisions (Wing and Gong, in Lowe's
// just-in-time form). An operation may take effect at any time between its call and its response.
// One without a response may take effect at any time after its call, or never.
import type { History, ReadRecord, Violation, WriteEffect, WriteRecord } from './history.ts';
import type { WriteOutcome } from './write-outcomes.ts';

interface State {
  /** Mark and lifecycle, undefined while not registered. */
  readonly value: string | undefined;
  readonly mayExpire: boolean;
  /** The instance was removed during maintenance, which applies again when it re-registers. */
  readonly inMaintenance: boolean;
  /** Whether that override may be dropped. */
  readonly forgets: boolean;
}

type Step =
  | { readonly kind: 'read'; readonly value: string | undefined }
  | { readonly kind: 'write'; readonly effect: WriteEffect; readonly answered: boolean };

interface Operation {
  readonly step: Step;
  readonly calledAtMs: number;
  /** The latest time at which the operation can take effect; Infinity if unbounded. */
  readonly returnedAtMs: number;
  readonly source: WriteRecord | ReadRecord;
}

/** A search state: the instance's state and a bit set of the open operations already applied. */
interface Configuration {
  readonly state: State;
  readonly answered: number;
  readonly unanswered: number;
}

/** An operation that was called and has not returned. */
interface Open {
  readonly step: Step;
  readonly answered: boolean;
  readonly bit: number;
}

/** Beyond this limit the search gives up and reports the instance as undecided. */
const MAX_CONFIGURATIONS = 20_000;
/** The maximum number of concurrently open operations, with or without a response. */
const MAX_OPEN = 30;
const MAINTENANCE = ' maintenance';
const ABSENT = { value: undefined, mayExpire: false, inMaintenance: false } as const;

export interface SearchVerdict {
  readonly violations: readonly Violation[];
  /** Instances for which the search gave up. */
  readonly undecided: readonly string[];
}

/** `outcomeOf` bounds writes with unknown outcome. Without it they may take effect at any time. */
export function searchInstances(
  history: History,
  outcomeOf: (write: WriteRecord) => WriteOutcome = () => UNBOUNDED,
): SearchVerdict {
  const violations: Violation[] = [];
  const undecided: string[] = [];
  const writes = writesByInstance(history);
  const reads = readsByInstance(history);
  // One instance at a time, because a long history would not fit into memory.
  for (const instanceId of new Set([...writes.keys(), ...reads.one.keys()])) {
    const own = writes.get(instanceId) ?? [];
    const firstMs = own.reduce(
      (first, { invokedAtMs }) => Math.min(first, invokedAtMs),
      Number.POSITIVE_INFINITY,
    );
    // A read that finds the instance absent before its first write needs no explanation.
    const seen = reads.all.filter(
      ({ returnedAtMs, values }) => returnedAtMs >= firstMs || values.has(instanceId),
    );
    const operations = [
      ...own.flatMap((write) => writeOperation(write, outcomeOf)),
      ...seen.map((read) => readOperation(read, instanceId)),
      ...(reads.one.get(instanceId) ?? []).map((read) => readOperation(read, instanceId)),
    ];
    const forgets = history.forgotten?.has(instanceId) === true;
    const verdict = search(operations, { ...ABSENT, forgets });
    if (verdict === 'undecided') undecided.push(instanceId);
    else if (verdict !== undefined) {
      const evidence = `no order of the operations on ${instanceId} explains ${describe(verdict)}`;
      violations.push({ guarantee: 'G2', evidence });
    }
  }
  return { violations, undecided };
}

const UNBOUNDED: WriteOutcome = { happened: 'perhaps', byMs: Number.POSITIVE_INFINITY };

function writesByInstance({ writes }: History): ReadonlyMap<string, readonly WriteRecord[]> {
  const withEffect = writes.filter(({ effect }) => effect !== undefined);
  return Map.groupBy(withEffect, ({ instanceId }) => instanceId);
}

/** Collects the linearizable reads of all instances and of single instances. */
function readsByInstance({ reads = [] }: History): {
  readonly all: readonly ReadRecord[];
  readonly one: ReadonlyMap<string, readonly ReadRecord[]>;
} {
  const all: ReadRecord[] = [];
  const one = new Map<string, ReadRecord[]>();
  for (const read of reads) {
    const { consistency, service, instanceId } = read;
    if (consistency !== 'linearizable' || service !== undefined) continue;
    const known = instanceId === undefined ? all : one.get(instanceId);
    if (known !== undefined) known.push(read);
    else if (instanceId !== undefined) one.set(instanceId, [read]);
  }
  return { all, one };
}

function writeOperation(
  write: WriteRecord,
  outcomeOf: (write: WriteRecord) => WriteOutcome,
): readonly Operation[] {
  const { effect, outcome, invokedAtMs, returnedAtMs } = write;
  if (effect === undefined || outcome === 'rejected') return [];
  const resolved: WriteOutcome =
    outcome === 'acknowledged' ? { happened: 'yes', byMs: returnedAtMs } : outcomeOf(write);
  if (resolved.happened === 'no') return [];
  const step = { kind: 'write', effect, answered: resolved.happened === 'yes' } as const;
  return [{ step, calledAtMs: invokedAtMs, returnedAtMs: resolved.byMs, source: write }];
}

function readOperation(read: ReadRecord, instanceId: string): Operation {
  const step = { kind: 'read', value: read.values.get(instanceId) } as const;
  const { invokedAtMs: calledAtMs, returnedAtMs } = read;
  return { step, calledAtMs, returnedAtMs, source: read };
}

function describe({ step, source, returnedAtMs }: Operation): string {
  if ('mark' in source) return `${source.kind} ${source.mark}`;
  const value = step.kind === 'read' ? step.value : undefined;
  return `the response "${value ?? 'nothing'}" to ${source.client} at ${returnedAtMs.toFixed(1)} ms`;
}

/** The first operation that cannot be explained; undefined when all can. */
function search(
  operations: readonly Operation[],
  state: State,
): Operation | 'undecided' | undefined {
  const events = operations.flatMap((operation) => [
    { atMs: operation.calledAtMs, operation, returns: false },
    { atMs: operation.returnedAtMs, operation, returns: true },
  ]);
  // At equal times calls sort first, so that adjacent operations may overlap.
  events.sort((a, b) => a.atMs - b.atMs || Number(a.returns) - Number(b.returns));
  const open = new Map<Operation, Open>();
  let configurations: readonly Configuration[] = [{ state, answered: 0, unanswered: 0 }];
  for (const { atMs, operation, returns } of events) {
    if (atMs === Number.POSITIVE_INFINITY) break;
    if (!returns) {
      const called = allocateBit(operation, open);
      if (called === undefined) return 'undecided';
      open.set(operation, called);
      if (called.answered) configurations = configurations.map((one) => withReads(one, [called]));
      continue;
    }
    const due = open.get(operation);
    if (due === undefined) return 'undecided';
    const reached = explain(configurations, [...open.values()], due);
    if (reached === undefined) return 'undecided';
    if (reached.length === 0) return operation;
    open.delete(operation);
    configurations = reached;
  }
  return undefined;
}

function allocateBit({ step }: Operation, open: ReadonlyMap<Operation, Open>): Open | undefined {
  const answered = step.kind === 'read' || step.answered;
  let taken = 0;
  for (const other of open.values()) if (other.answered === answered) taken |= other.bit;
  for (let at = 0; at < MAX_OPEN; at++) {
    const bit = 1 << at;
    if ((taken & bit) === 0) return { step, answered, bit };
  }
  return undefined;
}

/**
 * Returns the configurations possible when `due` returns: those in which it took effect and, if it
 * got no response, those in which it never will. Returns undefined if there are too many.
 */
function explain(
  from: readonly Configuration[],
  open: readonly Open[],
  due: Open,
): readonly Configuration[] | undefined {
  if (due.answered && from.every(({ answered }) => (answered & due.bit) !== 0)) {
    return from.map((one) => ({ ...one, answered: one.answered & ~due.bit }));
  }
  const seen = new Frontier();
  const reached = new Frontier();
  const waiting = from.filter((one) => seen.add(one));
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    if (seen.size > MAX_CONFIGURATIONS) return undefined;
    if (!due.answered) reached.add({ ...next, unanswered: next.unanswered & ~due.bit });
    else if ((next.answered & due.bit) !== 0) {
      reached.add({ ...next, answered: next.answered & ~due.bit });
      continue;
    }
    for (const one of successors(next, open)) {
      const marked = withReads(one, open);
      if (seen.add(marked)) waiting.push(marked);
    }
  }
  return reached.all();
}

/** Reads change nothing, so every open read that matches the state is applied eagerly. */
function withReads(from: Configuration, open: readonly Open[]): Configuration {
  let { answered } = from;
  for (const { step, bit } of open) {
    if (step.kind === 'read' && step.value === from.state.value) answered |= bit;
  }
  return { ...from, answered };
}

function successors(from: Configuration, open: readonly Open[]): readonly Configuration[] {
  const found: Configuration[] = [];
  // The registry may expire the instance.
  if (from.state.mayExpire && from.state.value !== undefined)
    found.push({ ...from, state: removed(from.state) });
  if (from.state.forgets && from.state.inMaintenance)
    found.push({ ...from, state: { ...from.state, inMaintenance: false } });
  for (const { step, answered, bit } of open) {
    const done = answered ? from.answered : from.unanswered;
    if (step.kind === 'read' || (done & bit) !== 0) continue;
    const state = afterWrite(from.state, step);
    if (state === undefined) continue;
    found.push({
      state,
      answered: answered ? from.answered | bit : from.answered,
      unanswered: answered ? from.unanswered : from.unanswered | bit,
    });
  }
  return found;
}

/**
 * A set of configurations without dominated ones. A configuration dominates an otherwise equal one
 * that has applied more optional operations.
 */
class Frontier {
  readonly #byKey = new Map<string, Configuration[]>();
  size = 0;

  /** Returns false if the configuration is dominated. */
  add(one: Configuration): boolean {
    const key = `${one.state.value ?? ''}|${one.state.mayExpire}|${one.state.inMaintenance}|${one.answered}`;
    const known = this.#byKey.get(key) ?? [];
    if (known.some((other) => (other.unanswered & ~one.unanswered) === 0)) return false;
    const kept = known.filter((other) => (one.unanswered & ~other.unanswered) !== 0);
    this.size += 1 + kept.length - known.length;
    this.#byKey.set(key, [...kept, one]);
    return true;
  }

  all(): readonly Configuration[] {
    return [...this.#byKey.values()].flat();
  }
}

const maintenanceOf = (value: string | undefined): string =>
  value?.endsWith(MAINTENANCE) === true ? MAINTENANCE : '';

/** The operator's override outlives the instance. */
const removed = (state: State): State => ({
  ...state,
  ...ABSENT,
  inMaintenance: hasOverride(state),
});

const hasOverride = ({ value, inMaintenance }: State): boolean =>
  value === undefined ? inMaintenance : maintenanceOf(value) !== '';

function afterWrite(
  state: State,
  { effect, answered }: Extract<Step, { readonly kind: 'write' }>,
): State | undefined {
  const exists = state.value !== undefined;
  switch (effect.kind) {
    case 'put': {
      // Maintenance is an operator override and survives re-registration.
      const value = `${effect.mark} ${effect.lifecycle}${hasOverride(state) ? MAINTENANCE : ''}`;
      return { ...state, value, mayExpire: effect.mayExpire, inMaintenance: false };
    }
    case 'remove':
      return effect.existed === undefined || effect.existed === exists ? removed(state) : undefined;
    case 'lifecycle': {
      if (state.value === undefined) return answered ? undefined : state;
      const [mark = ''] = state.value.split(' ');
      return { ...state, value: `${mark} ${effect.lifecycle}${maintenanceOf(state.value)}` };
    }
    case 'maintenance': {
      if (state.value === undefined) {
        if (state.inMaintenance) return { ...state, inMaintenance: effect.on };
        return answered ? undefined : state;
      }
      const [mark = '', lifecycle = ''] = state.value.split(' ');
      return { ...state, value: `${mark} ${lifecycle}${effect.on ? MAINTENANCE : ''}` };
    }
  }
}
