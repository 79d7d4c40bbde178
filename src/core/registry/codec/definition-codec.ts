// Encodes service definitions as positional arrays: in commands, in results, and in the state store
// under `f/<namespace>/<name>`, with their audit log under `h/definitions/<sequence>`.
import { sameBytes } from '../instance/body-scan.ts';
import {
  added,
  convert,
  flag,
  independent,
  indexed,
  list,
  maybe,
  optional,
  revisionField,
  struct,
  text,
  uint,
  versioned,
} from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { pack } from '../../../shared/msgpack/positional.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import type { Definition, DefinitionStatus } from '../model/definition.ts';
import { DEFAULT_SCALE } from '../model/weights.ts';
import { selectAll, type Selector } from '../model/selector.ts';

export const definitionKey = (namespace: string, name: string): string => `f/${namespace}/${name}`;

const metadata = convert(
  list(struct('metadata pair', { key: text, value: text })),
  (map: Selector['metadata']) =>
    Array.from(map, ([key, value]) => ({ key, value })).toSorted((left, right) =>
      compareBytewise(left.key, right.key),
    ),
  (pairs) => new Map(pairs.map(({ key, value }) => [key, value])),
);

/** Its namespace is not stored: `definitionCodec` fills it in. */
const selectorCodec = convert(
  struct('selector', {
    services: list(text),
    tags: list(text),
    metadata,
    zone: text,
    region: text,
    version: text,
  }),
  (selector: Selector) => selector,
  (fields) => ({ ...selectAll(''), ...fields }),
);

export const definitionCodec = convert(
  struct<Definition>('definition', {
    namespace: text,
    name: text,
    selector: maybe(selectorCodec),
    ports: list(struct('port', { name: text, port: uint, targetPort: uint, targetName: text })),
    split: list(struct('subset', { selector: selectorCodec, percent: uint })),
    failover: list(text),
    minHealthy: uint,
    callPolicy: optional(
      struct('call policy', {
        protocol: text,
        timeoutMs: uint,
        maxAttempts: uint,
        ejectionFailures: uint,
        ejectionMs: uint,
      }),
    ),
    protection: independent(struct('protection', { isOn: maybe(flag), lastResortMs: uint })),
  }),
  (definition: Definition) => definition,
  (definition) => {
    const { namespace, selector, split } = definition;
    return {
      ...definition,
      selector: selector && { ...selector, namespace },
      split: split.map((subset) => ({ ...subset, selector: { ...subset.selector, namespace } })),
    };
  },
);

/** The encoding is canonical: equal definitions give equal bytes. */
export const encodeDefinition = (definition: Definition): Uint8Array =>
  pack(definitionCodec.encode(definition));

export function isSame(one: Definition, other: Definition): boolean {
  const bytes = encodeDefinition(one);
  return sameBytes(bytes, 0, bytes.length, encodeDefinition(other));
}

export const definitionStatusCodec = struct<DefinitionStatus>('definition status', {
  healthy: uint,
  total: uint,
  copies: uint,
  activeFailover: list(text),
  splitHealthy: list(uint),
  incomplete: flag,
  updatedAtMs: uint,
  updatedBy: text,
});

export interface StoredDefinition
  extends Pick<DefinitionStatus, 'incomplete' | 'updatedAtMs' | 'updatedBy'> {
  readonly definition: Definition;
  readonly version: number;
  /** The `max_definition_members` setting in the last put or follow-up entry. */
  readonly memberLimit: number;
  /** The total weight of one percent of the split. */
  readonly scale: number;
  /** A tombstone: it has no rules, and stays until the service's records are restored. */
  readonly isDeleted: boolean;
  /**
   * Set from a restore until a put, or until the split has been seen to work. `suspended`: it would
   * exclude every healthy member, so its shares of 0% are ignored. Since command level 20.
   */
  readonly restore?: 'unconfirmed' | 'suspended' | undefined;
  /**
   * The limit that keeps an incomplete service waiting, unless it is the free capacity: the reserve
   * of its namespace, or the fan-out of an instance. Since command level 20.
   */
  readonly waitsFor?: 'reserve' | 'instance' | undefined;
  /**
   * Every service of the namespace that has a selector counts as incomplete. At most one definition
   * of a namespace has this flag. Since command level 20.
   */
  readonly marksNamespace?: boolean | undefined;
  /**
   * Name patterns for the services of the namespace that the client of the last put could operate.
   * Undefined: all. Since command level 21.
   */
  readonly operable?: readonly string[] | undefined;
}

export const { store: storeDefinition, load: loadDefinition } = versioned<StoredDefinition>(
  'definition',
  {
    definition: definitionCodec,
    version: uint,
    incomplete: flag,
    updatedAtMs: uint,
    updatedBy: text,
    memberLimit: uint,
    scale: added(uint, DEFAULT_SCALE),
    isDeleted: added(flag, false),
    restore: optional(indexed(['unconfirmed', 'suspended'])),
    waitsFor: independent(indexed(['reserve', 'instance'])),
    marksNamespace: independent(flag),
    operable: independent(list(text)),
  },
);

/** The last version of a deleted definition. */
export interface DeletedVersion {
  readonly namespace: string;
  readonly name: string;
  readonly version: number;
}

export const DELETED_VERSIONS_SCOPE = 'deleted';

export const deletedVersionKey = (namespace: string, name: string): string =>
  `h/${DELETED_VERSIONS_SCOPE}/${namespace}/${name}`;

export const { store: storeDeletedVersion, load: loadDeletedVersion } = versioned<DeletedVersion>(
  'deleted version',
  { namespace: text, name: text, version: uint },
);

/** A put that changed a definition, a delete that removed one, or the retirement of a service. */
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
  /** The status after a put, if a share had no healthy instance. Since command level 23. */
  readonly splitHealthy?: readonly number[] | undefined;
  /** The definition then only names the service, and the version is 0. Since command level 23. */
  readonly isRetirement?: boolean | undefined;
}

/** Zero-padded, so that keys sort by sequence. */
export const definitionChangeKey = (sequence: number): string =>
  `h/definitions/${String(sequence).padStart(12, '0')}`;

export const { store: storeChange, load: loadChange } = versioned<DefinitionChange>(
  'definition change',
  {
    sequence: uint,
    position: uint,
    revision: revisionField,
    atMs: uint,
    actor: text,
    from: text,
    definition: definitionCodec,
    version: uint,
    isDeleted: flag,
    isRetirement: optional(flag),
    splitHealthy: independent(list(uint)),
  },
);
