// A fixture with a registry, a hub, and watchers that validate and accumulate their messages.
import { pino } from 'pino';
import { expect } from 'vitest';
import type { RegistryError } from '../../../../../src/shared/model/protocol/registry-error.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { logIndex, revision } from '../../../../../src/shared/lib/ids.ts';
import type {
  ProjectedChange,
  WatchCursor,
  WatchFormat,
  WatchHub,
  WatchMessage,
  WatchPublisher,
  WatchSink,
} from '../../../../../src/core/ports/watch-hub.ts';
import { StateHolders } from '../../../../../src/core/node/watches/holders.ts';
import { Slicer } from '../../../../../src/shared/scheduling/time-slicing.ts';
import {
  NodeWatchHub,
  type WatchLimits,
} from '../../../../../src/core/node/watches/watch-publisher.ts';
import {
  type ApplyOutcome,
  createRegistryLoader,
  matches,
  type Registry,
  type RegistryMeta,
  type StoredRecord,
  type Selector,
} from '../../../../../src/core/registry/index.ts';
import { type Catalogue, createCatalogue, selector } from '../catalogue.ts';
import { SyncClock } from '../loop/sync-clock.ts';
import { nodeOf } from '../node-of.ts';

const CLUSTER = '0123456789abcdef0123456789abcdef';

/** A message as a watcher sees it. */
export interface Seen extends Omit<WatchMessage, 'changes'> {
  readonly changes: readonly SeenChange[];
  readonly bytes: number;
}
export interface SeenChange {
  readonly kind: 'put' | 'remove';
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  /** For a put, the record's revision. */
  readonly revision: number;
  readonly reason: string;
}

/** A JSON format that counts its calls, padded with the record's bytes for realistic sizes. */
class CountingFormat implements WatchFormat {
  changes = 0;
  messages = 0;

  encodeChange(change: ProjectedChange): Uint8Array {
    this.changes++;
    const isPut = change.kind === 'put';
    const seen: SeenChange = {
      kind: change.kind,
      namespace: isPut ? change.record.namespace : change.namespace,
      service: isPut ? change.record.serviceName : change.serviceName,
      id: isPut ? change.record.instanceId : change.instanceId,
      revision: isPut ? change.record.revision : 0,
      reason: change.reason,
    };
    return Buffer.from(JSON.stringify(seen));
  }

  encodeMessage({ changes, ...message }: WatchMessage): Uint8Array {
    this.messages++;
    const texts = changes.map((change) => Buffer.from(change).toString());
    return Buffer.from(`${JSON.stringify(message)}\n[${texts.join(',')}]`);
  }
}

export class Watcher implements WatchSink {
  readonly received: Seen[] = [];
  readonly raw: Uint8Array[] = [];
  /** What the messages add up to: revision of each visible instance, by namespace/service/id. */
  readonly state = new Map<string, number>();
  ended: RegistryError | undefined;
  /** Messages accepted before it signals backpressure. Each `drain` resets the capacity. */
  capacity: number;
  cursor: WatchCursor | undefined;
  #midReset = false;

  constructor(capacity = Number.POSITIVE_INFINITY) {
    this.capacity = capacity;
  }

  get last(): Seen | undefined {
    return this.received.at(-1);
  }

  write(message: Uint8Array): boolean {
    expect(this.ended, 'no message after the end').toBeUndefined();
    expect(this.capacity, 'nothing is written to a full sink').toBeGreaterThan(0);
    this.raw.push(message);
    const [head = '', changes = ''] = Buffer.from(message).toString().split('\n');
    const seen: Seen = {
      ...(JSON.parse(head) as Omit<WatchMessage, 'changes'>),
      changes: JSON.parse(changes) as SeenChange[],
      bytes: message.length,
    };
    this.#fold(seen);
    return --this.capacity > 0;
  }

  end(error: RegistryError): void {
    this.ended = error;
  }

  drain(capacity: number): void {
    if (this.capacity > 0 || this.cursor === undefined) return;
    this.capacity = capacity;
    this.cursor.drained();
  }

