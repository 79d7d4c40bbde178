// Verifies a backup's records with the code that starts a node: the loader, then the memory scrub.
// Matching checksums do not show that the records can be decoded and encoded again.
import { setImmediate } from 'node:timers/promises';
import { messageOf } from '../../../shared/lib/errors.ts';
import { logIndex } from '../../../shared/lib/ids.ts';
import {
  createRegistry,
  createRegistryLoader,
  type MetaWithoutHash,
  type Registry,
  registryDefaults,
  stateHasher,
  type StoredRecord,
} from '../../registry/index.ts';
import { loadInstance, parseKey } from '../../registry/codec/record-codec.ts';

/** A node verifies its scheduled backups while it serves requests. */
const RECORDS_PER_STEP = 256;

/** Throws if a scrub pass fails, which would stop a node with exit code 12. */
export async function scrubFully(registry: Registry): Promise<void> {
  for (const passes = registry.scrubPasses; registry.scrubPasses === passes; await setImmediate()) {
    if (registry.scrub(RECORDS_PER_STEP) > 0) throw new Error(CHANGED);
  }
}

const CHANGED = 'a record changes when it is loaded';

/** Records that are loaded into one registry. */
class Partition {
  readonly #loader = createRegistryLoader();
  readonly #hasher = stateHasher();

  add(record: StoredRecord): void {
    this.#loader.add([record]);
    this.#hasher.add(record);
  }

  async finish(fields: MetaWithoutHash): Promise<void> {
    const meta = { ...fields, hash: this.#hasher.hash(fields) };
    const loaded = this.#loader.finish(meta);
    if (loaded === undefined) throw new Error(CHANGED);
    const contents = { appliedIndex: logIndex(0), meta, records: [], loaded };
    await scrubFully(createRegistry(registryDefaults, contents));
  }
}

export class TrialLoad {
  readonly #meta: MetaWithoutHash;
  readonly #retained = new Partition();
  readonly #services = new Set<string>();
  #remainingBytes: number;
  #problem: string | undefined;

  /**
   * After `retainedBytes` of records, instances and deduplication entries are loaded in small
   * partitions and released, so that a node does not need memory for a second registry.
   */
  constructor(meta: MetaWithoutHash, retainedBytes: number) {
    this.#meta = meta;
    this.#remainingBytes = retainedBytes;
  }

  async add(records: readonly StoredRecord[]): Promise<void> {
    for (let at = 0; at < records.length; at += RECORDS_PER_STEP) {
      await this.#attempt(() => {
        const released = new Partition();
        for (const record of records.slice(at, at + RECORDS_PER_STEP)) {
          (this.#retains(record) ? this.#retained : released).add(record);
        }
        return released.finish(this.#meta);
      });
    }
  }

  /** Resolves with the reason why a node could not start from the records, if there is one. */
  async finish(): Promise<string | undefined> {
    await this.#attempt(() => this.#retained.finish(this.#meta));
    return this.#problem;
  }

  #retains({ key, value }: StoredRecord): boolean {
    this.#remainingBytes -= key.length + (value?.length ?? 0);
    if (this.#remainingBytes >= 0 || value === undefined) return true;
    const parsed = parseKey(key);
    if (parsed.type !== 'i') return parsed.type !== 'd';
    // The record of a service requires one of its instances.
    const { size } = this.#services;
    const { namespace, serviceName } = loadInstance(parsed, value, String);
    return this.#services.add(`${namespace}/${serviceName}`).size > size;
  }

  async #attempt(step: () => Promise<void>): Promise<void> {
    try {
      if (this.#problem === undefined) await step();
    } catch (error) {
      this.#problem = messageOf(error);
    }
  }
}
