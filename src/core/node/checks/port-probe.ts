// The probe of an instance's main port: one TCP connection, whether or not the instance has checks.
import { CONNECTION_REFUSED } from '../../ports/prober.ts';
import { CANDIDATE_PROBE, decodeEndpoint, type InstanceRecord } from '../../registry/index.ts';
import { instanceHash } from './assignment.ts';
import { type ActiveCheck, type CheckTask, newTask } from './check-task.ts';
import type { Verdict } from './peer-probes.ts';

export const PORT_PROBE: ActiveCheck = {
  name: CANDIDATE_PROBE,
  target: { kind: 'tcp', port: 0 },
  intervalMs: 1000,
  timeoutMs: 2000,
  failuresToUnhealthy: 1,
  successesToHealthy: 1,
};

/** Undefined if the instance has no main port. */
export function portProbeOf(record: InstanceRecord): CheckTask | undefined {
  const { host, port } = decodeEndpoint(record.encoded);
  if (port === 0) return undefined;
  const instance = {
    record,
    host,
    port,
    hash: instanceHash(record),
    deregisterAfterMs: 0,
    recoveryMs: 0,
    startingUntilMs: Number.NEGATIVE_INFINITY,
    awaitedUntilMs: Number.NEGATIVE_INFINITY,
  };
  const schedule = { slot: -1, jitterHash: 0, dueMs: Number.NEGATIVE_INFINITY };
  return newTask(instance, PORT_PROBE, schedule);
}

export const isRefusal = ({ result, output }: Verdict): boolean =>
  result === 'failed' && output === CONNECTION_REFUSED;
