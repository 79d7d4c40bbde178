// Computes an instance's health after a registration, which decides the check results that it
// keeps. These functions do not modify the state.
import {
  EVIDENCE_LEVEL,
  PROTECTION_LEVEL,
  REPORTED_CHECKS_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import { effectiveGrant } from '../access/authorize.ts';
import { isOperator } from '../model/grant.ts';
import { agentMaintenanceCheck } from '../agents/agents.ts';
import { findService } from '../catalog/catalog.ts';
import { sameBytes } from '../instance/body-scan.ts';
import { decodeChecks, type EncodedCheck } from '../instance/instance-codec.ts';
import { agentOf } from '../instance/origin-codec.ts';
import type { CommandHeader, RegisterItem } from '../model/command.ts';
import { withChecks } from '../instance/check-list.ts';
import { restartRemovalTimer } from '../health/health.ts';
import { isProtectedMember } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { findNode, nodeCheck } from '../agents/stored-nodes.ts';
import type {
  CheckState,
  Health,
  HealthCheck,
  InstanceRecord,
  RecordedResult,
} from '../instance/types.ts';

/** A registration counts as a heartbeat, and restarts the removal timers. */
export function healthOfRegistration(
  state: RegistryState,
  before: InstanceRecord | undefined,
  item: RegisterItem,
  header: CommandHeader,
): Health | undefined {
  if (item.checks === undefined && item.level === undefined) return undefined;
  const { unixTimeMs } = header;
  const checks = checkStates(state, before, item, header);
  if (state.agentMaintenance.size > 0 || findService(state.catalog, item.namespace, NODE_SERVICE)) {
    const agent = agentOf({ ttlMs: item.ttlMs, encoded: item.body, bodyLength: item.body.length });
    const node = findNode(state, { namespace: item.namespace, agent });
    if (node && item.serviceName !== NODE_SERVICE)
      checks.push(nodeCheck(state, node, checks, unixTimeMs));
    const flag = agentMaintenanceCheck(state, item.namespace, agent, unixTimeMs);
    if (flag !== undefined) checks.push(flag);
  }
  const health = withChecks(undefined, checks, state.registryTimeMs);
  return health && restartRemovalTimer(health, state.registryTimeMs);
}

function checkStates(
  state: RegistryState,
  before: InstanceRecord | undefined,
  item: RegisterItem,
  header: CommandHeader,
): CheckState[] {
  if (item.checks === undefined) return [];
  if (before?.health === undefined && (item.level ?? 0) < REPORTED_CHECKS_LEVEL) {
    return item.checks.map((name) => ({ name, result: undefined }));
  }
  const now = decodeChecks(item.body);
  const kept = before === undefined ? undefined : keptResults(state, before, now);
  return now.checks.map(({ check }) => {
    const one = stateOf(check, kept?.get(check.name), header.unixTimeMs);
    return restrictsBody(state, header, check) ? { ...one, registeredFrom: header.from } : one;
  });
}

/** A tenant can register any address, and must not read the error pages of others that way. */
function restrictsBody(
  state: RegistryState,
  header: CommandHeader,
  { target }: HealthCheck,
): boolean {
  if (target.kind !== 'http' || target.failureBodyBytes === 0) return false;
  if (state.level < EVIDENCE_LEVEL || state.grants.access === undefined) return false;
  const grant = effectiveGrant(state, header.grant);
  return grant === undefined || !isOperator(grant);
}

/** The results, by check name, that remain valid for the new registration. */
function keptResults(
  state: RegistryState,
  before: InstanceRecord,
  now: ReturnType<typeof decodeChecks>,
): ReadonlyMap<string, RecordedResult | undefined> {
  const old = decodeChecks(before.encoded.subarray(0, before.bodyLength));
  const results = new Map(before.health?.checks.map(({ name, result }) => [name, result]));
  const isSameAddress = old.host === now.host && old.port === now.port;
  if (state.level < REPORTED_CHECKS_LEVEL) {
    const areAllSame =
      old.checks.length === now.checks.length &&
      now.checks.every((check, at) => isSame(old.checks[at], check));
    return isSameAddress && areAllSame ? results : new Map();
  }
  // Without a result the instance is `starting`, for good if the changed check is wrong.
  const survivesChange = state.level >= PROTECTION_LEVEL && isProtectedMember(state, before);
  for (const one of now.checks) {
    const previous = old.checks.find(({ check }) => check.name === one.check.name);
    if (!keepsResult(previous, one, isSameAddress, survivesChange)) results.delete(one.check.name);
  }
  return results;
}

function keepsResult(
  old: EncodedCheck | undefined,
  now: EncodedCheck,
  isSameAddress: boolean,
  survivesChange: boolean,
): boolean {
  const { initialStatus, target } = now.check;
  if (old === undefined || old.check.initialStatus !== initialStatus) return false;
  if (initialStatus !== undefined) return true;
  if (target.kind === 'reported') return old.check.target.kind === 'reported';
  return (
    isSameAddress && (isSame(old, now) || (survivesChange && old.check.target.kind !== 'reported'))
  );
}

const isSame = (old: EncodedCheck | undefined, now: EncodedCheck): boolean =>
  old !== undefined && sameBytes(old.bytes, 0, old.bytes.length, now.bytes);

function stateOf(
  { name, target, initialStatus: status, deregisterAfterMs: afterMs }: HealthCheck,
  kept: RecordedResult | undefined,
  unixTimeMs: number,
): CheckState {
  const initial = status && {
    status,
    output: '',
    sinceMs: unixTimeMs,
    checkedAtMs: unixTimeMs,
    nodeId: '',
  };
  return {
    name,
    result: kept ?? initial,
    ...(target.kind === 'reported' ? { ttlMs: target.ttlMs } : {}),
    ...(afterMs === undefined ? {} : { removal: { afterMs, failingSinceMs: undefined } }),
  };
}
