// The leader's table of the connections between self-registered instances and the members. It is not
// replicated: the members report their connections again to each new leader.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { ConnectionItem } from '../../ports/peer-protocol.ts';
import type { ConnectionState, InstanceRecord } from '../../registry/index.ts';

export interface ReportedConnection extends ConnectionItem {
  /** The member that has the connection. */
  readonly member: NodeId;
  /** Unix time of the report's arrival. */
  readonly reportedAtMs: number;
  /** Unix time at which the port was found closed after a missed heartbeat, as after a reboot. */
  refusedAtMs: number;
}

/** The latest renewal of a lease under this leader. */
interface Renewal {
  readonly atMs: number;
  /** Undefined until a renewal has arrived. */
  readonly via: NodeId | undefined;
}

export interface CurrentConnection {
  readonly connection: ReportedConnection;
  /** Unix time of the instance's last heartbeat under this leader, or 0. */
  readonly heartbeatMs: number;
}

type InstanceName = Pick<InstanceRecord, 'namespace' | 'instanceId'>;

const keyOf = ({ namespace, instanceId }: InstanceName): string => `${namespace}/${instanceId}`;

export class ConnectionTable {
  readonly #renewalOf: (record: InstanceRecord) => Renewal | undefined;
  /** For each instance, the latest report of each member. */
  readonly #reports = new Map<string, readonly ReportedConnection[]>();

  constructor(renewalOf: (record: InstanceRecord) => Renewal | undefined) {
    this.#renewalOf = renewalOf;
  }

  /** One report for each instance. The iterator survives changes. */
  *instances(): Generator<ReportedConnection, undefined> {
    for (const [first] of this.#reports.values()) if (first !== undefined) yield first;
  }

  get size(): number {
    return this.#reports.size;
  }

  put(member: NodeId, item: ConnectionItem, reportedAtMs: number): void {
    const key = keyOf(item);
    const others = this.#reports.get(key)?.filter((one) => one.member !== member) ?? [];
    this.#reports.set(key, [...others, { ...item, member, reportedAtMs, refusedAtMs: 0 }]);
  }

  delete(instance: InstanceName): void {
    if (this.#reports.size > 0) this.#reports.delete(keyOf(instance));
  }

  clear(): void {
    this.#reports.clear();
  }

  /** The connection of the instance's latest registration or heartbeat, if it has been reported. */
  find(record: InstanceRecord): CurrentConnection | undefined {
    const reports = this.#reports.get(keyOf(record));
    const renewal = reports && this.#renewalOf(record);
    if (reports === undefined || renewal === undefined) return undefined;
    const [connection] = reports
      .filter((one) => one.generation === record.generation)
      .filter(({ member }) => member === (renewal.via ?? member))
      .toSorted((one, other) => other.renewedAtMs - one.renewedAtMs);
    // Before the first renewal, the time is from the clock of another leader.
    return connection && { connection, heartbeatMs: renewal.via === undefined ? 0 : renewal.atMs };
  }

  /** Undefined unless the connection shows that the registered process still has its port. */
  stateOf(record: InstanceRecord): Exclude<ConnectionState, 'crashed'> | undefined {
    const { connection, heartbeatMs = 0 } = this.find(record) ?? {};
    if (connection === undefined || connection.isClosed || connection.refusedAtMs > heartbeatMs)
      return undefined;
    return connection.wasReached ? 'reached' : 'open';
  }
}
