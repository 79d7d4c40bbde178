// From level 9 on, maintenance survives a restart that changes a generated id.
import { describe, expect, test } from 'vitest';
import {
  deregister,
  type ItemFields,
  register,
  type Session,
  sessionOf,
  setStatus,
} from '../fixtures.ts';
import { DAY_MS } from '../naive-registry.ts';

const id = (run: number): string => `payments-10.0.0.1-8080-${run.toString(16).padStart(8, 'a')}`;

/** Registers an instance, and returns whether it is in maintenance. */
function start(
  session: Session,
  run: number,
  fields: ItemFields = {},
  registryTimeMs = 0,
): boolean {
  const { group } = session.apply(register({ instanceId: id(run), ...fields }), { registryTimeMs });
  return group?.changes[0]?.after?.maintenance === true;
}

function inMaintenance(level = 9, instanceId = id(1)): Session {
  const session = sessionOf({}, undefined, level);
  session.apply(register({ instanceId }));
  session.apply(setStatus(instanceId, { maintenance: true }));
  return session;
}

describe.for(['deregistered', 'crashed'])('the successor of an instance that %s', (how) => {
  function stopped(level = 9, instanceId = id(1)): Session {
    const session = inMaintenance(level, instanceId);
    if (how === 'deregistered') session.apply(deregister(instanceId));
    return session;
  }

  test('is in maintenance from level 9 on, also on a restarted node', () => {
    expect(start(stopped(8), 2)).toBe(false);
    const session = stopped();
    const restarted = sessionOf({}, session.contents());
    expect([start(session, 2), start(restarted, 2)]).toEqual([true, true]);
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
    expect(session.groups.at(-1)?.changes[0]?.reason).toBe('maintenance_inherited');
  });

  test.for([
    { port: 8081 },
    { host: '10.0.0.2' },
    { serviceName: 'orders' },
    { namespace: 'staging' },
    { instanceId: 'payments-green' },
  ])('is not an instance with %o', (fields) => {
    expect(start(stopped(), 2, fields)).toBe(false);
  });

  test('inherits from a UUID, and not from a fixed id', () => {
    expect(start(stopped(9, '7d444840-9dc0-11d1-b245-5ffdce74fad2'), 2)).toBe(true);
    expect(start(stopped(9, 'payments-blue'), 2)).toBe(false);
  });

  test.for([1, 2])('leaves maintenance for good with the id of run %i', (run) => {
    const session = stopped();
    start(session, 2);
    expect(session.apply(setStatus(id(run), { maintenance: false })).result.kind).toBe('statusSet');
    expect(session.registry.get('default', id(2))?.status).toBe('healthy');
    for (const gone of [1, 2]) session.apply(deregister(id(gone)));
    expect([start(session, 3), start(session, 1)]).toEqual([false, false]);
  });

  test('is healthy if maintenance ended before it started', () => {
    const session = stopped();
    session.apply(setStatus(id(1), { maintenance: false }));
    expect(start(session, 2)).toBe(false);
  });
});

test('an address is forgotten a day after its instance left, unless maintenance is renewed', () => {
  const [forgotten, renewed] = [inMaintenance(), inMaintenance()];
  for (const session of [forgotten, renewed]) session.apply(deregister(id(1)));
  renewed.apply(setStatus(id(1), { maintenance: true }), { registryTimeMs: 1 });
  expect([start(forgotten, 2, {}, DAY_MS), start(renewed, 2, {}, DAY_MS)]).toEqual([false, true]);
});

test('a crash loop keeps 8 overrides, among them that of the first id', () => {
  let session = inMaintenance();
  for (let run = 1; run < 30; run++) {
    session.apply(deregister(id(run)));
    session = sessionOf({}, session.contents());
    expect(start(session, run + 1)).toBe(true);
  }
  expect([...session.contents().records].filter(({ key }) => key.startsWith('o/'))).toHaveLength(8);
  session.apply(setStatus(id(1), { maintenance: false }));
  expect(session.registry.get('default', id(30))?.status).toBe('healthy');
  expect([...session.contents().records].filter(({ key }) => key.startsWith('o/'))).toEqual([]);
});
