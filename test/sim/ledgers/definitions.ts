// Checks a node's copies, weights and statuses at startup, after every command that changes an
// instance or a definition, and after it installs a snapshot (G22).
import {
  type DecodedInstance,
  decodeInstance,
  type InstanceRecord,
  ownStatus,
  type Registry,
} from '../../../src/core/registry/index.ts';
import {
  checkDefinitions,
  type DefinedState,
  lastResortView,
  type ModelInstance,
  type ServiceView,
} from '../../support/checkers/definition-checker.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { NO_LIMIT, selectorOf } from '../../unit/core/registry/fixtures.ts';

interface Decoded {
  readonly seen: DecodedInstance;
  readonly registered: ModelInstance;
}

const EVERYTHING = selectorOf();
const cache = new WeakMap<InstanceRecord, Decoded>();

function decode(record: InstanceRecord): Decoded {
  const { encoded, bodyLength, generation } = record;
  const decoded = cache.get(record) ?? {
    seen: decodeInstance(encoded),
    registered: {
      ...decodeInstance(encoded.subarray(0, bodyLength)),
      status: ownStatus(record),
      generation,
    },
  };
  cache.set(record, decoded);
  return decoded;
}

/** What a list of all instances returns. */
export const seenIn = (registry: Registry): readonly ModelInstance[] =>
  registry.list(EVERYTHING, undefined, NO_LIMIT).records.map((record) => decode(record).seen);

export function definedState(node: string, registry: Registry): DefinedState {
  const { definitions, revision } = registry;
  return {
    where: `${node} at revision ${revision}`,
    definitions: definitions.list('default').map(({ definition }) => ({
      ...definition,
      status: definitions.status('default', definition.name),
    })),
    registered: Array.from(registry.records(), (record) => decode(record).registered),
    seen: seenIn(registry),
  };
}

export const viewOf = (
  registry: Registry,
  seen: readonly ModelInstance[],
): ServiceView | undefined =>
  registry.protection.lastResorts().length > 0 ? lastResortView(seen) : undefined;

export function observeDefinitions(
  node: string,
  registry: Registry,
  fail: (violation: Violation) => void,
): void {
  const check = (): void => {
    const state = definedState(node, registry);
    checkDefinitions({ ...state, view: viewOf(registry, state.seen) }).forEach(fail);
  };
  const apply = registry.apply.bind(registry);
  const replace = registry.replace.bind(registry);
  registry.apply = (command) => {
    const outcome = apply(command);
    if (outcome.group !== undefined || outcome.result.kind === 'definitionWritten') check();
    return outcome;
  };
  registry.replace = (loaded) => {
    replace(loaded);
    check();
  };
  check();
}
