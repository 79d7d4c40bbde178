// What the registry knows of the service, from a watch on every node: the first node to report a
// revision dates its changes.
import type { WatchResponse__Output } from '../../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { FailoverWatch } from '../../../../support/harness/clients/failover-watch.ts';
import type { TestbedNode } from '../../../../support/harness/environments/testbed.ts';
import { monotonicMs } from '../../../../support/monotonic-clock.ts';

export class ServiceLog {
  /** The ids of the healthy instances. */
  readonly healthy = new Set<string>();
  /** When each instance last ceased to be healthy, unless it has recovered. */
  readonly withdrawnAtMs = new Map<string, number>();
  /** The times at which the service lost its last healthy instance. */
  readonly emptiedAtMs: number[] = [];
  readonly #watches = new Map<TestbedNode, FailoverWatch>();
  #revision = -1;

  /** Watches exactly these nodes from now on. Drains do not wait for these watches. */
  follow(nodes: readonly TestbedNode[]): void {
    for (const [node, watch] of this.#watches) if (!nodes.includes(node)) watch.close();
    const onMessage = (message: WatchResponse__Output): void => this.#apply(message);
    for (const node of nodes.filter((one) => !this.#watches.has(one))) {
      const options = { endpoints: [node.clientAddress], first: 0, service: 'payment', onMessage };
      this.#watches.set(node, new FailoverWatch(options));
    }
  }

  #apply({ revision, reset, changes }: WatchResponse__Output): void {
    if (Number(revision) <= this.#revision) return;
    this.#revision = Number(revision);
    const before = [...this.healthy];
    if (reset) this.healthy.clear();
    for (const { kind, instance } of changes) {
      if (instance === null) continue;
      if (kind === 'PUT' && instance.status === 'HEALTHY') this.healthy.add(instance.instance_id);
      else this.healthy.delete(instance.instance_id);
    }
    for (const id of before) this.withdrawnAtMs.set(id, monotonicMs());
    for (const id of this.healthy) this.withdrawnAtMs.delete(id);
    if (before.length > 0 && this.healthy.size === 0) this.emptiedAtMs.push(monotonicMs());
  }

  [Symbol.dispose](): void {
    this.follow([]);
  }
}
