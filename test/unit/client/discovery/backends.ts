// Fixtures for running the same tests against a real node and the test registry.
import { rollcall, type Rollcall } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil } from '../../../support/poll.ts';

interface Backend extends AsyncDisposable {
  readonly client: Rollcall;
}

async function realNode(): Promise<Backend> {
  const env = await startFixture();
  const { node } = env;
  await pollUntil(() => node.status().commandLevel >= 5, { what: 'level 5' });
  const client = rollcall({ endpoints: env.address });
  const end = async (): Promise<void> => {
    await client.close();
    await env[Symbol.asyncDispose]();
  };
  return { client, [Symbol.asyncDispose]: end };
}

function inMemory(): Promise<Backend> {
  const client = testRegistry().client();
  return Promise.resolve({ client, [Symbol.asyncDispose]: () => client.close() });
}

export const BACKENDS = { 'a real node': realNode, 'the test registry': inMemory } as const;
