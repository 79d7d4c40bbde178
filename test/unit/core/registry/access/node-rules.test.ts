// Rules for one stored node, name prefixes, and the claim of another service's address.
import { expect, test } from 'vitest';
import { stateNote } from '../../../../../src/core/explain/state-note.ts';
import { requiredLevel } from '../../../../../src/core/registry/index.ts';
import { parseRules, ruleText } from '../../../../../src/shared/input/access-rules.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { fixtureOf, makeGrant } from '../access-fixture.ts';
import { register, sessionOf } from '../fixtures.ts';
import { Protected, TTL_MS } from '../protection/protection-fixture.ts';

const NODES = 'rollcall-consul-node';

test.for([
  [`register:default/${NODES}:10.0.0.7`, `register:default/${NODES}:10.0.0.7`],
  [`register:default:${NODES}:2001:DB8:0::7`, `register:default/${NODES}:2001:db8::7`],
  [`all:a/b,*/${NODES}:db.example`, `all:a/b all:*/${NODES}:db.example`],
] as const)('%s names one node, and needs level 20', ([text, expected]) => {
  expect(parseRules('allow', [text]).map(ruleText).join(' ')).toBe(expected);
  expect(requiredLevel(makeGrant('host', text))).toBe(20);
});

test.for(['', '10.0.*', 'a'.repeat(108)])('the node "%s" is rejected', (node) => {
  expect(() => parseRules('allow', [`all:default/${NODES}:${node}`])).toThrow('one node');
});

test.for([
  [19, 'registered', true],
  [20, 'denied', false],
] as const)('at level %i, a node under a name prefix is %s', ([level, kind, existed]) => {
  const { send } = fixtureOf({ team: 'all:default/r*' }, sessionOf({}, undefined, level));
  const names = { namespace: 'default', instanceId: `${NODES}:a` };
  const origin = { source: 'consul', agent: 'a', details: '' };
  const node = register({ ...names, serviceName: NODES, ttlMs: 0, permanent: true, origin });
  expect(send('team', node).kind).toBe(kind);
  send('bootstrap', node);
  const removal = { kind: 'deregister', ...names, generation: revision(0), reason: '' } as const;
  expect(send('team', removal)).toMatchObject({ existed });
});

test.for([
  ['db', '127.0.0.9', 'a*'],
  ['db', '127.0.0.2', ''],
  ['both', '127.0.0.9', ''],
] as const)('if %s claims an address from %s, the last resort is "%s"', ([name, from, serving]) => {
  for (const when of ['before', 'after']) {
    const web = new Protected();
    const address = { host: '127.0.0.2', port: 1 };
    web.add('a', address);
    const { send } = fixtureOf({ db: 'all:default/db', both: 'all:default/*' }, web.session);
    web.advance(2 * TTL_MS);
    if (when === 'after') web.miss('a');
    const times = { registryTimeMs: web.nowMs, unixTimeMs: web.nowMs };
    send(name, register({ serviceName: 'db', instanceId: 'db', ...address }), { from, ...times });
    // The mark outlasts changes of health.
    web.miss('db');
    web.beat('db');
    if (when === 'before') web.miss('a');
    expect([when, web.serving()]).toEqual([when, serving]);
    const conflict = { namespace: 'default', name: 'web', instanceId: 'a', address: '127.0.0.2:1' };
    expect(web.registry.protection.addressConflicts()).toEqual(serving === '' ? [] : [conflict]);
    expect(stateNote(defined(web.registry.get('default', 'a'), 'a record'), true)).toContain(
      serving === '' ? 'A later registration has its address' : 'Another tenant has registered',
    );
  }
});
