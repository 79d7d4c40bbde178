// The Consul mirror's stored nodes, named ports, and catalogs that ACLs have shortened.
import { expect, test } from 'vitest';
import { purgeMirror } from '../../../../../src/integrations/mirror/administration.ts';
import { until } from '../../../../support/poll.ts';
import { AGENT } from '../api/write-fixture.ts';
import { startSides } from './consul-sides.ts';
import { agentEntry } from './consul-stand-in.ts';

const HOST = { Node: 'web-01', Address: AGENT, NodeMeta: { env: 'prod' } };

test('a moved application keeps its node in both registries, and after the mirror', async () => {
  await using sides = await startSides({ ...agentEntry('app-1'), ...HOST }, agentEntry('db-1'));
  const { consul, api } = sides;
  const { agents } = api.env.node.registry;
  consul.agents = ['web-01'];
  await using mirror = sides.mirror({ storesNodes: true, exports: true });
  await until('the sync', async () => (await sides.status())?.state === 'synced');
  expect((await api.fetch('/v1/catalog/node/server')).json).toMatchObject({ Services: {} });

  // The Consul agent leaves before the application registers here.
  consul.agents = [];
  consul.remove('web-01');
  consul.remove('node-a');
  await until('the removal of the unbound node', () => !agents.node('default', 'node-a'));
  await sides.settle();
  await api.register({ ID: 'app-1', Name: 'app', Port: 80 });
  await sides.consulShows('app-1@rollcall-web-01 passing');
  expect(consul.entries[0]?.NodeMeta).toMatchObject({ env: 'prod' });
  await api.put('catalog/register', { ...HOST, NodeMeta: { env: 'prod', rack: '4' } });
  await until('the export of the metadata', () => consul.entries[0]?.NodeMeta?.['rack'] === '4');

  await mirror.stop();
  await purgeMirror(sides.local, 'consul', () => '');
  const { json } = await api.fetch('/v1/health/service/app?passing&node-meta=env:prod');
  expect(json).toMatchObject([{ Node: { Node: 'web-01', Address: AGENT } }]);
});

test("an address goes to Consul's next agent, but an operator's node is left alone", async () => {
  await using sides = await startSides({ ...agentEntry('app-1'), ...HOST });
  const { consul, api } = sides;
  await api.register({ Name: 'here' });
  const name = async () => (await api.fetch('/v1/health/service/here')).json[0]['Node']['Node'];
  consul.agents = ['web-01', 'web-02'];
  await using _ = sides.mirror({ storesNodes: true });
  await until('the first name', async () => (await name()) === 'web-01');
  consul.remove('web-01');
  consul.put({ ...agentEntry('app-1'), ...HOST, Node: 'web-02' });
  await until('the second name', async () => (await name()) === 'web-02');
  await api.put('catalog/register?bind', { ...HOST, Node: 'mine' });
  await sides.settle();
  expect(await name()).toBe('mine');
});

test('copies that ACLs hide wait for --force, while other removals continue', async () => {
  const entries = Array.from({ length: 25 }, (_, n) => agentEntry(`s${n}-1`));
  await using sides = await startSides(...entries, agentEntry('s9-2'));
  const { consul } = sides;
  const counts = (count: number) =>
    until(`${count} copies`, async () => (await sides.list()).length === count);
  await using first = sides.mirror();
  await counts(26);
  consul.reportsFiltering = true;
  consul.isVisible = ({ Service }) => !/^s[0-3]$/.test(Service.Service);
  consul.remove('node-a', 's9-2');
  await counts(25);
  const isHeld = async () => {
    const { state, problem } = (await sides.status()) ?? {};
    return /^lagging removal of 4 records waits for --force.*By-ACLs/.test(`${state} ${problem}`);
  };
  await until('the report', isHeld);
  await first.stop();
  await using second = sides.mirror();
  await until('the report after a restart', isHeld);
  expect(await sides.list()).toHaveLength(25);

  consul.isVisible = () => true;
  consul.remove('node-a', 's0-1');
  await counts(24);
  await second.stop();
  consul.isVisible = ({ Service }) => Service.Service !== 's1';
  await using _ = sides.mirror({ guardsRemovals: false });
  await counts(23);
});

test('a copy has the named ports', async () => {
  const Ports = [
    { Name: 'http', Port: 81, Default: true },
    { Name: 'admin', Port: 82 },
  ];
  await using sides = await startSides(agentEntry('web-1', 'passing', { Port: 0, Ports }));
  await using mirror = sides.mirror();
  await mirror.logs('synced');
  expect(await sides.list()).toMatchObject([{ port: 81, ports: { http: 81, admin: 82 } }]);
});
