// Instances with active checks. Each has its own host, whose condition the plan controls and the
// nodes must detect.
import { EMPTY_HTTP_TARGET, type InstanceRecord } from '../../../src/core/registry/index.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { checkOf, type ItemFields, reportedCheck } from '../../unit/core/registry/fixtures.ts';
import type { Condition, InstanceFixture } from '../../support/instance-fixture.ts';
import type { Machine } from '../machines/machine.ts';
import { AGENT, EXTENDED, OWNED } from '../plan/agent-plan.ts';
import { SELF_REGISTERED } from '../plan/crash-plan.ts';
import { DB, MANAGED, SUCCESSORS, WEB } from '../plan/incident-plan.ts';
import { CHECKED } from '../plan/plan.ts';

/** These instances are removed after their check has failed for too long. */
const REMOVED: readonly string[] = ['k3', 'k4'];
const REMOVED_AFTER_MS = 2000;
const PORT = 8080;
const MANAGEMENT_PORT = 8081;

const isChecked = (instanceId: string): boolean =>
  CHECKED.includes(instanceId) || DB.includes(instanceId) || instanceId === EXTENDED;

const hasOwnHost = (instanceId: string): boolean =>
  isChecked(instanceId) ||
  WEB.includes(instanceId) ||
  SUCCESSORS.includes(instanceId) ||
  SELF_REGISTERED.includes(instanceId);

const checkedAddress = (instanceId: string): string =>
  `${hostOf(instanceId)}:${MANAGED.includes(instanceId) ? MANAGEMENT_PORT : PORT}`;

/** Whether the registry may remove the instance even though it never missed a heartbeat. */
export const mayFail = (instanceId: string): boolean => REMOVED.includes(instanceId);

/** The check-related fields of the instance's registration. */
export function checkedPart(instanceId: string): ItemFields {
  if (OWNED.includes(instanceId)) {
    return { checks: [reportedCheck('up')], origin: { source: 'sim', agent: AGENT, details: '' } };
  }
  const target = { ...EMPTY_HTTP_TARGET, path: '/', expectedStatuses: '200' };
  const fields = {
    intervalMs: 500,
    timeoutMs: 200,
    ...(instanceId === EXTENDED && { target }),
    ...(MANAGED.includes(instanceId) && {
      target: { kind: 'tcp', port: MANAGEMENT_PORT } as const,
    }),
  };
  return {
    host: hostOf(instanceId),
    port: hasOwnHost(instanceId) ? PORT : PORT + Number(instanceId.slice(1)),
    checks: isChecked(instanceId) ? [checkOf('tcp', { ...fields, failuresToUnhealthy: 2 })] : [],
    deregisterAfterMs: mayFail(instanceId) ? REMOVED_AFTER_MS : 0,
  };
}

const hostOf = (instanceId: string): string =>
  `10.0.0.${hasOwnHost(instanceId) ? 1 + Number(instanceId.slice(1)) : 1}`;

export const mainAddressOf = (instanceId: string): string => `${hostOf(instanceId)}:${PORT}`;

/** Sets the condition of the instance's host. */
export function setCondition(
  instances: InstanceFixture,
  instanceId: string,
  condition: Condition,
): void {
  // The main port accepts connections while only the management port fails.
  instances.set(mainAddressOf(instanceId), condition === 'gone' ? condition : 200);
  instances.set(checkedAddress(instanceId), condition);
}

/**
 * After convergence, every up-to-date node must report each instance with the status of its host.
 */
export function verifyChecks({
  members,
  instances,
  revision: last,
}: {
  readonly members: readonly Machine[];
  readonly instances: InstanceFixture;
  readonly revision: number;
}): readonly Violation[] {
  const verify = (node: string, record: InstanceRecord): readonly Violation[] => {
    const found = isChecked(record.instanceId) ? record.health?.checks[0] : undefined;
    const isHealthy = instances.conditionOf(checkedAddress(record.instanceId)) === 200;
    const expected = isHealthy ? 'healthy' : 'unhealthy';
    if (found === undefined || found.result?.status === expected) return [];
    const evidence = `${node} has ${describe(record)}, and its host is ${expected}`;
    return [{ guarantee: 'checks', evidence }];
  };
  return members.flatMap(({ id, node }) => {
    // A removed member has a stale state.
    if (node === undefined || node.registry.revision < last) return [];
    return [...node.registry.records()].flatMap((record) => verify(id, record));
  });
}

const describe = ({ instanceId, health }: InstanceRecord): string =>
  `${instanceId} as ${JSON.stringify(health?.checks[0]?.result ?? 'undecided')}`;
