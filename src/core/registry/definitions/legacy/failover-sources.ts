// The instances that services can fail over to, collected once per command. They do not depend on
// the order in which the command updates the services.
import { sortedById, MAX_MEMBERS_PER_DEFINITION } from './members.ts';
import { isCopyId } from '../../../../shared/model/routing/copy-id.ts';
import { type Catalog, entriesOf, findService, type InstanceEntry } from '../../catalog/catalog.ts';
import {
  type DefinedService,
  type Definitions,
  findDefined,
} from '../../state/defined-services.ts';
import { sharesOf } from '../../model/definition.ts';

/**
 * Limit on the instances that one command examines without copying them, because these count
 * towards no other limit. Changing it requires a new command level.
 */
const MAX_SKIPPED = 20_000;

interface State {
  readonly catalog: Catalog;
  readonly definitions: Definitions;
}

interface Source {
  /** Sorted by id. */
  readonly entries: readonly InstanceEntry[];
  /** There are more than a service can have as members. */
  readonly isTruncated: boolean;
}

export class FailoverSources {
  readonly #state: State;
  readonly #sources = new Map<string, Source>();
  #skipped = 0;

  constructor(state: State) {
    this.#state = state;
  }

  /** The instances that are registered under the name and get traffic there. */
  of(namespace: string, name: string): Source {
    const key = `${namespace}/${name}`;
    const source = this.#sources.get(key) ?? this.#collect(namespace, name);
    this.#sources.set(key, source);
    return source;
  }

  /** Counts an instance that does not join. Returns false once the limit is reached. */
  maySkip(): boolean {
    return ++this.#skipped <= MAX_SKIPPED;
  }

  #collect(namespace: string, name: string): Source {
    const { catalog, definitions } = this.#state;
    const service = findDefined(definitions, namespace, name);
    if (service !== undefined && service.stored.definition.split.length > 0)
      return ofSplit(service);
    const entries: InstanceEntry[] = [];
    for (const entry of entriesOf(findService(catalog, namespace, name), ['healthy'])) {
      if (isCopyId(entry.record.instanceId)) continue;
      if (entries.length === MAX_MEMBERS_PER_DEFINITION) return { entries, isTruncated: true };
      entries.push(entry);
    }
    return { entries, isTruncated: false };
  }
}

/**
 * Uses the members rather than their records, which the command may not have updated yet. If none
 * has a share, those outside all subsets serve, as in the service itself.
 */
function ofSplit({ stored: { definition }, members }: DefinedService): Source {
  const shares = sharesOf(definition);
  const healthy = [...members.values()].filter(
    ({ role, isHealthy }) => role === 'own' && isHealthy,
  );
  const serving = healthy.filter(({ subset }) => shares[subset] !== 0);
  const chosen =
    serving.length > 0
      ? serving
      : healthy.filter(({ subset }) => subset === definition.split.length);
  return { entries: sortedById(chosen).map(({ original }) => original), isTruncated: false };
}
