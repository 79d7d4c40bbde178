// Performs reads over gRPC and records them.
import type { ServiceError } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import type { GetInstanceResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/GetInstanceResponse.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { ListInstancesRequest } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesRequest.ts';
import type { ListInstancesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { ReadRecord } from '../../checkers/history.ts';
import { rpc } from '../../grpc-client.ts';
import { contentOf, valueOf } from '../../grpc-records.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';

/** Without a quorum, a node responds within two seconds. */
const READ_TIMEOUT_MS = 2500;

export type Consistency = ReadRecord['consistency'];

/** The parameters of a read. Times are those of the first call. */
export type ReadRequest = Pick<
  ReadRecord,
  | 'client'
  | 'consistency'
  | 'invokedAtMs'
  | 'minRevision'
  | 'maxStalenessMs'
  | 'service'
  | 'instanceId'
>;

const LEVELS = { linearizable: 'LINEARIZABLE', bounded: 'BOUNDED', stale: 'STALE' } as const;

export function readOptions({ consistency, minRevision, maxStalenessMs = 0 }: ReadRequest) {
  const level = LEVELS[consistency];
  return { consistency: level, min_revision: minRevision, max_staleness_ms: maxStalenessMs };
}

export const listCall = (
  client: RegistryClient,
  request: ListInstancesRequest,
): Promise<ListInstancesResponse__Output> => rpc(client, 'listInstances', request, READ_TIMEOUT_MS);

/** Lists all pages, which share one revision. */
export async function listAll(
  client: RegistryClient,
  request: ListInstancesRequest,
): Promise<Pick<ListInstancesResponse__Output, 'revision' | 'instances'>> {
  const { revision, instances, next_page_token: next } = await listCall(client, request);
  const all = [...instances];
  for (let token = next; token !== '';) {
    const page = await listCall(client, { ...request, page_token: token });
    all.push(...page.instances);
    token = page.next_page_token;
  }
  return { revision, instances: all };
}

/** Returns undefined if the instance does not exist, because that response has no revision. */
export async function getCall(
  client: RegistryClient,
  read: ReadRequest,
): Promise<GetInstanceResponse__Output | undefined> {
  const request = { instance_id: read.instanceId ?? '', read: readOptions(read) };
  try {
    return await rpc(client, 'getInstance', request, READ_TIMEOUT_MS);
  } catch (error) {
    if ((error as ServiceError).code === status.NOT_FOUND) return undefined;
    throw error;
  }
}

export function recordRead(
  ctx: ClientContext,
  read: ReadRequest,
  revision: number,
  found: readonly Instance__Output[],
): void {
  ctx.counters.reads++;
  ctx.record({
    kind: 'read',
    read: {
      ...read,
      returnedAtMs: monotonicMs(),
      revision,
      instances: found.map((one) => [one.instance_id, contentOf(one)]),
      values: found.map((one) => [one.instance_id, valueOf(one)]),
    },
  });
}

/** Records the status code and the first word of the details, such as `UNAVAILABLE no_quorum`. */
export function recordFailedRead(ctx: ClientContext, client: string, error: unknown): void {
  const { code, details } = error as ServiceError;
  if (typeof code !== 'number') throw error;
  const reason = /^[a-z_]+(?=:)/.exec(details)?.[0];
  const name = status[code] ?? `status ${code}`;
  const label = reason === undefined ? name : `${name} ${reason}`;
  ctx.record({ kind: 'readFailed', client, atMs: monotonicMs(), code: label });
}
