// Encodes service definitions as positional arrays: in commands, in results, and in the state store
// under `f/<namespace>/<name>`, with their audit log under `h/definitions/<sequence>`.
import { type Revision, revision } from '../../lib/ids.ts';
import {
  asFields,
  asList,
  type Fields,
  flagAt,
  MalformedArrayError,
  pack,
  textAt,
  uintAt,
  unpack,
} from '../../lib/positional.ts';
import { compareBytewise } from '../byte-order.ts';
import type { DeleteDefinition, PutDefinition } from '../command.ts';
import type { Definition, DefinitionStatus, PortMap } from '../definitions/definition.ts';
import { selectAll, type Selector } from '../selector.ts';

const FORMAT_VERSION = 1;

export const definitionKey = (namespace: string, name: string): string => `f/${namespace}/${name}`;

function textsAt(fields: Fields, position: number, what: string): readonly string[] {
  const texts = asList(fields[position], what);
  return texts.map((_, at) => textAt(texts, at, what));
}

const selectorToArray = (selector: Selector): readonly unknown[] => [
  selector.services,
  selector.tags,
  [...selector.metadata].toSorted(([left], [right]) => compareBytewise(left, right)),
  selector.zone,
  selector.region,
  selector.version,
];

function selectorFromArray(array: unknown, namespace: string): Selector {
  const fields = asFields(array, 6, 'selector');
  const pairs = asList(fields[2], 'metadata').map((pair) => asFields(pair, 2, 'metadata pair'));
  return {
    ...selectAll(namespace),
    services: textsAt(fields, 0, 'services'),
    tags: textsAt(fields, 1, 'tags'),
    metadata: new Map(pairs.map((pair) => [textAt(pair, 0, 'key'), textAt(pair, 1, 'value')])),
    zone: textAt(fields, 3, 'zone'),
    region: textAt(fields, 4, 'region'),
    version: textAt(fields, 5, 'version'),
  };
}

function portFromArray(array: unknown): PortMap {
  const fields = asFields(array, 4, 'port');
  return {
    name: textAt(fields, 0, 'port name'),
    port: uintAt(fields, 1, 'port'),
    targetPort: uintAt(fields, 2, 'target port'),
    targetName: textAt(fields, 3, 'target name'),
  };
}

const definitionToArray = (definition: Definition): readonly unknown[] => [
  definition.namespace,
  definition.name,
  definition.selector && selectorToArray(definition.selector),
  definition.ports.map((one) => [one.name, one.port, one.targetPort, one.targetName]),
  definition.split.map(({ selector, percent }) => [selectorToArray(selector), percent]),
  definition.failover,
  definition.minHealthy,
];

function definitionFromArray(array: unknown): Definition {
  const fields = asFields(array, 7, 'definition');
  const namespace = textAt(fields, 0, 'namespace');
  const subsets = asList(fields[4], 'split').map((subset) => asFields(subset, 2, 'subset'));
  return {
    namespace,
    name: textAt(fields, 1, 'service name'),
    selector: fields[2] === null ? undefined : selectorFromArray(fields[2], namespace),
    ports: asList(fields[3], 'ports').map(portFromArray),
    split: subsets.map((subset) => ({
      selector: selectorFromArray(subset[0], namespace),
      percent: uintAt(subset, 1, 'percent'),
    })),
    failover: textsAt(fields, 5, 'failover'),
    minHealthy: uintAt(fields, 6, 'min healthy'),
  };
}

/** The encoding is canonical: equal definitions give equal bytes. */
export const encodeDefinition = (definition: Definition): Uint8Array =>
  pack(definitionToArray(definition));

/** The fields of the command that follow its kind. */
export const putToFields = (body: PutDefinition): readonly unknown[] => [
  definitionToArray(body.definition),
  body.ifVersion,
  body.ifAbsent,
  body.scan.revision,
  body.scan.instanceIds,
  body.memberLimit,
];

/** Approximate encoded size of the command. */
export const putBytes = ({ definition, scan }: PutDefinition): number =>
  scan.instanceIds.reduce((sum, id) => sum + id.length + 2, encodeDefinition(definition).length);

export function putFromFields(array: Fields): PutDefinition {
  const fields = asFields(array, 7, 'putDefinition');
  return {
    kind: 'putDefinition',
    definition: definitionFromArray(fields[1]),
    ifVersion: uintAt(fields, 2, 'version'),
    ifAbsent: flagAt(fields, 3, 'if_absent'),
    memberLimit: uintAt(fields, 6, 'member limit'),
    scan: {
      revision: revision(uintAt(fields, 4, 'scan revision')),
      instanceIds: textsAt(fields, 5, 'instance ids'),
    },
  };
}

