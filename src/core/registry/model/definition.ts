// A service definition (docs/design/routing.md): which instances are members of a service, how its
// traffic is split, and where it fails over. The functions here depend only on a definition and one
// record.
import type { Revision } from '../../../shared/lib/ids.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { DATACENTER_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import { hasMetadataKey, portsOf } from '../instance/body-scan.ts';
import { matchesAttributes, type Selector } from './selector.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { type CallPolicy, hasSettings } from '../../../shared/model/routing/call-policy.ts';

export interface PortMap {
  /** May be '' for the first port. */
  readonly name: string;
  /** The virtual port. */
  readonly port: number;
  /** 0: the port named `targetName`, or the instance's main port if that is ''. */
  readonly targetPort: number;
  readonly targetName: string;
}

export interface Subset {
  readonly selector: Selector;
  readonly percent: number;
}

/** Validated by the API layer. Its selectors have the definition's namespace and no status. */
export interface Definition {
  readonly namespace: string;
  readonly name: string;
  readonly selector: Selector | undefined;
  /** The first is the main port. */
  readonly ports: readonly PortMap[];
  readonly split: readonly Subset[];
  readonly failover: readonly string[];
  /** At least 1. */
  readonly minHealthy: number;
  /** Never empty once stored. For a put, see `withEffectivePolicy`. */
  readonly callPolicy?: CallPolicy | undefined;
  /** Like the call policy: never empty once stored, and kept by a put without it. */
  readonly protection?: Protection | undefined;
}

export interface Protection {
  /** Undefined: the cluster's default. */
  readonly isOn: boolean | undefined;
  /** 0: the cluster's default. */
  readonly lastResortMs: number;
}

/** The result of a search for the instances that a selector matches (selection.ts). */
export interface Scan {
  /** The revision at which the search began. */
  readonly revision: Revision;
  /** More than MAX_SCAN_IDS mean that there may be others. */
  readonly instanceIds: readonly string[];
}

/** The result of a definition at one revision. See DefinitionStatus in routing.proto. */
export interface DefinitionStatus {
  readonly healthy: number;
  readonly total: number;
  readonly copies: number;
  readonly activeFailover: readonly string[];
  readonly splitHealthy: readonly number[];
  readonly incomplete: boolean;
  readonly updatedAtMs: number;
  readonly updatedBy: string;
}

/** Whether the selector passes over the instances of other data centres. */
export const skipsRemote = ({ services, metadata }: Selector): boolean =>
  services.length === 0 && !metadata.has(DATACENTER_KEY);

/** Whether the definition's selector copies this record of its namespace. */
export function selects({ name, selector, ports }: Definition, record: InstanceRecord): boolean {
  const { serviceName, instanceId } = record;
  if (selector === undefined || serviceName === name) return false;
  if (selector.services.length > 0 && !selector.services.includes(serviceName)) return false;
  if (!matchesAttributes(selector, record) || isCopyId(instanceId)) return false;
  if (skipsRemote(selector) && hasMetadataKey(record, DATACENTER_KEY)) return false;
  const targetName = ports[0]?.targetName ?? '';
  return targetName === '' || portsOf(record).ports.has(targetName);
}

/** The position of the record's subset, or the number of subsets if it is in none. */
export function subsetOf({ split }: Definition, record: InstanceRecord): number {
  const position = split.findIndex(({ selector }) => matchesAttributes(selector, record));
  return position < 0 ? split.length : position;
}

/** The percentage of each subset, followed by that of the other members. */
export function sharesOf({ split }: Definition): readonly number[] {
  const shares = split.map(({ percent }) => percent);
  return [...shares, shares.reduce((rest, share) => rest - share, 100)];
}

/** If the subsets take all traffic but have no healthy member, the other members serve. */
export const fallbackShares = (shares: readonly number[]): readonly number[] => [
  ...shares.slice(0, -1),
  shares.at(-1) || 100,
];

export const withoutRules = ({
  namespace,
  name,
}: Pick<Definition, 'namespace' | 'name'>): Definition => ({
  namespace,
  name,
  selector: undefined,
  ports: [],
  split: [],
  failover: [],
  minHealthy: 1,
});

/**
 * What a put stores. Without a call policy or protection it keeps the existing one, and an empty one
 * removes it.
 */
export function withEffectivePolicy(
  sent: Definition,
  existing: Definition | undefined,
): Definition {
  const { callPolicy = existing?.callPolicy, protection = existing?.protection, ...rules } = sent;
  const hasProtection = protection?.isOn !== undefined || Boolean(protection?.lastResortMs);
  return {
    ...rules,
    ...(hasSettings(callPolicy) && { callPolicy }),
    ...(hasProtection && { protection }),
  };
}
