// A registry in which the namespace `shop` writes whatever it likes, and `bank` needs its share.
// It keeps no changes, so that its heap is that of the registry.
import {
  DEFAULT_PROTECTION_LEVEL,
  NEWEST_LEVEL,
} from '../../../../../src/shared/model/levels/command-levels.ts';
import {
  type ApplyResult,
  type CommandBody,
  createRegistry,
  type Definition,
  registryDefaults,
  type Selector,
} from '../../../../../src/core/registry/index.ts';
import { commandOf, type ItemFields, registerBatch, rev, selectorOf } from '../fixtures.ts';
import { followUp, put } from './definition-fixture.ts';

export const range = (count: number): readonly number[] =>
  Array.from({ length: count }, (_, at) => at);

/** A tag that makes a record count this many times, plus one. */
export const padding = (kib: number): string => 'x'.repeat(1 + 1024 * kib);

export const inShop = (fields: Partial<Selector>): Selector =>
  selectorOf({ namespace: 'shop', ...fields });

export const batch = (count: number, fields: (at: number) => ItemFields = () => ({})) =>
  registerBatch(
    ...range(count).map((at) => ({
      namespace: 'shop',
      serviceName: 'web',
      instanceId: `i${at}`,
      ...fields(at),
    })),
  );

export const leave = (instanceId: string): CommandBody => ({
  kind: 'deregister',
  namespace: 'shop',
  instanceId,
  generation: rev(0),
  reason: '',
});

export class Tenants {
  readonly registry = createRegistry(registryDefaults, undefined);
  /** The records that the largest entry has changed, each counted once per KiB. */
  largestEntry = 0;
  /** The same for all entries. */
  written = 0;
  /** The highest number of definitions that one entry has stored. */
  maxStoredDefinitions = 0;
  limit: number;

  constructor(limit: number, level = NEWEST_LEVEL) {
    this.limit = limit;
    this.registry.raiseLevel(level);
    if (level >= DEFAULT_PROTECTION_LEVEL)
      this.write({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  }

  apply(body: CommandBody): ApplyResult {
    const { result, group } = this.registry.apply(commandOf(body));
    const stored = this.registry.takeDirty().filter(({ key }) => key.startsWith('f/'));
    this.maxStoredDefinitions = Math.max(this.maxStoredDefinitions, stored.length);
    let cost = 0;
    for (const { before, after } of group?.changes ?? [])
      cost += 1 + (((after ?? before)?.bodyLength ?? 0) >>> 10);
    this.largestEntry = Math.max(this.largestEntry, cost);
    this.written += cost;
    return result;
  }

  /** Applies one follow-up entry. Returns false if no work remains. */
  followUp(): boolean {
    const body = followUp(this.registry, this.limit);
    if (body !== undefined) this.apply(body);
    return body !== undefined;
  }

  /** Returns the number of follow-up entries. */
  finish(): number {
    let entries = 0;
    while (this.followUp()) if (++entries > 20_000) throw new Error('the entries do not end');
    return entries;
  }

  write(body: CommandBody): ApplyResult {
    const result = this.apply(body);
    this.finish();
    return result;
  }

  put(fields: Partial<Definition>): CommandBody {
    return { ...put(this.registry, { namespace: 'shop', ...fields }), memberLimit: this.limit };
  }

  define(fields: Partial<Definition>): ApplyResult {
    return this.write(this.put(fields));
  }

  healthy(name: string, namespace = 'shop'): number {
    return this.registry.definitions.status(namespace, name).healthy;
  }

  /** The number of instances that a new failover in another namespace gets, of 20. */
  failoverOfBank(): number {
    this.write(batch(20, () => ({ namespace: 'bank' })));
    this.define({ namespace: 'bank', name: 'pay', failover: ['web'] });
    return this.healthy('pay', 'bank');
  }
}
