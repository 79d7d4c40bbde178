// Verifies that the cluster supports newer request fields before they are sent. An older node would
// skip them as unknown protobuf fields, and for example register a weaker check.
import type { HealthCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance } from '../../schema/gen/rollcall/v1/Instance.ts';
import { ClientError } from './client-error.ts';
import type { RegistryCalls } from './registry-api.ts';

/** A field or feature, and the command level that introduced it. */
export interface Requirement {
  readonly feature: string;
  readonly level: number;
}

/** The level of each newer field of a check or of its target. */
const CHECK_FIELDS: Readonly<Record<string, number>> = {
  expected_statuses: 9,
  body_contains: 9,
  tls_verify: 9,
  tls_ca: 9,
  tls_server_name: 9,
  reported: 12,
  initial_status: 12,
  address: 12,
  deregister_after_ms: 12,
  body: 12,
  max_redirects: 12,
  warning_statuses: 12,
};
const INSTANCE_FIELDS: Readonly<Record<string, number>> = { permanent: 12, origin: 12 };
/** The level at which a cluster supports all of these fields. */
export const ALL_FIELDS_LEVEL = Math.max(...Object.values({ ...CHECK_FIELDS, ...INSTANCE_FIELDS }));

const STATUS_TIMEOUT_MS = 3000;
/** A new cluster starts at level 1, and raises it shortly after its first election. */
const RETRY_MS = 250;

/** Fields with their default value need no support. */
const requirementsOf = (
  message: object,
  levels: Readonly<Record<string, number>>,
  of: string,
): readonly Requirement[] =>
  Object.entries(message).flatMap(([name, value]) => {
    const level = levels[name];
    const isSet = Boolean(value) && value !== 'CHECK_STATUS_UNSPECIFIED';
    return level !== undefined && isSet ? [{ feature: `${name} of ${of}`, level }] : [];
  });

const checkRequirements = (check: HealthCheck): readonly Requirement[] =>
  requirementsOf({ ...check, ...(check.http ?? check.grpc) }, CHECK_FIELDS, 'a check');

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
