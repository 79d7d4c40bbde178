// The memory scrubber. It rehashes all replicated records a few at a time, so that memory
// corruption shows up in the state hash that nodes compare (guarantee G12).
import { grantRecords } from './state/grants.ts';
import { storeChange, storeDefinition } from './codec/definition-codec.ts';
import { definedServices } from './state/defined-services.ts';
import {
  instanceKey,
  serviceKey,
  storeAgentMaintenance,
  storeService,
} from './codec/record-codec.ts';
import { protectionRecords } from './state/protection-state.ts';
import { type RecordHash, verifyRecord } from './catalog/record-tracker.ts';
import { slabCompactor, storedBytes } from './instance/record-memory.ts';
import type { RegistryState } from './state/registry-state.ts';
import type { InstanceRecord } from './instance/types.ts';
import { addressRecords } from './state/address-records.ts';

interface MemoryRecord {
  readonly key: string;
  readonly hash: RecordHash;
  /** The bytes currently in memory. */
  readonly stored: Uint8Array;
  /** Set for instance records. */
  readonly record?: InstanceRecord;
}

/**
 * Yields every record in memory. The maps may change during iteration: added records are visited
 * later, and deleted ones are skipped.
 */
function* memoryRecords(state: RegistryState): Generator<MemoryRecord> {
  for (const namespace of state.catalog.namespaces.values()) {
    for (const entry of namespace.instances.values()) {
      const { record } = entry;
      const key = instanceKey(namespace.name, record.instanceId);
      yield { key, hash: entry, stored: storedBytes(record), record };
    }
    for (const { name, lastRemoval } of namespace.services.values()) {
      if (lastRemoval !== undefined) {
        const stored = storeService(lastRemoval.revision);
        yield { key: serviceKey(namespace.name, name), hash: lastRemoval, stored };
      }
    }
  }
  for (const cached of state.dedup.byKey.values()) {
    yield { key: cached.key, hash: cached, stored: cached.stored };
  }
  for (const override of state.overrides.byInstance.values()) {
    yield { key: override.key, hash: override, stored: override.stored };
  }
  for (const [key, flag] of state.agentMaintenance) {
    yield { key, hash: flag, stored: storeAgentMaintenance(flag) };
  }
  yield* addressRecords(state.addresses);
  yield* grantRecords(state.grants);
  yield* protectionRecords(state.protection);
  for (const logged of state.definitions.log) {
    yield { key: logged.key, hash: logged, stored: storeChange(logged.change) };
  }
  yield* state.definitions.deleted.records();
  for (const service of definedServices(state.definitions)) {
    yield { key: service.key, hash: service, stored: storeDefinition(service.stored) };
  }
}

/** Cycles endlessly through the records of a registry. */
export interface Scrubber {
  /**
   * Verifies up to `count` records and returns how many were corrupt. After the last record, the
   * next call starts a new pass.
   */
  scrub(count: number): number;
  /** Number of completed passes. */
  readonly passes: number;
  /** Starts a new pass, after the state has been replaced. */
  restart(): void;
}

export function scrubber(state: RegistryState): Scrubber {
  let iterator = memoryRecords(state);
  let passes = 0;
  let compactor = slabCompactor();
  return {
    get passes() {
      return passes;
    },
    scrub(count) {
      let corrupt = 0;
      for (let checked = 0; checked < count; checked++) {
        const { value, done } = iterator.next();
        if (done === true) {
          iterator = memoryRecords(state);
          passes++;
          compactor.endPass();
          break;
        }
        if (!verifyRecord(state.tracker, value.key, value.hash, value.stored)) corrupt += 1;
        if (value.record !== undefined) compactor.visit(value.record);
      }
      return corrupt;
    },
    restart() {
      iterator = memoryRecords(state);
      compactor = slabCompactor();
    },
  };
}
