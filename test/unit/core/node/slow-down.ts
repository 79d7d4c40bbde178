// Makes a node apply entries much more slowly than it receives them.
import type { MemoryCluster } from '../../../support/memory-cluster.ts';

const ENTRY_MS = 10;
const ITERATION_MS = 5;

/** Delays this node's loop iterations and limits each to one entry. */
export function slowDown(cluster: MemoryCluster, id: string): void {
  const { clock, node } = cluster.running(id);
  const { registry } = node;
  const apply = registry.apply.bind(registry);
  let appliedMs = 0;
  clock.now = () => cluster.clock.now() + appliedMs;
  clock.defer = (iterate) => void clock.after(ITERATION_MS, iterate);
  registry.apply = (command) => {
    appliedMs += ENTRY_MS;
    return apply(command);
  };
}
