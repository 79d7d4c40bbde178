// Prepares a backup's state for a new cluster, which must trust running instances more than the
// backup (docs/design/health.md). The changes are ordinary commands, applied before the epoch is
// written.
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { TTL_EXPIRED } from '../../../shared/model/health/condition.ts';
import { logIndex } from '../../../shared/lib/ids.ts';
import { runSteps } from '../../../shared/scheduling/time-slicing.ts';
import {
  type CommandBody,
  createRegistry,
  createRegistryLoader,
  type Definition,
  type InstanceRecord,
  type Registry,
  registryDefaults,
  type StoredRecord,
} from '../../registry/index.ts';
import { changedData, type EpochSource } from './epoch.ts';

export interface RestoredState extends EpochSource {
  /** The definitions that the restore brings back, sorted by namespace and name. */
  readonly definitions: readonly Definition[];
  /** The number of instances that must send a heartbeat or report before they count as healthy. */
  readonly unconfirmed: number;
}

const ITEMS_PER_COMMAND = 1000;
/** The backup has passed its own limits, and a restore must not evict any of its entries. */
const LIMITS = {
  maxInstances: Number.MAX_SAFE_INTEGER,
  dedupEntries: Number.MAX_SAFE_INTEGER,
  dedupWindowMs: Number.MAX_SAFE_INTEGER,
};

/** Leaves the state as it is unless it has protected services. The backup must be verified. */
export async function prepareRestore(
  backup: EpochSource,
  unixTimeMs: number,
): Promise<RestoredState> {
  const registry = await load(backup);
  const definitions = registry.definitions.list('*').map(({ definition }) => definition);
  const hasProtection =
    registry.protection.isOn || definitions.some(({ protection }) => protection?.isOn);
  if (registry.level < PROTECTION_LEVEL || !hasProtection)
    return { ...backup, definitions, unconfirmed: 0 };
  const unconfirmed = markUnconfirmed(registry, unixTimeMs);
  const changed = registry.takeDirty();
  const keys = new Set(changed.map(({ key }) => key));
  async function* records(): AsyncIterable<readonly StoredRecord[]> {
    for await (const batch of backup.records()) yield batch.filter(({ key }) => !keys.has(key));
    for (let at = 0; at < changed.length; at += ITEMS_PER_COMMAND)
      yield changed.slice(at, at + ITEMS_PER_COMMAND).filter(({ value }) => value !== undefined);
  }
  return { meta: registry.meta(), records, definitions, unconfirmed };
}

async function load({ meta, records }: EpochSource): Promise<Registry> {
  const loader = createRegistryLoader();
  for await (const batch of records()) loader.add(batch);
  const loaded = loader.finish(meta);
  if (loaded === undefined) throw changedData('the records do not match their hash');
  return createRegistry(registryDefaults, { appliedIndex: logIndex(0), meta, records: [], loaded });
}

/** Returns the number of instances that it has marked. */
function markUnconfirmed(registry: Registry, unixTimeMs: number): number {
  // Later than every change in the backup, which distinguishes the restore's changes.
  const registryTimeMs = registry.registryTimeMs + 1;
  const origin = { actor: 'restore', from: '', requestId: '', limits: LIMITS };
  const header = { ...origin, registryTimeMs, unixTimeMs: Math.floor(unixTimeMs) };
  const apply = (body: CommandBody): void => void registry.apply({ header, fingerprint: '', body });
  apply({ kind: 'startProtection', turnsOn: false, origin: 'backup' });
  const records = [...registry.records()].filter(
    (record) =>
      registry.protection.retains(record, true) && (record.ttlMs > 0 || timedCheck(record)),
  );
  const times = { sinceMs: header.unixTimeMs, checkedAtMs: header.unixTimeMs };
  const expired = { status: 'unhealthy', output: TTL_EXPIRED, nodeId: '', ...times } as const;
  for (let at = 0; at < records.length; at += ITEMS_PER_COMMAND) {
    const batch = records.slice(at, at + ITEMS_PER_COMMAND);
    const leased = batch.filter(({ ttlMs }) => ttlMs > 0);
    const checked = batch.filter(({ ttlMs }) => ttlMs === 0);
    apply({
      kind: 'markMissedTtl',
      items: leased.map((one) => ({ ...one, removeAtMs: registryTimeMs + one.ttlMs })),
    });
    apply({
      kind: 'recordChecks',
      items: checked.map((one) => ({ ...one, ...expired, check: timedCheck(one) ?? '' })),
    });
  }
  const { definitions } = registry;
  while (definitions.needsFollowUp(definitions.limit))
    apply(runSteps(definitions.prepareFollowUp(definitions.limit)));
  return records.length;
}

/** The name of a passing check that the instance must report within a TTL. */
const timedCheck = ({ health }: InstanceRecord): string | undefined =>
  health?.checks.find(({ ttlMs = 0, result }) => ttlMs > 0 && result?.status !== 'unhealthy')?.name;
