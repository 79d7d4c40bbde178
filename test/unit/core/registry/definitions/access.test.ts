// A definition never exposes an instance that its author may not read.
import { expect, test } from 'vitest';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import type { Definition } from '../../../../../src/core/registry/index.ts';
import { fixtureOf } from '../access-fixture.ts';
import { register, selectorOf } from '../fixtures.ts';
import { label, newSession, put, undefine } from './definition-fixture.ts';

const from = (...services: string[]): Partial<Definition> => ({
  selector: selectorOf({ services }),
});
const byLabel = { selector: selectorOf(label('x')) };

test('a scan for a principal that may not put the definition searches nothing', () => {
  const session = newSession();
  const { as, send } = fixtureOf({ author: 'operate:default/web' }, session);
  send('bootstrap', register(label('x')));
  const { definition } = put(session.registry, byLabel);
  const scanAs = (name: string) =>
    runSteps(session.registry.definitions.scan(definition, as(name).grant));
  expect(scanAs('author')).toEqual({ revision: 0, instanceIds: [] });
  expect(scanAs('bootstrap').instanceIds).toEqual(['a']);
});

test.for([
  { allow: 'read:default/*', fields: {}, denied: 'operate default/web' },
  { allow: 'operate:default/web*', fields: byLabel, denied: 'read default/*' },
  { allow: 'operate:default/web*', fields: from('web-a', 'secret'), denied: 'read default/secret' },
  {
    allow: 'operate:default/web*',
    fields: { failover: ['secret'] },
    denied: 'read default/secret',
  },
  { allow: 'operate:default/web*', fields: { ...from('web-a'), failover: ['web-b'] }, denied: '' },
  { allow: 'operate:default/*', fields: byLabel, denied: '' },
])(
  '$allow is denied "$denied" for a put, its preview and a delete',
  ({ allow, fields, denied }) => {
    const session = newSession();
    const { send, as } = fixtureOf({ author: allow }, session);
    const command = put(session.registry, fields);
    const preview = session.registry.definitions.preview(command, {
      ...as('author'),
      actor: '',
      unixTimeMs: 0,
    });
    const results = [preview, send('author', command)];
    expect(session.registry.definitions.list('*')).toHaveLength(denied === '' ? 1 : 0);
    send('bootstrap', command);
    for (const result of [...results, send('author', undefine())]) {
      expect(
        result.kind === 'denied' ? `${result.permission} ${result.resource}` : result.kind,
      ).toBe(denied || 'definitionWritten');
    }
  },
);
