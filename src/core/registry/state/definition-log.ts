// The audit log of service definitions. It is separate from the instance audit log (the journal),
// because writing a definition may change no instance.
import { defined } from '../../../shared/lib/assert.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { SHARES_LEVEL, PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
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
} from '../catalog/record-tracker.ts';
import type { DeletedVersions } from './deleted-versions.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
const RETAINED_CHANGES = 1000;
/** The last changes of each namespace stay longer, up to a total of MAX_CHANGES. */
const NAMESPACE_CHANGES = 32;
const MAX_CHANGES = 3000;

interface LoggedChange extends RecordHash {
  readonly key: string;
  readonly change: DefinitionChange;
}

/** Oldest first. */
export type DefinitionLog = LoggedChange[];

/** The part of the registry state that this module uses. */
interface State {
  readonly definitions: { readonly log: DefinitionLog; readonly deleted: DeletedVersions };
  readonly tracker: RecordTracker;
  readonly level: number;
}

export function logChange(
  { definitions: { log, deleted }, tracker, level }: State,
  fields: Omit<DefinitionChange, 'sequence'>,
): void {
  const change = { ...fields, sequence: (log.at(-1)?.change.sequence ?? 0) + 1 };
  const key = definitionChangeKey(change.sequence);
  log.push({ key, change, ...addRecord(tracker, key, storeChange(change)) });
  for (const position of evictable(log, level)) {
    const evicted = defined(log.splice(position, 1)[0], 'an evicted change is in the log');
    deleteRecord(tracker, evicted.key, evicted, storeChange(evicted.change));
    const { definition, version, isDeleted } = evicted.change;
    if (isDeleted && level >= PROTECTION_LEVEL)
      deleted.add(tracker, { namespace: definition.namespace, name: definition.name, version });
  }
}

/** The positions of the changes to evict, in descending order. */
function evictable(log: DefinitionLog, level: number): readonly number[] {
  const older = log.length - RETAINED_CHANGES;
  if (older <= 0) return [];
  if (level < SHARES_LEVEL) return [0];
  const counts = new Map<string, number>();
  const positions: number[] = [];
  for (let at = log.length - 1; at >= 0; at--) {
    const rank = addCount(counts, log[at]?.change.definition.namespace ?? '', 1);
    if (at < older && rank > NAMESPACE_CHANGES) positions.push(at);
  }
  return log.length - positions.length > MAX_CHANGES ? [0] : positions;
}

/**
 * An upper bound on the versions that definitions with this name have had. No version exceeds the
 * sequence number of its change, so below PROTECTION_LEVEL the number of evicted changes bounds the
 * versions in those.
 */
export function highestVersion(
  { definitions: { log, deleted }, level }: State,
  { namespace, name }: DefinitionChange['definition'],
): number {
  const evicted = (log[0]?.change.sequence ?? 1) - 1;
  let highest = level < PROTECTION_LEVEL ? evicted : deleted.highest(namespace, name);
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
