// Active health checks as clients see them: definitions, results and removal reasons.
import { expect, test } from 'vitest';
import { type CommandBody, type CheckResultItem } from '../../../../src/core/registry/index.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, newestLevel, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(await startFixture());
const client = fixture.registry();
await newestLevel(fixture.node);

const register = (fields: Record<string, unknown>) =>
  rpc(client, 'register', { instance: instance(fields) });
const get = () => rpc(client, 'getInstance', { instance_id: 'p1' });
const list = (selector: object) => rpc(client, 'listInstances', { selector });

/** Reports a check result, as the checking node would. */
async function report(fields: Partial<CheckResultItem>): Promise<void> {
  const generation = revision(Number((await get()).instance?.generation));
  const item: CheckResultItem = {
    namespace: 'default',
    instanceId: 'p1',
    generation,
    check: 'http',
    status: 'healthy',
    output: '200',
    sinceMs: 1_700_000_000_000,
    checkedAtMs: 1_700_000_000_001,
    nodeId: 'n2',
    ...fields,
  };
  const body: CommandBody = { kind: 'recordChecks', items: [item] };
  await fixture.node.writes.execute(body, { requestId: '', actor: 'node n2', from: '' });
}

test('reads return checks with their defaults, and results with their reasons', async () => {
  const { heartbeat_interval_ms: interval } = await register({
    checks: [{ http: { path: '/healthz' } }, { name: 'port', tcp: { port: 9 } }],
    deregister_after_ms: 60_000,
  });
  expect(interval).toBe(10_000);
  const before = await get();
  expect(before.instance).toMatchObject({
    status: 'STARTING',
    ttl_ms: 0,
    deregister_after_ms: 60_000,
    checks: [
      {
        name: 'http',
        http: { path: '/healthz', method: 'GET', port: 0, host: '' },
        interval_ms: 10_000,
        timeout_ms: 2_000,
        failures_to_unhealthy: 3,
        successes_to_healthy: 2,
      },
      { name: 'port', tcp: { port: 9 } },
    ],
  });
  const empty = {
    output: '',
    body: '',
    since_ms: '0',
    checked_at_ms: '0',
    node_id: '',
    warning: false,
  };
  expect(before.checks).toEqual([
    { name: 'http', status: 'STARTING', ...empty },
    { name: 'port', status: 'STARTING', ...empty },
  ]);
  await report({});
  await report({ check: 'port', status: 'unhealthy', output: 'connection refused' });
  const after = await get();
  expect(after.instance?.status).toBe('UNHEALTHY');
  expect(after.checks).toEqual([
    {
      name: 'http',
      status: 'HEALTHY',
      output: '200',
      body: '',
      since_ms: '1700000000000',
      checked_at_ms: '1700000000001',
      node_id: 'n2',
      warning: false,
    },
    expect.objectContaining({ name: 'port', status: 'UNHEALTHY', output: 'connection refused' }),
  ]);
});

test('a healthy_only list omits unhealthy instances and sets all_unhealthy', async () => {
  const selector = { services: ['payment'], healthy_only: true };
  expect(await list(selector)).toMatchObject({ instances: [], all_unhealthy: true });
  await report({ check: 'port' });
  const response = await list(selector);
  expect(response).toMatchObject({ instances: [{ instance_id: 'p1' }], all_unhealthy: false });
});

test('a TTL and checks both apply', async () => {
  const response = await register({ checks: [{ tcp: {} }], ttl_ms: 6000 });
  expect(response.heartbeat_interval_ms).toBe(2000);
  expect((await get()).instance).toMatchObject({ ttl_ms: 6000, status: 'STARTING' });
});
