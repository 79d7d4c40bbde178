// Finds the registrations that have taken the address of a failed instance. Read-only. Changing a
// rule or a constant here requires a new command level.
import { EVIDENCE_LEVEL, PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { resourceOf } from '../model/access-rule.ts';
import { allows } from '../model/grant.ts';
import { entriesAt, entriesAtAnyPort } from '../catalog/address-index.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import type { InstanceEntry } from '../catalog/catalog.ts';
import { allPortsOf, type Body, mainPortOf } from '../instance/body-scan.ts';
import type { CommandHeader, RegisterItem } from '../model/command.ts';
import { isVerified } from '../instance/instance-state.ts';
import { hostAndPort } from '../model/holder.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Failure, InstanceRecord } from '../instance/types.ts';

/** An address with more instances than this is that of a shared proxy, and identifies no process. */
const MAX_AT_ADDRESS = 16;

const groupsAt = ({ catalog, level }: RegistryState, body: Body): ReadonlySet<InstanceEntry>[] =>
  level < EVIDENCE_LEVEL
    ? [entriesAt(catalog.byAddress, body)]
    : entriesAtAnyPort(catalog.byAddress, body);

const claimedPorts = ({ level }: RegistryState, body: Body): readonly number[] =>
  (level < EVIDENCE_LEVEL ? [mainPortOf(body)] : allPortsOf(body)).filter((port) => port !== 0);

const hostOf = ({ encoded }: Body): string => hostAndPort(encoded).host;

/** Whether the registration's claim to an address lacks proof. Any tenant can state any address. */
export function isUnverifiedClaim(
  state: RegistryState,
  header: CommandHeader,
  item: RegisterItem,
): boolean {
  const { grants, level } = state;
  if (grants.access === undefined || level < PROTECTION_LEVEL) return false;
  const grant = header.grant === undefined ? undefined : grants.byNumber.get(header.grant);
  if (grant === undefined) return false;
  const body = { encoded: item.body, bodyLength: item.body.length };
  const isForeign = groupsAt(state, body).some(
    (entries) =>
      entries.size > MAX_AT_ADDRESS ||
      entries
        .values()
        .some(({ record }) => !allows(grant, 'register', record.namespace, resourceOf(record))),
  );
  return isForeign && claimedPorts(state, body).length > 0 && hostOf(body) !== header.from;
}

/** Whether a registration only updates an instance, and so claims no address. */
export const isSameEndpoint = (
  state: RegistryState,
  before: InstanceRecord,
  after: Body & Pick<InstanceRecord, 'serviceName'>,
): boolean =>
  before.serviceName === after.serviceName &&
  hostOf(before) === hostOf(after) &&
  String(claimedPorts(state, before)) === String(claimedPorts(state, after));

const keyOf = ({ namespace, instanceId }: InstanceRecord): string => `${namespace}/${instanceId}`;

/** The wanted instances with the record's host and one of its ports, sorted by namespace and id. */
export function othersAtAddress(
  state: RegistryState,
  record: InstanceRecord,
  isWanted: (other: InstanceRecord) => boolean,
): readonly InstanceRecord[] {
  const identity = state.level < EVIDENCE_LEVEL ? 'serviceName' : 'instanceId';
  const others = new Set<InstanceRecord>();
  for (const entries of groupsAt(state, record)) {
    if (entries.size > MAX_AT_ADDRESS) continue;
    for (const { record: one } of entries) {
      const isOther = one.namespace !== record.namespace || one[identity] !== record[identity];
      if (isOther && isWanted(one)) others.add(one);
    }
  }
  if (others.size === 0) return [];
  const [host, ports] = [hostOf(record), claimedPorts(state, record)];
  return [...others]
    .filter((one) => hostOf(one) === host)
    .filter((one) => claimedPorts(state, one).some((port) => ports.includes(port)))
    .toSorted((one, other) => compareBytewise(keyOf(one), keyOf(other)));
}

/** The failure of a candidate after later registrations at its address. */
export function afterClaims(
  { level }: RegistryState,
  failure: Failure,
  claims: readonly InstanceRecord[],
): Failure {
  if (claims.some(isVerified)) return { ...failure, kind: 'superseded' };
  const isNew = claims.length > 0 && level >= EVIDENCE_LEVEL && !failure.isContested;
  return isNew ? { ...failure, isContested: true } : failure;
}
