// The maintenance flags of agents at command level 14, and their earlier behaviour at level 13.
import { expect, test } from 'vitest';
import { fixtureOf } from '../access-fixture.ts';
import { agentMaintenance, deregister, register, type Session, sessionOf } from '../fixtures.ts';
import { DAY_MS } from '../naive-registry.ts';

const owned = (agent = 'host', instanceId = 'a') =>
  register({ instanceId, ttlMs: 0, permanent: true, origin: { source: 's', agent, details: '' } });

function statusAt(session: Session, registryTimeMs: number, agent = 'host'): string | undefined {
  session.apply(owned(agent, 'new'), { registryTimeMs });
  return session.registry.get('default', 'new')?.status;
}

test.for([
  [14, 3 * DAY_MS - 1, 'unhealthy'],
  [14, 3 * DAY_MS, 'healthy'],
  [13, 9 * DAY_MS, 'unhealthy'],
] as const)(
  'at level %i, an agent that was emptied on day 2 is at %i ms %s',
  ([level, atMs, status]) => {
    for (const removal of [deregister('a'), owned('other')]) {
      const session = sessionOf({}, undefined, level);
      session.apply(agentMaintenance('host', 'disk'));
      session.apply(owned());
      session.apply(removal, { registryTimeMs: 2 * DAY_MS });
      const restarted = sessionOf({}, session.contents());
      expect([statusAt(session, atMs), statusAt(restarted, atMs)]).toEqual([status, status]);
      expect(restarted.registry.meta()).toEqual(session.registry.meta());
    }
  },
);

test('setting a flag again restarts its expiry', () => {
  const session = sessionOf({}, undefined, 14);
  session.apply(agentMaintenance('host', ''));
  session.apply(agentMaintenance('host', ''), { registryTimeMs: DAY_MS - 1 });
  expect(statusAt(session, DAY_MS)).toBe('unhealthy');
});

test('flags from level 13 expire after the upgrade, in the same order on a restarted node', () => {
  const session = sessionOf({}, undefined, 13);
  for (let at = 600; at > 0; at--) session.apply(agentMaintenance(`h${at}`, ''));
  session.registry.raiseLevel(14);
  for (const registryTimeMs of [1, 1, 1, DAY_MS + 1, DAY_MS + 1, DAY_MS + 1]) {
    const restarted = sessionOf({}, session.contents());
    // The flag of h99 is the last to be swept.
    const command = registryTimeMs === 1 ? deregister('none') : owned('h99');
    for (const one of [session, restarted]) one.apply(command, { registryTimeMs });
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
  }
  expect(session.registry.get('default', 'a')?.status).toBe('healthy');
  expect([...session.contents().records].filter(({ key }) => key.startsWith('m/'))).toEqual([]);
});

test.for([
  [13, 'denied'],
  [14, 'updated'],
] as const)('at level %i, an operator that ends a flag gets %s', ([level, kind]) => {
  const grants = { all: 'operate:default/*', one: 'operate:default/web' };
  const { send } = fixtureOf(grants, sessionOf({}, undefined, level));
  expect(send('all', agentMaintenance('host', undefined)).kind).toBe(kind);
  expect(send('all', agentMaintenance('host', '')).kind).toBe('denied');
  expect(send('one', agentMaintenance('host', undefined)).kind).toBe('denied');
});
