// Service definition mutants: wrong copies or weights, diverging nodes, early drains, and instances
// exposed to clients that may not read them.
import { type Detector, inArea, type Mutant } from '../mutant.ts';

const definitions = inArea('definitions');
const simulation: Detector = { kind: 'simulation', serviceDefinitions: true };

export const definitionMutants: readonly Mutant[] = [
  definitions(
    'a drain ignores the copies of an instance',
    simulation,
    'node/drains/drain-subject.ts',
    '...registry.definitions.copiesOf(namespace, instanceId),',
    '',
  ),
  definitions(
    'a drain ignores removed copies',
    simulation,
    'node/drains/drain-subject.ts',
    '...changes.removedCopies(namespace, instanceId),',
    '',
  ),
  definitions(
    'members are not rebuilt when the state is loaded',
    simulation,
    'registry/registry-loader.ts',
    'definitions.finish();',
    '',
  ),
  definitions(
    'a put skips the records that are newer than its scan',
    simulation,
    'registry/definitions/apply-definition.ts',
    'record.revision > scan.revision && selects(definition, record)',
    'false',
  ),
  definitions(
    'a selector needs no read permission',
    { ...simulation, accessControl: true },
    'registry/access/authorize.ts',
    'const { selector, failover = [] } = definition ?? {};',
    'const { selector, failover = [] }: Partial<Definition> = { failover: definition?.failover };',
  ),
  definitions(
    'failover copies stay after a recovery',
    simulation,
    'registry/definitions/resolution.ts',
    'this.release(service, member, failure && failure !== reason ? failure : NO_LONGER_MATCHES);',
    '',
  ),
  definitions(
    'the order of changes depends on the order of members',
    simulation,
    'registry/definitions/defined-services.ts',
    'members.toSorted((one, other) => (idOf(one) < idOf(other) ? -1 : 1));',
    'members;',
  ),
  definitions(
    'a split does not update the services that fail over to it',
    simulation,
    'registry/definitions/apply-definition.ts',
    "resolution.settle(dependent, 'split');",
    '',
  ),
];