  #fold(seen: Seen): void {
    const before = this.last;
    const continues = this.#midReset && !seen.reset;
    if (before !== undefined && continues) expect(seen.revision).toBe(before.revision);
    else if (before !== undefined && seen.changes.length > 0 && !seen.reset) {
      expect(seen.revision, 'revisions increase (G5)').toBeGreaterThan(before.revision);
    } else if (before !== undefined) {
      expect(seen.revision, 'revisions never decrease (G5)').toBeGreaterThanOrEqual(
        before.revision,
      );
    }
    if (seen.reset) this.state.clear();
    for (const change of seen.changes) {
      const key = `${change.namespace}/${change.service}/${change.id}`;
      if (change.kind === 'remove') {
        expect(this.state.delete(key), `removal of an unknown instance: ${key}`).toBe(true);
      } else {
        this.state.set(key, change.revision);
      }
    }
    this.#midReset = seen.more;
    this.received.push(seen);
  }
}

/** The stored records and metadata of a registry. */
export interface RegistryContent {
  readonly records: readonly StoredRecord[];
  readonly meta: RegistryMeta;
}

export class WatchFixture {
  readonly clock = new SyncClock();
  readonly slicer = new Slicer(this.clock);
  readonly catalogue: Catalogue;
  readonly holders: StateHolders;
  readonly hub: WatchHub & WatchPublisher;
  readonly format = new CountingFormat();
  readonly freshness = { ageMs: 1 };

  constructor(limits: Partial<WatchLimits> = {}, clusterUuid = CLUSTER, before?: Catalogue) {
    this.catalogue = before ?? createCatalogue();
    this.holders = new StateHolders(nodeOf({ clock: this.clock, registry: this.registry }), false);
    const node = nodeOf({
      registry: this.catalogue.registry,
      clock: this.clock,
      peers: { clusterUuid },
      freshness: this.freshness,
      membership: { index: logIndex(1) },
      holders: this.holders,
      slicer: this.slicer,
      log: pino({ enabled: false }),
    });
    this.hub = new NodeWatchHub(node, { ringChanges: 1000, maxWatches: 1000, ...limits });
  }

  get registry(): Registry {
    return this.catalogue.registry;
  }

  publish(...all: readonly ApplyOutcome[]): void {
    for (const { group } of all) if (group !== undefined) this.hub.publish(group);
  }

  open(
    parts: Partial<Selector> = {},
    resumeToken = '',
    watcher = new Watcher(),
    acknowledges = false,
  ): Watcher {
    watcher.cursor = this.hub.open({
      selector: selector(parts),
      resumeToken,
      format: this.format,
      sink: watcher,
      acknowledges,
    });
    return watcher;
  }

  /** Gives a blocked watcher capacity for more messages, and delivers them. */
  drain(watcher: Watcher, capacity: number): void {
    watcher.drain(capacity);
    this.clock.flush();
  }

  /** Installs a snapshot. */
  install({ records, meta }: RegistryContent): void {
    const loader = createRegistryLoader();
    loader.add(records);
    this.registry.replace(defined(loader.finish(meta), 'a matching hash'));
    this.hub.restart();
  }

  /** Opens a watch and runs its first iterations. */
  watch(parts: Partial<Selector> = {}, resumeToken = '', watcher = new Watcher()): Watcher {
    this.open(parts, resumeToken, watcher);
    this.clock.flush();
    return watcher;
  }
}

/** A selector's view of a registry, in the form that a watcher holds. */
export function viewOf(registry: Registry, parts: Selector): Map<string, number> {
  const view = new Map<string, number>();
  for (const record of registry.records()) {
    const { namespace, serviceName, instanceId } = record;
    if (matches(parts, record))
      view.set(`${namespace}/${serviceName}/${instanceId}`, record.revision);
  }
  return view;
}

export const at = revision;

export const arrayOf = <T>(items: Iterable<T> | undefined): T[] | undefined => items && [...items];
