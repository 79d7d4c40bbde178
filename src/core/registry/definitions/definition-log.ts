// The audit log of service definitions. It is separate from the instance audit log (the journal),
// because writing a definition may change no instance.
import {
  type DefinitionChange,
  definitionChangeKey,
  loadChange,
  storeChange,
} from '../codec/definition-codec.ts';
import {
  addRecord,
  deleteRecord,
  type RecordHash,
  type RecordTracker,
  hashLoadedRecord,
} from '../record-tracker.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
const RETAINED_CHANGES = 1000;

interface LoggedChange extends RecordHash {
  readonly key: string;
  readonly change: DefinitionChange;
}

/** Oldest first. */
export type DefinitionLog = LoggedChange[];

export function logChange(
  log: DefinitionLog,
  tracker: RecordTracker,
  fields: Omit<DefinitionChange, 'sequence'>,
): void {
  const change = { ...fields, sequence: (log.at(-1)?.change.sequence ?? 0) + 1 };
  const key = definitionChangeKey(change.sequence);
  log.push({ key, change, ...addRecord(tracker, key, storeChange(change)) });
  const evicted = log.length > RETAINED_CHANGES ? log.shift() : undefined;
  if (evicted !== undefined)
    deleteRecord(tracker, evicted.key, evicted, storeChange(evicted.change));
}

/**
 * An upper bound on the versions that definitions with this name have had. No version exceeds the
 * sequence number of its change, so the number of evicted changes bounds the versions in those.
 */
export function highestVersion(log: DefinitionLog, namespace: string, name: string): number {
  let highest = (log[0]?.change.sequence ?? 1) - 1;
  for (const { change } of log) {
    const isSame = change.definition.name === name && change.definition.namespace === namespace;
    if (isSame) highest = Math.max(highest, change.version);
  }
  return highest;
}

/** Loads a record from a state store or snapshot, in any order. */
export function loadLoggedChange(
  log: DefinitionLog,
  tracker: RecordTracker,
  key: string,
  value: Uint8Array,
): void {
  const position = log.findLastIndex((other) => other.key < key) + 1;
  log.splice(position, 0, {
    key,
    change: loadChange(value),
    ...hashLoadedRecord(tracker, key, value),
  });
}
