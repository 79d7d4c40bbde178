// Every field of an instance, described once for files, flags and command levels. registry.proto
// documents what the fields mean.
import { REPORTED_CHECKS_LEVEL } from '../command-levels.ts';
import type { Protos } from '../../schema/messages.ts';
import type { HealthCheck, Stored } from './stored-check.ts';

type Instance = Required<Protos['Instance']>;

interface Description {
  /** Selects the reader for files and HTTP bodies. */
  readonly type: string;
  readonly flag?: string;
  /** The command level that introduced the field. An older node would skip it. */
  readonly level?: number;
  /** The registry maintains the field, so it is not part of the stored body. */
  readonly isState?: true;
}

const TABLE = {
  namespace: { type: 'name', flag: '--namespace' },
  service_name: { type: 'name', flag: '--service' },
  instance_id: { type: 'name', flag: '--id' },
  host: { type: 'host', flag: '--host' },
  port: { type: 'port', flag: '--port' },
  status: { type: 'status', flag: '--status', isState: true },
  metadata: { type: 'textMap', flag: '--meta' },
  tags: { type: 'textList', flag: '--tag' },
  version: { type: 'text', flag: '--service-version' },
  region: { type: 'text', flag: '--region' },
  zone: { type: 'text', flag: '--zone' },
  weight: { type: 'count', flag: '--weight' },
  ports: { type: 'portMap', flag: '--named-port' },
  checks: { type: 'checks', flag: '--check' },
  ttl_ms: { type: 'milliseconds', flag: '--ttl-ms' },
  generation: { type: 'int64', isState: true },
  revision: { type: 'int64', isState: true },
  registered_at_ms: { type: 'int64', isState: true },
  last_heartbeat_ms: { type: 'int64', isState: true },
  deregister_after_ms: { type: 'milliseconds', flag: '--deregister-after-ms' },
  maintenance: { type: 'boolean', isState: true },
  lifecycle: { type: 'lifecycle', isState: true },
  copy_of: { type: 'text', isState: true },
  condition: { type: 'text', isState: true },
  subset: { type: 'text', isState: true },
  registered_weight: { type: 'count', isState: true },
  permanent: { type: 'boolean', flag: '--permanent', level: REPORTED_CHECKS_LEVEL },
  origin: { type: 'origin', level: REPORTED_CHECKS_LEVEL },
} as const satisfies Record<keyof Instance, Description>;
type Table = typeof TABLE;

export const INSTANCE_FIELDS = Object.entries<Description & Pick<Table[keyof Table], 'type'>>(
  TABLE,
).map(([name, row]) => ({ name, ...row }));

/** The names of the fields whose description matches. */
type Named<Match> = {
  [Name in keyof Table]: Table[Name] extends Match ? Name : never;
}[keyof Table];

export type Origin = Stored<Required<Protos['Origin']>>;

/**
 * The client-supplied part of an instance, validated and with defaults filled in. Encoded
 * canonically by instance-codec.ts. Fields with a level may be absent.
 */
export interface InstanceBody
  extends Stored<Omit<Instance, Named<{ isState: true } | { level: number }> | 'checks'>>,
    Partial<Stored<Pick<Instance, Exclude<Named<{ level: number }>, 'origin'>>>> {
  readonly checks: readonly HealthCheck[];
  readonly origin?: Origin | undefined;
}
