// The conditional writes that Consul's routes consist of, each a call of a shared handler.
import { DEFAULT_CHECK_LEVEL } from '../../../../shared/model/levels/command-levels.ts';
import { consulFieldError } from '../../format/field-errors.ts';
import { withDefaultCheck } from '../../format/merge.ts';
import { instanceOf, type Registration } from '../../format/registration.ts';
import { revision } from '../../../../shared/lib/ids.ts';
import { RegistryError } from '../../../../shared/model/protocol/registry-error.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  type CheckStatus,
  findReportedCheck,
  type InstanceRecord,
  parseInstance,
} from '../../../../core/registry/index.ts';
import { deregister, register, reportCheck } from '../../../../api/handlers/registrations.ts';
import type { InstanceInput } from '../../../../shared/model/instance/instance-rules.ts';
import { parseRegister } from '../../../../api/validation/request.ts';
import { isDueForCatalog, rememberNote } from '../check-notes.ts';
import { badRequest } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import type { Write } from './transaction.ts';

/** The values of rollcall.v1.Instance.Lifecycle. */
const LIFECYCLES = { serving: 1, starting: 2, draining: 3 } as const;

export function instanceInput(registration: Registration): InstanceInput {
  const instance = instanceOf(registration);
  return { status: 0, ...instance, lifecycle: LIFECYCLES[instance.lifecycle] };
}

/** Registers the instance if `before` is still the current record, or if there still is none. */
export function putInstance(
  context: ConsulContext,
  { caller }: ConsulCall,
  requested: Registration,
  before: InstanceRecord | undefined,
): Write {
  const { node, settings, limits } = context;
  // An older member would fail the check of a UDP service.
  const hasDefaultCheck = node.registry.level >= DEFAULT_CHECK_LEVEL && limits.checks > 0;
  const policy = { hasDefaultCheck, reapAfterMs: settings.reapAfterMs };
  const registration = withDefaultCheck(requested, policy, limits);
  const instance = instanceInput(registration);
  const ifGeneration = before?.generation ?? revision(0);
  const input = { instance, requestId: '', ifGeneration, ifAbsent: before === undefined };
  const holdsFor = (record: InstanceRecord | undefined): boolean => {
    const { body, lifecycle } = parseInstance('instance', instance, limits);
    if (record?.lifecycle !== lifecycle) return false;
    return Buffer.compare(record.encoded.subarray(0, record.bodyLength), body) === 0;
  };
  const rethrow = (error: unknown): never => {
    if (!(error instanceof RegistryError) || error.code !== 'invalidArgument') throw error;
    const message = consulFieldError(error, registration);
    // A merged registration may be invalid only because `before` is stale.
    throw before === undefined ? new RegistryError(error.code, message) : badRequest(message);
  };
  return {
    effect: { namespace: instance.namespace, instanceId: instance.instanceId, holdsFor },
    get command() {
      try {
        return parseRegister(input, limits);
      } catch (error) {
        return rethrow(error);
      }
    },
    submit: () => register(context, input, caller).catch(rethrow),
  };
}

export function removeInstance(
  context: ConsulContext,
  { caller }: ConsulCall,
  { namespace, instanceId, generation }: InstanceRecord,
  reason = '',
): Write {
  const input = { namespace, instanceId, generation, requestId: '', reason, drain: undefined };
  return {
    effect: { namespace, instanceId, holdsFor: (record) => record === undefined },
    command: { kind: 'deregister', namespace, instanceId, generation, reason },
    submit: () => deregister(context, input, caller),
  };
}

/** `check` is the HealthCheck.name. */
export function reportStatus(
  context: ConsulContext,
  { caller }: ConsulCall,
  before: InstanceRecord,
  report: { readonly check: string; readonly status: CheckStatus; readonly output: string },
): Write {
  const { check, output } = report;
  const status = CHECK_STATUS_BY_NUMBER.indexOf(report.status);
  const { namespace, instanceId, generation } = before;
  const result = findReportedCheck(before, check)?.result;
  const isSameStatus = result?.status === report.status;
  const updatesOutput = isSameStatus && isDueForCatalog(result, output, context.clock.unixNow());
  const input = { namespace, instanceId, generation, check, status, output };
  const holdsFor = (record: InstanceRecord | undefined): boolean =>
    record !== undefined && findReportedCheck(record, check)?.result?.status === report.status;
  return {
    effect: { namespace, instanceId, holdsFor },
    async submit() {
      await reportCheck(context, { ...input, updatesOutput }, caller);
      if (isSameStatus) rememberNote(result, output);
    },
  };
}
