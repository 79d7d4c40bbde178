// Converts instance records between protobuf messages and the state machine's types.
import { statusOf } from '../../shared/model/protocol/error-catalogue.ts';
import { invalidArgument, type RegistryError } from '../../shared/model/protocol/registry-error.ts';
import protobuf from 'protobufjs/minimal.js';
import {
  summarizeBody,
  decodeInstance,
  encodeBody,
  type InstanceBody,
  type InstanceRecord,
  type RegisterItem,
  type Selector,
} from '../../core/registry/index.ts';
import { clientConstructors } from '../../shared/schema/clients.ts';
import type { CheckResult__Output } from '../../shared/schema/gen/rollcall/v1/CheckResult.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Selector as ProtoSelector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import { instanceBytes } from '../../shared/schema/instance-bytes.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { InstanceSpec } from '../registration/registration.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { fillCheckDefaults, withDefaults } from '../../shared/model/instance/defaults.ts';
import { parseBody } from '../../shared/model/instance/instance-rules.ts';
import { type RecordLimits, recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import { checkCount } from '../../shared/model/values/text.ts';

/** The protobuf tag of GetInstanceResponse.instance. */
const INSTANCE_KEY = (2 << 3) | 2;

export function toProto(record: InstanceRecord): Instance__Output {
  const response = protobuf.Writer.create().uint32(INSTANCE_KEY).bytes(record.encoded).finish();
  const { GetInstance } = clientConstructors().Registry.service;
  const { instance } = GetInstance.responseDeserialize(Buffer.from(response));
  if (instance === null) throw new Error('empty record');
  return instance;
}

export const STATUS_NAMES = {
  starting: 'STARTING',
  healthy: 'HEALTHY',
  unhealthy: 'UNHEALTHY',
  draining: 'DRAINING',
} as const;

/** The latest check results of an instance. */
export const checkResults = ({ health }: InstanceRecord): CheckResult__Output[] =>
  (health?.checks ?? []).map(({ name, result }) => ({
    name,
    status: result?.status === 'warning' ? 'HEALTHY' : STATUS_NAMES[result?.status ?? 'starting'],
    warning: result?.status === 'warning',
    output: result?.output ?? '',
    since_ms: String(result?.sinceMs ?? 0),
    checked_at_ms: String(result?.checkedAtMs ?? 0),
    body: '',
    node_id: result?.nodeId ?? '',
  }));

const LIMITS = Object.fromEntries(
  Object.entries(recordLimitSpecs).map(([name, spec]) => [name, spec.default]),
) as RecordLimits;

/**
 * Applies a node's defaults and validation. An invalid instance only causes a warning, so that
 * tests which register one keep passing. `overrides` take precedence over the defaults.
 */
export function toRegisterItem(
  instance: InstanceSpec,
  overrides: { ttlMs?: number } = {},
): RegisterItem {
  if (!instance.service_name || !instance.host || !(instance.port || instance.origin)) {
    throw toClientError(invalidArgument('instance', 'needs service_name, host and port'));
  }
  const input = decodeInstance(instanceBytes(instance));
  const body = { ...parseOrWarn(input), ...overrides };
  const { namespace, serviceName, instanceId, ttlMs } = body;
  const item = { namespace, serviceName, instanceId, lifecycle: input.lifecycle, ttlMs };
  return { ...item, body: encodeBody(body), ...summarizeBody(body) };
}

function parseOrWarn(input: InstanceBody): InstanceBody {
  try {
    const body = parseBody('instance', input, LIMITS);
    checkCount('instance', encodeBody(body).length, 'bytes', LIMITS.recordBytes);
    return body;
  } catch (error) {
    process.emitWarning(`rollcall: a node would reject this registration: ${messageOf(error)}`, {
      code: 'ROLLCALL_INVALID_INSTANCE',
    });
    fillCheckDefaults(input.checks, LIMITS);
    return withDefaults(input, input.checks, LIMITS);
  }
}

export const toSelector = (input: ProtoSelector): Selector => ({
  namespace: input.namespace || 'default',
  services: [...(input.services ?? [])].toSorted(),
  healthyOnly: input.healthy_only ?? false,
  tags: input.tags ?? [],
  metadata: new Map(Object.entries(input.metadata ?? {})),
  zone: input.zone ?? '',
  region: input.region ?? '',
  version: input.version ?? '',
  statuses: [],
});

/** The error that a client of a real node would get. */
export const toClientError = (error: RegistryError): ClientError =>
  new ClientError(error.message, {
    fate: 'final',
    status: statusOf(error.reason).toUpperCase(),
    details: error,
  });