export function deleteFromFields(array: Fields): DeleteDefinition {
  const fields = asFields(array, array.length === 4 ? 4 : 3, 'deleteDefinition');
  const namespace = textAt(fields, 1, 'namespace');
  const body = {
    kind: 'deleteDefinition',
    namespace,
    name: textAt(fields, 2, 'service name'),
  } as const;
  if (fields.length === 3) return body;
  const ifVersion = uintAt(fields, 3, 'version');
  if (ifVersion === 0) throw new MalformedArrayError('version: must be omitted if 0');
  return { ...body, ifVersion };
}

export const statusToArray = (status: DefinitionStatus): readonly unknown[] => [
  status.healthy,
  status.total,
  status.copies,
  status.activeFailover,
  status.splitHealthy,
  status.incomplete,
  status.updatedAtMs,
  status.updatedBy,
];

export function statusFromArray(array: unknown): DefinitionStatus {
  const fields = asFields(array, 8, 'definition status');
  const counts = asList(fields[4], 'split counts');
  return {
    healthy: uintAt(fields, 0, 'healthy'),
    total: uintAt(fields, 1, 'total'),
    copies: uintAt(fields, 2, 'copies'),
    activeFailover: textsAt(fields, 3, 'active failover'),
    splitHealthy: counts.map((_, at) => uintAt(counts, at, 'split count')),
    incomplete: flagAt(fields, 5, 'incomplete'),
    updatedAtMs: uintAt(fields, 6, 'unix time'),
    updatedBy: textAt(fields, 7, 'actor'),
  };
}

export interface StoredDefinition
  extends Pick<DefinitionStatus, 'incomplete' | 'updatedAtMs' | 'updatedBy'> {
  readonly definition: Definition;
  readonly version: number;
  /** The `max_definition_members` setting of the node that received the last put. */
  readonly memberLimit: number;
}

export const storeDefinition = (stored: StoredDefinition): Uint8Array =>
  pack([
    FORMAT_VERSION,
    definitionToArray(stored.definition),
    stored.version,
    stored.incomplete,
    stored.updatedAtMs,
    stored.updatedBy,
    stored.memberLimit,
  ]);

export function loadDefinition(value: Uint8Array): StoredDefinition {
  const fields = asFields(unpack(value), 7, 'stored definition');
  if (fields[0] !== FORMAT_VERSION) throw new MalformedArrayError('definition: unknown format');
  return {
    definition: definitionFromArray(fields[1]),
    version: uintAt(fields, 2, 'version'),
    incomplete: flagAt(fields, 3, 'incomplete'),
    updatedAtMs: uintAt(fields, 4, 'unix time'),
    updatedBy: textAt(fields, 5, 'actor'),
    memberLimit: uintAt(fields, 6, 'member limit'),
  };
}

/** A put that changed a definition, or a delete that removed one. */
export interface DefinitionChange {
  readonly sequence: number;
  /**
   * The journal's next position when this change was made, which orders it among the instance
   * changes.
   */
  readonly position: number;
  /** The registry's revision after the change. */
  readonly revision: Revision;
  /** Unix time on the leader's clock. */
  readonly atMs: number;
  readonly actor: string;
  readonly from: string;
  /** The new definition for a put, or the removed one for a delete. */
  readonly definition: Definition;
  readonly version: number;
  readonly isDeleted: boolean;
}

/** Zero-padded, so that keys sort by sequence. */
export const definitionChangeKey = (sequence: number): string =>
  `h/definitions/${String(sequence).padStart(12, '0')}`;

export const storeChange = (change: DefinitionChange): Uint8Array =>
  pack([
    FORMAT_VERSION,
    change.sequence,
    change.position,
    change.revision,
    change.atMs,
    change.actor,
    change.from,
    definitionToArray(change.definition),
    change.version,
    change.isDeleted,
  ]);

export function loadChange(value: Uint8Array): DefinitionChange {
  const fields = asFields(unpack(value), 10, 'definition change');
  if (fields[0] !== FORMAT_VERSION)
    throw new MalformedArrayError('definition change: unknown format');
  return {
    sequence: uintAt(fields, 1, 'sequence'),
    position: uintAt(fields, 2, 'journal position'),
    revision: revision(uintAt(fields, 3, 'revision')),
    atMs: uintAt(fields, 4, 'unix time'),
    actor: textAt(fields, 5, 'actor'),
    from: textAt(fields, 6, 'origin'),
    definition: definitionFromArray(fields[7]),
    version: uintAt(fields, 8, 'version'),
    isDeleted: flagAt(fields, 9, 'deleted'),
  };
}
