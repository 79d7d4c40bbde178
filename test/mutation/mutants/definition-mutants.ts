// Service definition mutants: wrong copies or weights, diverging nodes, early drains, and instances
// exposed to clients that may not read them.
import { type Detector, inArea, type Mutant } from '../mutant.ts';

const definitions = inArea('definitions');
const simulation: Detector = { kind: 'simulation', serviceDefinitions: true };

export const definitionMutants: readonly Mutant[] = [
  definitions(
    'a drain ignores the copies of an instance',
    simulation,
    'core/node/drains/drain-subject.ts',
    '...registry.definitions.copiesOf(namespace, instanceId),',
    '',
  ),
  definitions(
    'a drain ignores removed copies',
    simulation,
    'core/node/drains/drain-subject.ts',
    '...changes.removedCopies(namespace, instanceId),',
    '',
  ),
  definitions(
    'copies are not indexed by their original',
    simulation,
    'core/registry/catalog/catalog.ts',
    'indexCopy(catalog, namespace, entry, 1);',
    'void 0;',
  ),
  definitions(
    'a put skips the records that are newer than its scan',
    simulation,
    'core/registry/routing/selection.ts',
    'entry.record.revision > scan.revision',
    'false',
  ),
  definitions(
    'a selector needs no read permission',
    { ...simulation, accessControl: true },
    'core/registry/access/authorize.ts',
    'const { selector, failover = [] } = definition ?? {};',
    'const { selector, failover = [] }: Partial<Definition> = { failover: definition?.failover };',
  ),
  definitions(
    'failover copies stay after a recovery',
    simulation,
    'core/registry/definitions/resolver.ts',
    'this.#writer.remove(published.record, cause ?? NO_LONGER_MATCHES);',
    '',
  ),
  definitions(
    'the order of changes depends on the order of copies',
    simulation,
    'core/registry/definitions/follow-changes.ts',
    '[...copies].toSorted(byService)',
    '[...copies]',
  ),
  definitions(
    'a split does not update the services that fail over to it',
    simulation,
    'core/registry/definitions/apply-definition.ts',
    'dependentsOf(state.definitions, namespace, name)',
    "dependentsOf(state.definitions, namespace, '')",
  ),
];
