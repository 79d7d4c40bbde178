// Queries the status of every endpoint of a command.
import { ClientError, mergeErrors, type RegistryClient } from '../../client/index.ts';
import type { StatusResponse__Output } from '../../shared/schema/gen/rollcall/v1/StatusResponse.ts';

export interface NodeResponse {
  readonly endpoint: string;
  readonly status: StatusResponse__Output | undefined;
  /** The error message if `status` is undefined. */
  readonly problem: string;
  /** True if the call never reached the node. */
  readonly unreachable?: boolean;
}

/** The error of a command for which none of these nodes returned its status. */
export const noResponseError = (responses: readonly NodeResponse[]): ClientError =>
  new ClientError(mergeErrors(responses), {
    fate: 'retry',
    status: 'UNAVAILABLE',
    unreachable: responses.every(({ unreachable }) => unreachable === true),
  });

const NODE_TIMEOUT_MS = 2000;

const RETRY_INTERVAL_MS = 50;

/**
 * Results are in endpoint order. An unreachable node is retried for `retryMs` (default 0): after
 * a refused connection, the channel fails calls during its backoff even if the node is up by then.
 */
export function queryNodes(
  client: RegistryClient,
  endpoints: readonly string[],
  timeoutMs: number,
  retryMs = 0,
): Promise<readonly NodeResponse[]> {
  const limitMs = Math.min(timeoutMs, NODE_TIMEOUT_MS);
  const untilMs = client.runtime.now() + retryMs;
  const query = async (endpoint: string): Promise<NodeResponse> => {
    for (;;) {
      try {
        return { endpoint, status: await client.status(endpoint, limitMs), problem: '' };
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        const { unreachable, message: problem } = error;
        const canRetry = unreachable && client.runtime.now() < untilMs;
        if (!canRetry) return { endpoint, status: undefined, problem, unreachable };
      }
      await client.runtime.sleep(RETRY_INTERVAL_MS);
    }
  };
  return Promise.all(endpoints.map(query));
}

/** Queries the members that the `given` responses report, but that are not among the endpoints. */
export function queryOtherMembers(
  client: RegistryClient,
  given: readonly NodeResponse[],
): Promise<readonly NodeResponse[]> {
  const others = given
    .flatMap(({ status }) => status?.members ?? [])
    .filter(({ node_id: id }) => !given.some(({ status }) => status?.node_id === id))
    .map((member) => member.client_address)
    .filter((address) => address !== '' && !given.some(({ endpoint }) => endpoint === address));
  return queryNodes(client, [...new Set(others)], client.timeoutMs);
}

/** Queries the client's endpoints, and then the other members that those report. Once per node. */
export async function queryCluster(client: RegistryClient): Promise<readonly NodeResponse[]> {
  const given = await queryNodes(client, client.endpoints, client.timeoutMs);
  const all = [...given, ...(await queryOtherMembers(client, given))];
  const nameOf = ({ endpoint, status }: NodeResponse): string =>
    status === undefined ? endpoint : `${status.cluster_id}/${status.node_id}`;
  return all.filter((one, at) => all.findIndex((other) => nameOf(other) === nameOf(one)) === at);
}
