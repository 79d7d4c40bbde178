// Verifies that the cluster supports newer request fields before they are sent. An older node would
// skip them as unknown protobuf fields, and for example register a weaker check.
import type { HealthCheck } from '../../shared/schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { ClientError } from './client-error.ts';
import type { RegistryCalls } from './registry-api.ts';
import {
  CHECK_FIELDS,
  CHECK_KINDS,
  KIND_NAMES,
  kindOf,
} from '../../shared/model/instance/check-fields.ts';
import { INSTANCE_FIELDS } from '../../shared/model/instance/instance-fields.ts';

/** A field or feature, and the command level that introduced it. */
export interface Requirement {
  readonly feature: string;
  readonly level: number;
}

type Levels = readonly { readonly name: string; readonly level?: number }[];

const CHECK_LEVELS: Levels = [
  ...KIND_NAMES.map((name) => ({ name, ...CHECK_KINDS[name] })),
  ...CHECK_FIELDS,
];
/** The level at which a cluster supports all fields. */
export const ALL_FIELDS_LEVEL = Math.max(
  ...[...CHECK_LEVELS, ...INSTANCE_FIELDS].map(({ level = 0 }) => level),
);

const STATUS_TIMEOUT_MS = 3000;
/** A new cluster starts at level 1, and raises it shortly after its first election. */
const RETRY_MS = 250;

/** Fields with their default value need no support. */
const requirementsOf = (message: object, fields: Levels, of: string): readonly Requirement[] =>
  fields.flatMap(({ name, level }) => {
    const value: unknown = Reflect.get(message, name);
    const isSet = Boolean(value) && value !== 'CHECK_STATUS_UNSPECIFIED';
    return level && isSet ? [{ feature: `${name} of ${of}`, level }] : [];
  });

const checkRequirements = (check: HealthCheck): readonly Requirement[] =>
  requirementsOf({ ...check, ...check[kindOf(check)] }, CHECK_LEVELS, 'a check');

/** Rejects unless every node knows all fields of these instances and their checks. */
export async function requireFieldSupport(
  client: RegistryCalls,
  instances: readonly Instance[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const [highest] = instances
    .flatMap((instance) => [
      ...requirementsOf(instance, INSTANCE_FIELDS, 'an instance'),
      ...(instance.checks ?? []).flatMap(checkRequirements),
    ])
    .toSorted((one, other) => other.level - one.level);
  if (highest !== undefined) await requireLevel(client, highest, signal);
}

/** Rejects below the level. The command level never decreases, so support cannot be lost later. */
export async function requireLevel(
  client: RegistryCalls,
  requirement: Requirement,
  signal?: AbortSignal,
): Promise<void> {
  const { runtime } = client;
  const untilMs = runtime.now() + client.timeoutMs;
  for (;;) {
    const error = await levelError(client, requirement);
    if (error === undefined) return;
    if (signal?.aborted === true || runtime.now() + RETRY_MS >= untilMs) throw error;
    await runtime.sleep(RETRY_MS, signal);
  }
}

async function levelError(
  client: RegistryCalls,
  required: Requirement,
): Promise<ClientError | undefined> {
  let level: number | undefined;
  let problem = '';
  const queryNode = async (endpoint: string): Promise<void> => {
    const status = await client.status(endpoint, STATUS_TIMEOUT_MS).catch((error: Error) => {
      problem = error.message;
      throw error;
    });
    level = Math.max(level ?? 0, status.command_level);
    if (status.command_level < required.level) throw new Error('level too low');
  };
  try {
    await Promise.any(client.endpoints.map(queryNode));
    return undefined;
  } catch {
    if (level === undefined)
      return new ClientError(problem, { fate: 'retry', status: 'UNAVAILABLE' });
    return new ClientError(
      `unimplemented: ${required.feature} needs command level ${required.level}, and the cluster is at level ${level}: upgrade all nodes (rollcall status)`,
      { fate: 'final', status: 'UNIMPLEMENTED' },
    );
  }
}
