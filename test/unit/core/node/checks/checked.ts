// Builds a check task that has not been probed yet, for threshold tests.
import { assert, defined } from '../../../../../src/shared/lib/assert.ts';
import {
  type CheckTask,
  emptyReason,
  isActive,
} from '../../../../../src/core/node/checks/check-task.ts';
import type { HealthCheck, CheckResultItem } from '../../../../../src/core/registry/index.ts';
import { checkOf, register, sessionOf, verdict, verdicts } from '../../registry/fixtures.ts';

/** `recorded` is the check's verdict in the log. */
export function taskOf(
  recorded: CheckResultItem['status'] | undefined,
  fields: Partial<HealthCheck> = {},
  instance: Parameters<typeof register>[0] & { readonly instanceId: string } = { instanceId: 'a' },
): CheckTask {
  const check = checkOf('tcp', fields);
  assert(isActive(check), 'only an active check has a task');
  const session = sessionOf({}, undefined, 3);
  session.apply(register({ ...instance, checks: [check] }));
  if (recorded !== undefined) session.apply(verdicts(verdict(instance.instanceId, 1, recorded)));
  const record = defined(session.registry.get('default', instance.instanceId), 'it is registered');
  return {
    instance: {
      record,
      host: '10.0.0.1',
      port: 8080,
      hash: 1,
      deregisterAfterMs: 0,
      recoveryMs: 0,
      startingUntilMs: 0,
      awaitedUntilMs: 0,
    },
    check,
    jitterHash: 1,
    slot: 0,
    createdMs: 0,
    dueMs: 0,
    inFlight: false,
    successes: 0,
    failures: 0,
    isWarning: false,
    reason: emptyReason(),
  };
}
