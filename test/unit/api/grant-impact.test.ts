// What a change or revocation of a grant reports, from all members.
import { expect, test } from 'vitest';
import {
  bootstrap,
  changeGrant,
  createGrant,
  revokeGrant,
} from '../../../src/api/handlers/grants.ts';
import { openWatch } from '../../../src/api/handlers/watches.ts';
import { protobufWatchFormat } from '../../../src/api/grpc/watch-format.ts';
import { defaultRead, defaultSelector } from '../../../src/api/validation/request-types.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import { NEWEST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import { callerWith } from '../../support/caller-with.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { register } from '../core/registry/fixtures.ts';
import { adminContext } from './contexts.ts';

const ONCE = { requestId: '', secret: '' };

/** The grant `app` sends heartbeats for pay-1 and pay-2, and watches `pay` on every node. */
async function inUse() {
  const cluster = await MemoryCluster.elected();
  const at = (id: string) => adminContext(cluster.running(id));
  const isUp = (id: string): boolean => cluster.node(id).status().commandLevel === NEWEST_LEVEL;
  await cluster.clock.until(() => cluster.ids.every(isUp), 'the newest level');
  const [first = '', second = ''] = cluster.followers();
  for (const instanceId of ['pay-1', 'pay-2', 'pay-3'])
    await cluster.finish(
      cluster.write(first, register({ serviceName: 'pay', instanceId, ttlMs: 60_000 })),
    );
  const made = await cluster.finish(bootstrap(at(first), { proof: '', ...ONCE }, callerWith('')));
  const admin = callerWith(made.token);
  const fields = { name: 'app', proof: 0, networks: [], expiresInMs: 0, ...ONCE };
  const allow = ['register:default/pay', 'read:default/l*'];
  const { token } = await cluster.finish(createGrant(at(first), { ...fields, allow }, admin));
  const grant = cluster.node(first).registry.grants.byName('app')?.number;
  const beat = { namespace: 'default', generation: revision(0), grant };
  const beats = ['pay-1', 'pay-2'].map((instanceId) => ({ ...beat, instanceId }));
  await cluster.finish(cluster.node(second).heartbeat(beats, {}));
  const watch = (id: string, services: readonly string[], caller = callerWith(token)) => {
    const selector = { ...defaultSelector, services };
    const input = {
      selector,
      read: defaultRead,
      resumeToken: '',
      acknowledges: false,
      acknowledge: revision(0),
    };
    const sink = { write: () => true, end: () => undefined };
    return cluster.finish(openWatch(at(id), input, caller, { format: protobufWatchFormat, sink }));
  };
  for (const id of cluster.ids) await watch(id, ['pay']);
  await watch(second, ['ledger']);
  await watch(second, ['pay'], admin);
  (await watch(second, ['pay']))?.close();
  const change = async (...rules: string[]) => {
    const input = { name: 'app', allow: rules, expiresInMs: 0, requestId: '' };
    return (await cluster.finish(changeGrant(at(first), input, admin))).impact;
  };
  const revoke = (caller = admin) => revokeGrant(at(first), { name: 'app', requestId: '' }, caller);
  return { cluster, second, change, revoke, token };
}

const useOf = (service: string, count: number, ...names: string[]) => ({
  namespace: 'default',
  service,
  count,
  names,
});
const INSTANCES = [useOf('pay', 2, 'pay-1', 'pay-2')];

test('a revocation through a follower names the heartbeats and the watches of all nodes', async () => {
  const { cluster, revoke, token } = await inUse();
  await expect(cluster.finish(revoke(callerWith(token)).catch(String))).resolves.toContain(
    'operate',
  );
  expect((await cluster.finish(revoke())).impact).toEqual({
    removed: ['register:default/pay', 'read:default/l*'],
    instances: INSTANCES,
    watches: [useOf('ledger', 1, '127.0.0.1'), useOf('pay', 3, '127.0.0.1')],
    uncheckedNodes: [],
  });
  expect(await cluster.finish(revoke())).toMatchObject({ existed: false, impact: undefined });
});

test('a change names only what needed the permissions that it removes', async () => {
  const { change } = await inUse();
  expect(await change('register:default/p*', 'operate:default/l*')).toBeUndefined();
  expect(await change('read:default/pay', 'read:default/ledger')).toEqual({
    removed: ['register:default/p*', 'operate:default/l*'],
    instances: INSTANCES,
    watches: [],
    uncheckedNodes: [],
  });
  expect(await change('read:default/ledger')).toMatchObject({
    removed: ['read:default/pay'],
    instances: [],
    watches: [useOf('pay', 3, '127.0.0.1')],
  });
});

test('a member that is frozen is named, and does not stop the revocation', async () => {
  const { cluster, second, revoke } = await inUse();
  cluster.running(second).clock.pause();
  expect(await cluster.finish(revoke(), 2000)).toMatchObject({
    existed: true,
    impact: { instances: INSTANCES, watches: [{ count: 2 }], uncheckedNodes: [second] },
  });
});
