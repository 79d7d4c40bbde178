// Enables access control on the nodes under test. The load generator uses the bootstrap token, and
// other clients get their own.
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { setTokenFor } from '../../support/client-credentials.ts';
import { fetchStatus } from '../../support/grpc-client.ts';
import { pollUntil } from '../../support/poll.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { openConnection } from '../load/grpc-connection.ts';

const root = protobuf.loadSync(join(repositoryRoot(), 'proto', 'rollcall', 'v1', 'access.proto'));

/** Resolves with the token, or '' for a grant with another kind of credential. */
async function callAccess(address: string, method: string, request: object): Promise<string> {
  const connection = openConnection(address);
  try {
    const type = root.lookupType(`rollcall.v1.${method}Request`);
    const bytes = type.encode(type.fromObject(request)).finish();
    const response = await connection.unary(`/rollcall.v1.Access/${method}`, bytes);
    const { token } = root.lookupType('rollcall.v1.GrantResponse').decode(response).toJSON();
    return String(token ?? '');
  } finally {
    connection.close();
  }
}

/** The command level that introduced grants. */
const LEVEL = 6;

export async function enableAccessControl({
  endpoints,
}: {
  readonly endpoints: readonly string[];
}): Promise<void> {
  const [first = ''] = endpoints;
  const isUp = async (): Promise<boolean> =>
    (await fetchStatus(first, 1000)).command_level >= LEVEL;
  await pollUntil(isUp, { what: 'command level 6', timeoutMs: 20_000 });
  setTokenFor(endpoints, await callAccess(first, 'Bootstrap', {}));
}

export const createGrant = (address: string, grant: object): Promise<string> =>
  callAccess(address, 'CreateGrant', grant);
