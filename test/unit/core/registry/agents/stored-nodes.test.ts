// The instances of an agent follow its stored node, in bounded steps that survive a reload.
import { expect, test } from 'vitest';
import { TTL_EXPIRED } from '../../../../../src/shared/model/health/condition.ts';
import {
  agentMaintenance,
  deregister,
  type ItemFields,
  register,
  registerBatch,
  report,
  reportedCheck,
  type Session,
  sessionOf,
} from '../fixtures.ts';

const owned = { ttlMs: 0, permanent: true, origin: { source: 's', agent: 'a', details: '' } };
const NODE_ID = 'rollcall-consul-node:a';
const NODE: ItemFields = {
  ...owned,
  serviceName: 'rollcall-consul-node',
  instanceId: NODE_ID,
  checks: [reportedCheck('disk', 0, { initialStatus: 'unhealthy' })],
};
const instances = (count: number) =>
  Array.from({ length: count }, (_, n) => ({ ...owned, instanceId: `i${n}` }));
const healthy = ({ registry }: Session): number =>
  [...registry.records()].filter((one) => one.instanceId !== NODE_ID && one.status === 'healthy')
    .length;

function followUp(...sessions: readonly [Session, ...Session[]]): void {
  const { agents } = sessions[0].registry;
  for (let step = 0; step < 10 && agents.needsFollowUp(); step++) {
    const command = agents.nextFollowUp();
    if (command !== undefined) for (const session of sessions) session.apply(command);
  }
  expect(agents.needsFollowUp()).toBe(false);
}

test.for([
  ['recovery', report(NODE_ID, 'disk', 'warning')],
  ['removal', deregister(NODE_ID)],
] as const)("a reloaded registry finishes a node's %s, with the same hash", ([, command]) => {
  const session = sessionOf({}, undefined, 18);
  session.apply(register(NODE));
  session.apply(registerBatch(...instances(250)));
  expect(healthy(session)).toBe(0);
  session.apply(command);
  expect(healthy(session)).toBe(100);
  const reloaded = sessionOf({}, session.contents());
  followUp(reloaded, session);
  expect(healthy(reloaded)).toBe(250);
  expect(reloaded.registry.meta()).toEqual(session.registry.meta());
});

test('a node has no effect below level 18, and gets it when the level rises', () => {
  const session = sessionOf({}, undefined, 17);
  session.apply(registerBatch(NODE, ...instances(2)));
  followUp(session);
  expect(healthy(session)).toBe(2);
  session.registry.raiseLevel(18);
  followUp(session);
  expect(healthy(session)).toBe(0);
});

test('an instance changes once in a revision, and maintenance is independent of its node', () => {
  const session = sessionOf({}, undefined, 18);
  for (const [command, count] of [
    [registerBatch(...instances(2), NODE), 0],
    [agentMaintenance('a', 'why'), 0],
    [report(NODE_ID, 'disk', 'healthy'), 0],
    [agentMaintenance('a', undefined), 2],
  ] as const) {
    expect(session.apply(command).group?.changes).toHaveLength(3);
    followUp(session);
    expect(healthy(session)).toBe(count);
  }
});

test.for([
  [19, 0],
  [20, 2],
] as const)(
  "at level %i, %i instances of other clients outlast an agent's failing check",
  ([level, count]) => {
    const session = sessionOf({}, undefined, level);
    const liveness = reportedCheck('rollcall-agent', 30_000, { initialStatus: 'healthy' });
    session.apply(register({ ...NODE, checks: [...(NODE.checks ?? []), liveness] }));
    session.apply(
      registerBatch(...instances(1), { ...owned, instanceId: 'own', checks: [liveness] }),
    );
    session.apply({ ...report(NODE_ID, 'rollcall-agent', 'unhealthy'), output: TTL_EXPIRED });
    session.apply(register({ ...owned, instanceId: 'later' }));
    followUp(session);
    expect(healthy(session)).toBe(count);
    session.apply(report(NODE_ID, 'rollcall-agent', 'healthy'));
    expect(healthy(session)).toBe(0);
  },
);
