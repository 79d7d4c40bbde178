// Measures work by the records that it examines.
import type { Registry } from '../../../../src/core/registry/index.ts';

/** Returns a function that counts how many of the current records `work` examines. */
export function recordReads(registry: Registry): (work: () => unknown) => number {
  const read = new Set<string>();
  for (const record of registry.records()) {
    for (const field of ['health', 'revision', 'serviceName'] as const) {
      const value = record[field];
      Object.defineProperty(record, field, {
        get() {
          read.add(record.instanceId);
          return value;
        },
      });
    }
  }
  return (work) => {
    read.clear();
    work();
    return read.size;
  };
}
