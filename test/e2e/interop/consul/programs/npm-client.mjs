// Uses the npm package `consul`. Arguments: the directory where it is installed, and two nodes.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

const [directory, ...addresses] = process.argv.slice(2);
const Consul = createRequire(join(directory, 'package.json'))('consul');
const [writer, reader] = addresses.map((address) => {
  const [host, port] = address.split(':');
  return new Consul({ host, port: Number(port) });
});
const { service, check } = writer.agent;
const idsOf = (entries) => entries.map((entry) => entry.Service.ID);
const hasStatus = (status) => (error) => error.response?.statusCode === status;

// The wait exceeds the deadline of `watched`, so a change must wake the query.
const options = { service: 'web', passing: true, wait: '5m' };
const watch = reader.watch({ method: reader.health.service, options });
let latest;
watch.on('change', (entries) => {
  latest = idsOf(entries);
});
watch.on('error', (error) => {
  console.error(error);
  process.exit(1);
});

async function watched(...ids) {
  const deadline = performance.now() + 60_000;
  while (!isDeepStrictEqual(latest, ids) && performance.now() < deadline) await delay(10);
  assert.deepEqual(latest, ids);
}

await watched();
const web = { name: 'web', address: '127.0.0.1', tags: ['v1'], meta: { zone: 'a' } };
await service.register({ ...web, id: 'web 1', port: 8001, check: { ttl: '1h' } });
assert.deepEqual(Object.keys(await reader.agent.service.list()), ['web 1']);
assert.equal((await reader.agent.check.list())['service:web 1'].Status, 'critical');
console.log('ok register');

await check.pass('service:web 1');
await watched('web 1');
await service.register({ ...web, id: 'web-2', port: 8002, tags: ['v2'] });
await watched('web 1', 'web-2');
console.log('ok watch');

const [{ Node, Service }, ...others] = await reader.health.service({ service: 'web', tag: 'v1' });
assert.deepEqual([Service.Port, Service.Meta, others], [8001, { zone: 'a' }, []]);
assert.deepEqual((await reader.catalog.service.list()).web.toSorted(), ['v1', 'v2']);
const ports = (await reader.catalog.service.nodes('web')).map((one) => one.ServicePort);
assert.deepEqual(ports, [8001, 8002]);
const { Services } = await reader.catalog.node.services(Node.Node);
assert.deepEqual(Object.keys(Services), ['web 1', 'web-2']);
assert.ok((await reader.status.peers()).includes(await reader.status.leader()));
console.log('ok discover');

await check.warn({ id: 'service:web 1', note: 'queue is long' });
await watched('web-2');
const [warning] = await reader.health.state('warning');
assert.equal(warning.Output, 'queue is long');
await check.pass('service:web 1');
await watched('web 1', 'web-2');
await check.register({ name: 'beat', serviceid: 'web-2', ttl: '2s', status: 'passing' });
await watched('web 1');
assert.match((await reader.agent.check.list()).beat.Output, /^TTL expired/);
await check.deregister('beat');
await watched('web 1', 'web-2');
console.log('ok TTL');

await service.maintenance({ id: 'web 1', enable: true, reason: 'upgrade' });
await watched('web-2');
assert.equal((await reader.health.state('critical'))[0].Notes, 'upgrade');
await service.maintenance({ id: 'web 1', enable: false });
await watched('web 1', 'web-2');
console.log('ok maintenance');

await assert.rejects(check.pass('service:unknown'), hasStatus(404));
const script = { args: ['true'], interval: '10s' };
await assert.rejects(service.register({ name: 'scripted', check: script }), hasStatus(400));
assert.deepEqual(await reader.health.service('scripted'), []);
await assert.rejects(writer.kv.set('key', 'value'), hasStatus(501));
await assert.rejects(writer.session.create(), hasStatus(501));
await assert.rejects(reader.kv.get('key'), hasStatus(501));
console.log('ok errors');

await service.deregister('web 1');
await service.deregister('web-2');
await watched();
watch.end();
console.log('ok deregister');
