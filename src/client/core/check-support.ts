// Verifies that the cluster supports the newer health check fields before they are sent. A node
// below command level 9 would skip them as unknown protobuf fields, and register a weaker check.
import type { HealthCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance } from '../../schema/gen/rollcall/v1/Instance.ts';
import { ClientError } from './client-error.ts';
import type { RegistryCalls } from './registry-api.ts';

const REQUIRED_LEVEL = 9;
const NEWER_FIELDS = [
  'expected_statuses',
  'body_contains',
  'tls_verify',
  'tls_ca',
  'tls_server_name',
];
const STATUS_TIMEOUT_MS = 3000;
/** A new cluster starts at level 1, and raises it shortly after its first election. */
const RETRY_MS = 250;

const newerFieldsOf = ({ http, grpc }: HealthCheck): readonly string[] =>
  Object.entries(http ?? grpc ?? {})
    .filter(([name, value]) => NEWER_FIELDS.includes(name) && Boolean(value))
    .map(([name]) => name);

/**
 * Rejects unless every node knows all check fields of these instances. The command level never
 * decreases, so support cannot be lost afterwards.
 */
export async function requireCheckSupport(
  client: RegistryCalls,
  instances: readonly Instance[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const [field] = instances.flatMap(({ checks = [] }) => checks.flatMap(newerFieldsOf));
  if (field === undefined) return;
  const { runtime } = client;
  const untilMs = runtime.now() + client.timeoutMs;
  for (;;) {
    const error = await levelError(client, field);
    if (error === undefined) return;
    if (signal?.aborted === true || runtime.now() + RETRY_MS >= untilMs) throw error;
    await runtime.sleep(RETRY_MS, signal);
  }
}

async function levelError(client: RegistryCalls, field: string): Promise<ClientError | undefined> {
  let level: number | undefined;
  let problem = '';
  const queryNode = async (endpoint: string): Promise<void> => {
    const status = await client.status(endpoint, STATUS_TIMEOUT_MS).catch((error: Error) => {
      problem = error.message;
      throw error;
    });
    level = Math.max(level ?? 0, status.command_level);
    if (status.command_level < REQUIRED_LEVEL) throw new Error('level too low');
  };
  try {
    await Promise.any(client.endpoints.map(queryNode));
    return undefined;
  } catch {
    if (level === undefined)
      return new ClientError(problem, { fate: 'retry', status: 'UNAVAILABLE' });
    return new ClientError(
      `unimplemented: ${field} of a check needs command level ${REQUIRED_LEVEL}, and the cluster is at level ${level}: upgrade all nodes (rollcall status)`,
      { fate: 'final', status: 'UNIMPLEMENTED' },
    );
  }
}
