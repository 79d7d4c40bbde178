// Concurrent changes of an agent's maintenance mode, and the ways to list and end it.
import { expect, test } from 'vitest';
import { run } from '../../../../support/cli-run.ts';
import { makeGrant, bootstrapGrant } from '../../../core/registry/access-fixture.ts';
import { agentMaintenance } from '../../../core/registry/fixtures.ts';
import { AGENT, startWriteFixture, type WriteFixture } from './write-fixture.ts';

const maintenance = (api: WriteFixture, line: string) =>
  run(`maintenance ${line} --endpoints ${api.env.address}`);

test.for(['enable=false', 'enable=true&reason=b'])(
  'a concurrent %s takes few writes',
  async (query) => {
    await using api = await startWriteFixture({ members: 3 });
    await Promise.all(Array.from({ length: 120 }, (_, at) => api.register({ Name: `s${at}` })));
    const { registry } = api.env.node;
    const requests = ['enable=true&reason=a', query].map((one) =>
      api.put(`agent/maintenance?${one}&force`),
    );
    expect(await Promise.all(requests)).toEqual(['200', '200']);
    await api.send('GET', '/v1/catalog/services?consistent');
    expect(registry.revision - 120).toBeLessThanOrEqual(4);
    const outputs = Array.from(
      registry.records(),
      ({ health }) => health?.checks[0]?.result?.output,
    );
    expect([...new Set(outputs)]).toEqual([registry.agents.maintenanceOf('default', AGENT)]);
  },
);

test('removing the node ends its maintenance mode', async () => {
  await using api = await startWriteFixture();
  await api.register({ Name: 'old' });
  expect(await api.put('agent/maintenance?enable=true&force')).toBe('200');
  await api.put('catalog/deregister', { Node: 'ip-127-0-0-7' });
  await api.register({ Name: 'new' });
  expect(api.instance('new')?.status).toBe('healthy');
});

test('an operator lists the flag of an agent without instances, and ends it with --force', async () => {
  await using api = await startWriteFixture();
  await api.put('agent/maintenance?enable=true&reason=disk');
  expect((await maintenance(api, `off --host ${AGENT}`)).out).toContain('maintenance stays on');
  await maintenance(api, 'off --host 127.0.0.8 --force');
  expect((await maintenance(api, 'list')).out).toMatch(/default +127.0.0.7 +0 +disk/);
  const { exitCode, out } = await maintenance(api, `off --host ${AGENT} --force`);
  expect([exitCode, out]).toEqual([0, expect.stringContaining('maintenance of 1 agent')]);
  expect((await maintenance(api, 'list')).out).toBe('No agent is in maintenance mode.');
});

test('the list has every page, and only the namespaces that the client may read', async () => {
  await using api = await startWriteFixture();
  const agents = Array.from({ length: 130 }, (_, at) => `h${at}`);
  const credential = { kind: 'network', ranges: ['127.0.0.0/8'] } as const;
  for (const body of [
    ...agents.map((agent) => agentMaintenance(agent, '')),
    { ...agentMaintenance('hidden', ''), namespace: 'bank' },
    makeGrant('local', 'read:default/*', { credential }),
    bootstrapGrant,
  ]) {
    await api.env.node.writes.execute(body, { requestId: '', actor: '', from: '' });
  }
  const listed: unknown = JSON.parse((await maintenance(api, 'list --json')).out);
  expect(listed).toMatchObject({ agents: agents.toSorted().map((agent) => ({ agent })) });
});
