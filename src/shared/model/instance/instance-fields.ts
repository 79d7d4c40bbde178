// Every field of an instance, described once for encodings, files, flags, copies, mirrors and
// command levels. registry.proto documents what the fields mean.
import { REPORTED_CHECKS_LEVEL } from '../levels/replay-levels.ts';
import type { Instance } from '../../schema/gen/rollcall/v1/Instance.ts';
import { type CamelCase, camelCase } from '../../text/camel-case.ts';
import type { RecordLimits } from './record-limits.ts';

interface Field {
  /** As in registry.proto. */
  readonly number: number;
  readonly flag?: string;
  /** The command level that introduced the field. A stored command states it. */
  readonly level?: number;
}

/** The registry maintains the field, so it is not part of the stored body. */
interface StateField extends Field {
  readonly isState: true;
  readonly type: 'status' | 'lifecycle' | 'int64' | 'boolean' | 'text' | 'count';
}

interface BodyField extends Field {
  /** The copy that a service definition makes has the value of its original. */
  readonly isCopied: boolean;
  /** The record that a mirror makes has the value that the instance has in the other cluster. */
  readonly isMirrored: boolean;
}

/** Its validation, its flag and its display follow from its row. */
interface TextField extends BodyField {
  readonly type: 'text';
  readonly flag: string;
  readonly help: string;
  /** A fixed limit, or the name of a configurable one. */
  readonly maxBytes: number | keyof RecordLimits;
}

interface OtherField extends BodyField {
  /** Selects the reader for files and HTTP bodies. */
  readonly type:
    | ('name' | 'host' | 'port' | 'count' | 'milliseconds' | 'boolean')
    | ('textList' | 'textMap' | 'portMap' | 'checks' | 'origin');
}

const KEPT = { isCopied: true, isMirrored: true } as const;
/** A copy and a mirrored record have their own value, or none. */
const OWN = { isCopied: false, isMirrored: false } as const;

// biome-ignore format: one row per field
const TABLE = {
  namespace: { number: 1, type: 'name', flag: '--namespace', ...KEPT },
  service_name: { number: 2, type: 'name', flag: '--service', ...OWN },
  instance_id: { number: 3, type: 'name', flag: '--id', ...OWN },
  host: { number: 4, type: 'host', flag: '--host', ...KEPT },
  port: { number: 5, type: 'port', flag: '--port', ...KEPT },
  status: { number: 6, type: 'status', flag: '--status', isState: true },
  metadata: { number: 7, type: 'textMap', flag: '--meta', ...KEPT },
  tags: { number: 8, type: 'textList', flag: '--tag', ...KEPT },
  version: { number: 9, type: 'text', flag: '--service-version', ...KEPT,
    maxBytes: 'versionBytes', help: 'version of the service; also --version' },
  region: { number: 10, type: 'text', flag: '--region', ...KEPT,
    maxBytes: 'regionBytes', help: 'region of the instance' },
  zone: { number: 11, type: 'text', flag: '--zone', ...KEPT,
    maxBytes: 'zoneBytes', help: 'availability zone of the instance' },
  weight: { number: 12, type: 'count', flag: '--weight', ...KEPT },
  ports: { number: 13, type: 'portMap', flag: '--named-port', ...KEPT },
  checks: { number: 14, type: 'checks', flag: '--check', ...OWN },
  ttl_ms: { number: 15, type: 'milliseconds', flag: '--ttl-ms', ...OWN },
  generation: { number: 16, type: 'int64', isState: true },
  revision: { number: 17, type: 'int64', isState: true },
  registered_at_ms: { number: 18, type: 'int64', isState: true },
  last_heartbeat_ms: { number: 19, type: 'int64', isState: true },
  deregister_after_ms: { number: 20, type: 'milliseconds', flag: '--deregister-after-ms', ...OWN },
  maintenance: { number: 21, type: 'boolean', isState: true },
  lifecycle: { number: 22, type: 'lifecycle', isState: true },
  copy_of: { number: 23, type: 'text', isState: true },
  condition: { number: 27, type: 'text', isState: true },
  subset: { number: 28, type: 'text', isState: true },
  registered_weight: { number: 24, type: 'count', isState: true },
  permanent: { number: 25, type: 'boolean', flag: '--permanent', ...OWN,
    level: REPORTED_CHECKS_LEVEL },
  origin: { number: 26, type: 'origin', ...OWN, level: REPORTED_CHECKS_LEVEL },
} as const satisfies Record<keyof Instance, StateField | TextField | OtherField>;
type Table = typeof TABLE;

/** The names of the fields whose row matches. */
export type FieldName<Match = unknown> = {
  [Name in keyof Table]: Table[Name] extends Match ? Name : never;
}[keyof Table];

/** `key` is the field's name in a body, and in the SDK's options. */
type Row<Match = unknown> = {
  [Name in FieldName<Match>]: Field &
    Partial<Omit<BodyField, keyof Field> & Pick<StateField, 'isState'>> &
    Table[Name] & { readonly name: Name; readonly key: CamelCase<Name> };
}[FieldName<Match>];

export const INSTANCE_FIELDS = Object.entries(TABLE).map(([name, row]) => ({
  name,
  key: camelCase(name),
  ...row,
})) as readonly Row[];

export const TEXT_FIELDS = INSTANCE_FIELDS.filter((row): row is Row<TextField> => 'help' in row);

export const MIRRORED_FIELDS = INSTANCE_FIELDS.filter(
  (row): row is Row<{ isMirrored: true }> => row.isMirrored === true,
);

/** The field numbers of rollcall.v1.Instance. */
export const INSTANCE_FIELD = Object.fromEntries(
  INSTANCE_FIELDS.map(({ name, number }) => [name, number]),
) as Readonly<Record<FieldName, number>>;

/** The field numbers of rollcall.v1.Origin. */
export const ORIGIN_FIELD = { source: 1, agent: 2, details: 3 } as const;
