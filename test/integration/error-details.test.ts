// Every node of a real cluster reports the same error details, including for writes it forwards.
import type { ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClientError, RegistryClient } from '../../src/client/index.ts';
import { decodeStatusDetails, STATUS_DETAILS_KEY } from '../../src/shared/schema/status-details.ts';
import { clientFor } from '../support/client-for.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

const instance = {
  service_name: 'pay',
  instance_id: 'a',
  host: '127.0.0.1',
  port: 80,
  ttl_ms: 600_000,
};
let cluster: ProcessCluster;
let http: readonly string[];

beforeAll(async () => {
  http = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  cluster = await ProcessCluster.start({
    flags: ['--limit-max-instances', '1', '--election-ms', '2000'],
    ownFlags: (id) => ['--listen-http', http[Number(id.slice(1)) - 1] ?? ''],
  });
  using client = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  await client.register({ instance, request_id: 'a' });
  for (const endpoint of cluster.endpoints) {
    await until(
      'reported checks',
      async () => (await client.status(endpoint, 10_000)).command_level >= 12,
    );
  }
});
afterAll(() => cluster.stop('SIGKILL'));

const CASES: readonly [string, object, (client: RegistryClient) => Promise<unknown>][] = [
  [
    'invalid_argument',
    { field: 'instance.port' },
    (client) => client.register({ instance: { ...instance, port: 70_000 } }),
  ],
  [
    'already_exists',
    { field: 'instance_id' },
    (client) => client.register({ instance: { ...instance, port: 81 }, if_absent: true }),
  ],
  [
    'generation',
    { field: 'generation' },
    (client) => client.register({ instance, if_generation: 999 }),
  ],
  [
    'not_found',
    { condition: 'no_such_check' },
    (client) => client.reportCheck({ instance_id: 'a', check: 'x', status: 'PASSING' }),
  ],
  [
    'not_found',
    { condition: 'no_such_instance' },
    (client) => client.setStatus({ instance_id: 'b', status: 'DRAINING' }),
  ],
];

describe.for([0, 1, 2])('node %i', (at) => {
  test.for(CASES)('sends %s with %o to the SDK', async ([reason, metadata, call]) => {
    using client = clientFor(cluster.endpoints.slice(at, at + 1), { timeoutMs: 60_000 });
    const error = (await call(client).catch((thrown: unknown) => thrown)) as ClientError;
    expect(error).toMatchObject({ reason, ...metadata });
    const [trailer] = (error.cause as ServiceError).metadata.get(STATUS_DETAILS_KEY);
    expect(decodeStatusDetails(trailer as Buffer)?.metadata).toEqual(metadata);
  });

  test('names the instance limit over HTTP', async () => {
    const body = JSON.stringify({ ...instance, instance_id: 'b' });
    const response = await fetch(`http://${http[at]}/v1/register`, { method: 'POST', body });
    expect(await response.json()).toMatchObject({
      error: { code: 'resource_exhausted', condition: 'instance_limit' },
    });
  });
});
