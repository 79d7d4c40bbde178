// Finds the definitions whose selectors may match a record, without evaluating every selector. Each
// is filed under its rarest condition. The order of the results depends only on the definitions and
// the record, because it decides which definition gets the last free capacity.
import { DATACENTER_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { hashField, hasMetadataKey, scanBody, utf8 } from '../instance/body-scan.ts';
import { compileSelector } from '../model/selector.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { type Definition, skipsRemote } from '../model/definition.ts';

/** The hash of the condition that an instance is not from another data centre. */
const LOCAL = -1;

/** The hashes of a selector's conditions. A record needs one of `anyOf`, if any, and `allOf`. */
export interface Conditions {
  readonly anyOf: readonly number[];
  readonly allOf: readonly number[];
}

export function conditionsOf({ selector, ports }: Definition): Conditions | undefined {
  if (selector === undefined) return undefined;
  const allOf = compileSelector(selector).map(({ field, content }) => hashField(field, content));
  const targetName = ports[0]?.targetName ?? '';
  if (targetName !== '') allOf.push(hashField(FIELD.ports, utf8(targetName)));
  if (skipsRemote(selector)) allOf.push(LOCAL);
  return {
    anyOf: selector.services.map((name) => hashField(FIELD.service_name, utf8(name))),
    allOf,
  };
}

/** The hashes of the conditions that a record meets. */
function hashesOf(record: InstanceRecord): ReadonlySet<number> {
  const { encoded } = record;
  const hashes = new Set<number>();
  scanBody(record, (field, start, end) => {
    // A named port is a map entry: one byte of tag, one of length, the name, and the number.
    if (field === FIELD.ports) {
      hashes.add(hashField(field, encoded, start + 2, start + 2 + (encoded[start + 1] ?? 0)));
    } else if (field === FIELD.service_name || (field >= FIELD.metadata && field < FIELD.ports)) {
      hashes.add(hashField(field, encoded, start, end));
    }
    return field <= FIELD.ports;
  });
  if (!hasMetadataKey(record, DATACENTER_KEY)) hashes.add(LOCAL);
  return hashes;
}

interface Filed<T> {
  readonly item: T;
  /** The remaining conditions, rarest first. */
  readonly others: readonly number[];
}

interface Indexed {
  readonly conditions: Conditions | undefined;
}

export class SelectorIndex<T extends Indexed> {
  readonly #byHash = new Map<number, Filed<T>[]>();

  /** `items` must be sorted by name. */
  constructor(items: readonly T[]) {
    const uses = new Map<number, number>([[LOCAL, Number.MAX_SAFE_INTEGER / 2]]);
    for (const { conditions } of items) {
      for (const hash of conditions?.allOf ?? []) uses.set(hash, (uses.get(hash) ?? 0) + 1);
    }
    const byRarity = (one: number, other: number): number =>
      (uses.get(one) ?? 0) - (uses.get(other) ?? 0);
    for (const item of items) {
      if (item.conditions === undefined) continue;
      const { anyOf, allOf } = item.conditions;
      const others = allOf.toSorted(byRarity);
      for (const hash of anyOf.length > 0 ? anyOf : others.splice(0, 1)) {
        this.#byHash.getOrInsertComputed(hash, () => []).push({ item, others });
      }
    }
  }

  /**
   * Hashes can collide, so the caller must confirm each match, and may get an item twice. `tests`
   * measures the work, and is the same on all nodes.
   */
  candidates(
    record: InstanceRecord,
    exclusions?: Exclusions<T>,
  ): { readonly items: readonly T[]; readonly tests: number } {
    const items: T[] = [];
    let tests = 0;
    if (this.#byHash.size === 0) return { items, tests };
    const hashes = hashesOf(record);
    const isMet = (hash: number): boolean => {
      tests += 1;
      return hashes.has(hash);
    };
    for (const hash of hashes) {
      const filed = this.#byHash.get(hash);
      if (filed === undefined) continue;
      const remaining = exclusions?.remaining(filed) ?? filed;
      if (exclusions !== undefined) tests += remaining.length;
      for (const { item, others } of remaining) if (others.every(isMet)) items.push(item);
    }
    return { items, tests };
  }
}

/**
 * The items that one command need not find again. Each is dropped once, so a batch that a thousand
 * selectors match does not visit every pair.
 */
export class Exclusions<T> {
  readonly #isExcluded: (item: T) => boolean;
  readonly #remaining = new Map<readonly Filed<T>[], readonly Filed<T>[]>();

  constructor(isExcluded: (item: T) => boolean) {
    this.#isExcluded = isExcluded;
  }

  remaining(all: readonly Filed<T>[]): readonly Filed<T>[] {
    const some = (this.#remaining.get(all) ?? all).filter(({ item }) => !this.#isExcluded(item));
    this.#remaining.set(all, some);
    return some;
  }
}
