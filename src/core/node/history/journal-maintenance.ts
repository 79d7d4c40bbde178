// Finds the instances that the journal shows in maintenance mode, and their machines. An instance may
// have been removed or have moved since, so the catalogue cannot tell.
import {
  instanceBefore,
  instanceHash,
  type JournalEntry,
  machineNamesOf,
  type Registry,
} from '../../registry/index.ts';
import type { PastMaintenance } from '../../ports/registry-node.ts';
import { BlockSummaries, type Load } from './block-summaries.ts';

const NONE: readonly PastMaintenance[] = [];

function summarize(entries: readonly JournalEntry[]): readonly PastMaintenance[] {
  const found = entries.flatMap((entry) => {
    const record = instanceBefore(entry);
    if (record?.maintenance !== true) return [];
    const { namespace, serviceName, instanceId } = record;
    const machineNames = machineNamesOf(record);
    return { namespace, serviceName, instanceHash: instanceHash(instanceId), machineNames };
  });
  return found.length === 0 ? NONE : found;
}

export class JournalMaintenance {
  readonly #blocks: BlockSummaries<readonly PastMaintenance[]>;

  constructor(registry: Pick<Registry, 'journal'>, load: Load) {
    const loadRelevant: Load = (positions) =>
      load(positions.filter((at) => registry.journal.block(at)?.lacksMaintenance !== true));
    this.#blocks = new BlockSummaries(registry, loadRelevant, summarize);
  }

  /** See RegistryNode.pastMaintenance. */
  async blocks(): Promise<readonly (readonly PastMaintenance[])[]> {
    const { closed, open = NONE } = await this.#blocks.current();
    return [...closed.values(), open].filter(({ length }) => length > 0);
  }
}
