// The cost of a large service with copies, in executed blocks of code and in records read.
import { afterAll, expect, test } from 'vitest';
import type { CommandBody, Definition } from '../../../../../src/core/registry/index.ts';
import { WorkCounter } from '../../../../support/work-counter.ts';
import { deregister, register, registerBatch, selectorOf } from '../fixtures.ts';
import { recordReads } from '../record-reads.ts';
import { finish, newSession, put, undefine } from './definition-fixture.ts';
import { range } from './tenant-fixture.ts';

const memberLimit = 250_000;

const counter = new WorkCounter();
afterAll(() => counter[Symbol.dispose]());

function costs(size: number, rules: Partial<Definition>) {
  const session = newSession();
  const { registry } = session;
  const write = (body: CommandBody): void => {
    session.apply(body);
    finish(session, memberLimit);
  };
  const workOf = (body: CommandBody): number => counter.count(() => write(body));
  write(registerBatch(...range(size).map((at) => ({ serviceName: 'web', instanceId: `i-${at}` }))));
  const fill = workOf({ ...put(registry, { name: 'alias', ...rules }), memberLimit });
  write(deregister('i-6'));
  const change = workOf(deregister('i-7'));
  const reads = recordReads(registry)(() => write(register({ serviceName: 'web' })));
  expect(registry.countOf('default', 'alias')).toBe(size - 1);
  const deletion = workOf({ ...undefine('alias'), force: true } as CommandBody);
  expect(registry.countOf('default', 'alias')).toBe(0);
  return { fill, change, reads, deletion };
}

test.for([
  { kind: 'selector', rules: { selector: selectorOf({ services: ['web'] }) } },
  { kind: 'failover', rules: { failover: ['web'] } },
])('a $kind fills and empties in linear time, and one change is constant', ({ rules }) => {
  const [small, large] = [costs(5000, rules), costs(20_000, rules)];
  // Examining all members in each entry gives about 6 to 7.5, and 4 for the change.
  expect(large.fill / small.fill).toBeLessThan(5);
  expect(large.deletion / small.deletion).toBeLessThan(5);
  expect(large.change / small.change).toBeLessThan(1.2);
  expect(large.reads).toBeLessThan(600);
});
