// G27: no single command leaves a protected service without traffic, unless it is forced.
import { expect, test } from 'vitest';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { label, put, subset, undefine } from '../definitions/definition-fixture.ts';
import { agentMaintenance, deregister, selectorOf, setStatus } from '../fixtures.ts';
import { Protected } from './protection-fixture.ts';

/** `web` has only copies of `a`, which is of version v2 and on the agent `host`. */
function selecting(): Protected {
  const web = new Protected();
  const origin = { source: 'consul', agent: 'host', details: '' };
  web.add('a', {
    serviceName: 'pool',
    version: 'v2',
    origin,
    ttlMs: 0,
    permanent: true,
    ...label('x'),
  });
  web.add('b', { serviceName: 'pool' });
  web.define({ selector: selectorOf(label('x')) });
  return web;
}

const COMMANDS: Readonly<Record<string, (web: Protected) => CommandBody>> = {
  'a split': ({ registry }) =>
    put(registry, { selector: selectorOf(label('x')), split: [subset('v2', 0)] }),
  'a misspelt selector': ({ registry }) => put(registry, { selector: selectorOf(label('y')) }),
  'the deletion of the definition': () => undefine(),
  'maintenance of an instance': () => setStatus('a', { maintenance: true }),
  'maintenance of an agent': () => agentMaintenance('host', 'reboot'),
};

test.for(Object.entries(COMMANDS))('%s is rejected, unless it is forced', ([, command]) => {
  const web = selecting();
  const [before, { revision }] = [web.serving(), web.registry];
  expect(web.apply(command(web))).toEqual({
    kind: 'wouldEmpty',
    revision,
    service: { namespace: 'default', name: 'web', instanceIds: [before], count: 1 },
  });
  expect(web.serving()).toBe(before);
  web.apply({ ...command(web), force: true } as CommandBody);
  expect(web.serving()).toBe('');
});

test.for(Object.entries(COMMANDS))('%s is accepted without protection', ([, command]) => {
  const web = selecting();
  web.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  web.apply(command(web));
  expect(web.serving()).toBe('');
});

test('an instance may always drain or deregister itself, and an operator may not', () => {
  const web = new Protected();
  web.add('a b');
  const guarded = (id: string): string =>
    web.apply({ ...deregister(id), isGuarded: true } as CommandBody).kind;
  expect([guarded('a'), guarded('b')]).toEqual(['deregistered', 'wouldEmpty']);
  expect(web.apply(setStatus('b', { lifecycle: 'draining' })).kind).toBe('statusSet');
  web.add('c');
  expect(web.apply(deregister('c')).kind).toBe('deregistered');
});

test('failover makes maintenance safe, and then protects the service that it uses', () => {
  const web = new Protected();
  web.add('a');
  web.add('w', { serviceName: 'west', version: 'v2' });
  web.define({ name: 'west', protection: { isOn: false, lastResortMs: 0 } });
  web.define({ failover: ['west'] });
  expect(web.apply(setStatus('a', { maintenance: true })).kind).toBe('statusSet');
  const rejection = { kind: 'wouldEmpty', service: { name: 'web' } };
  expect(web.define({ name: 'west', split: [subset('v2', 0)] })).toMatchObject(rejection);
  expect(web.apply(setStatus('w', { maintenance: true }))).toMatchObject(rejection);
  expect(web.define({})).toMatchObject(rejection);
});

test('a last resort counts as traffic, and a service without any accepts every command', () => {
  const web = new Protected();
  web.add('a', { version: 'v1' });
  web.miss('a');
  expect(web.define({ split: [subset('v1', 0)] }).kind).toBe('wouldEmpty');
  expect(web.define({ split: [subset('v2', 0)] }).kind).toBe('definitionWritten');
  expect(web.define({ name: 'new', selector: selectorOf(label('x')) }).kind).toBe(
    'definitionWritten',
  );
});

test('the preview of a split counts a last resort that is in use', () => {
  const web = new Protected();
  web.add('a', { version: 'v1' });
  web.add('b', { version: 'v2' });
  web.miss('a b');
  expect(web.serving()).toBe('a* b*');
  const command = put(web.registry, { split: [subset('v2', 25)] });
  expect(web.registry.definitions.previewTraffic(command)).toEqual([
    { version: 'v1', before: 0.5, after: 0.75 },
    { version: 'v2', before: 0.5, after: 0.25 },
  ]);
});
