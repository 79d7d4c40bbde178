// No step of the applier examines a whole large service. The tests count records, not time.
import { expect, test } from 'vitest';
import { logIndex, term } from '../../../../../src/shared/lib/ids.ts';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { GrantEvents } from '../../../../../src/core/node/runtime/grant-events.ts';
import { Applier, nothingApplied } from '../../../../../src/core/node/state/applier.ts';
import {
  type CommandBody,
  type Definition,
  encodeCommand,
  type Registry,
} from '../../../../../src/core/registry/index.ts';
import {
  definitionOf,
  finish,
  MEMBER_LIMIT,
  newSession,
  put,
  subset,
  undefine,
} from '../../registry/definitions/definition-fixture.ts';
import {
  commandOf,
  deregister,
  register,
  registerBatch,
  report,
  reportedCheck,
  selectorOf,
  sessionOf,
} from '../../registry/fixtures.ts';
import { Protected } from '../../registry/protection/protection-fixture.ts';
import { recordReads } from '../../registry/record-reads.ts';
import { nodeOf } from '../node-of.ts';

const SIZE = 4000;
/** An entry writes about 500 records. */
const MAX_READS = 1000;

const populationOf = (size: number): CommandBody =>
  registerBatch(
    ...Array.from({ length: size }, (_, at) => ({
      serviceName: 'web',
      instanceId: `i-${at}`,
      port: 1 + at,
      version: `v${at % 3}`,
    })),
  );

/** A follower that has just loaded its state, and a leader that applies entries directly. */
function restarted(
  rules: Partial<Definition> = { split: [subset('v2', 10)] },
  size = SIZE,
  memberLimit = MEMBER_LIMIT,
) {
  const leader = newSession();
  leader.apply(populationOf(size));
  leader.apply({ ...put(leader.registry, rules), memberLimit });
  finish(leader, memberLimit);
  const { registry } = sessionOf({}, leader.contents(), NEWEST_LEVEL);
  const readsOf = recordReads(registry);
  const applier = new Applier(
    nodeOf({
      registry,
      grantEvents: new GrantEvents(nodeOf({ registry })),
      loop: { entryApplied: () => undefined, publish: () => undefined },
      hashes: { reportOwn: () => undefined },
    }),
    nothingApplied,
  );
  applier.moveTo(nothingApplied);
  /** Returns the most records that one step has examined. */
  const replicate = (body: CommandBody): number => {
    leader.apply(body);
    const index = logIndex(applier.index + 1);
    const payload = encodeCommand(commandOf(body));
    applier.add([{ index, term: term(1), kind: 'command', payload }]);
    const reads: number[] = [];
    while (applier.waiting > 0) reads.push(readsOf(() => applier.run(1)));
    expect(registry.meta()).toEqual(leader.registry.meta());
    return Math.max(...reads);
  };
  /** The same for a command and its follow-up entries. */
  const complete = (body: CommandBody): number => {
    const reads = [replicate(body)];
    finish({ ...leader, apply: (next) => reads.push(replicate(next)) }, memberLimit);
    return Math.max(...reads);
  };
  return { leader, registry, readsOf, replicate, complete };
}

test('a follower prepares the first write after a restart, a new split and its removal', () => {
  const { leader, replicate } = restarted();
  expect(replicate(deregister('i-1'))).toBeLessThan(MAX_READS);
  expect(replicate(put(leader.registry, { split: [subset('v1', 20)] }))).toBeLessThan(MAX_READS);
  expect(replicate(undefine())).toBeLessThan(MAX_READS);
});

test('previews do not evict the index of the stored split', () => {
  const { registry, replicate } = restarted();
  replicate(deregister('i-1'));
  for (const version of ['a', 'b', 'c'])
    runSteps(registry.definitions.scan(definitionOf({ split: [subset(version, 5)] })));
  expect(replicate(deregister('i-2'))).toBeLessThan(MAX_READS);
});

const LARGE = 12_000;
const NO_LIMIT = 250_000;
/** An excerpt has about 500 instances of each group, and the last entry's writes are regrouped. */
const MAX_EXCERPT_READS = 4000;
const FROM_WEB = { name: 'alias', selector: selectorOf({ services: ['web'] }) };
const KINDS = [
  { kind: 'selector', rules: FROM_WEB },
  { kind: 'failover', rules: { name: 'alias', failover: ['web'] } },
];

const large = (rules: Partial<Definition> = { name: 'other' }) => restarted(rules, LARGE, NO_LIMIT);
const define = ({ registry }: { readonly registry: Registry }, rules: Partial<Definition>) => ({
  ...put(registry, rules),
  memberLimit: NO_LIMIT,
});

test.for(KINDS)('no step examines the whole source while a $kind fills', ({ rules }) => {
  const { leader, registry, complete } = large();
  expect(complete(define(leader, rules))).toBeLessThan(MAX_EXCERPT_READS);
  expect(registry.countOf('default', 'alias')).toBe(LARGE);
});

test.for(KINDS)('a follower prepares a restart, a put and the deletion of a $kind', ({ rules }) => {
  const { leader, registry, replicate, complete } = large(rules);
  expect(replicate(deregister('i-1'))).toBeLessThan(MAX_EXCERPT_READS);
  const changed = { ...rules, failover: ['web', 'west'] };
  expect(complete(define(leader, changed))).toBeLessThan(MAX_EXCERPT_READS);
  const deletion = { ...undefine('alias'), force: true } as CommandBody;
  expect(complete(deletion)).toBeLessThan(MAX_EXCERPT_READS);
  expect(registry.countOf('default', 'alias')).toBe(0);
});

test.for(KINDS)('a rejected deletion of a $kind keeps the stored index', ({ rules }) => {
  const { leader, registry, replicate } = large(rules);
  const protection = { isOn: true, lastResortMs: 0 };
  replicate(define(leader, { ...rules, protection }));
  expect(replicate(undefine('alias'))).toBeLessThan(MAX_EXCERPT_READS);
  expect(replicate(deregister('i-1'))).toBeLessThan(MAX_EXCERPT_READS);
  expect(registry.countOf('default', 'alias')).toBe(LARGE - 1);
});

test.for(KINDS)('the status of a $kind does not examine its members', ({ kind, rules }) => {
  const { registry, readsOf, replicate } = large(rules);
  replicate(register({ serviceName: 'other' }));
  const status = () => registry.definitions.status('default', 'alias');
  expect(readsOf(status)).toBeLessThan(10);
  const activeFailover = kind === 'failover' ? ['web'] : [];
  expect(status()).toMatchObject({ copies: LARGE, healthy: LARGE, activeFailover });
});

test('a put finds the writes since its scan in steps', () => {
  const { leader, registry, replicate } = large();
  const body = define(leader, { name: 'alias', selector: selectorOf({ version: 'new' }) });
  replicate(register({ serviceName: 'web', instanceId: 'new', port: 20_000, version: 'new' }));
  expect(replicate(body)).toBeLessThan(MAX_READS);
  expect(registry.countOf('default', 'alias')).toBe(1);
});

test('the leader skips an outdated backlog in steps', () => {
  const leader = newSession();
  const { registry } = leader;
  const scanNext = () => registry.definitions.prepareFollowUp(NO_LIMIT);
  leader.apply(populationOf(LARGE));
  leader.apply(define(leader, FROM_WEB));
  for (let entries = 0; entries < 6; entries++) leader.apply(runSteps(scanNext()));
  // As under another leader, the service fills without using this node's backlog.
  const other = sessionOf({}, leader.contents(), NEWEST_LEVEL);
  while (registry.countOf('default', 'alias') < LARGE - 1000) {
    const body = runSteps(other.registry.definitions.prepareFollowUp(NO_LIMIT));
    for (const session of [leader, other]) session.apply(body);
  }
  const readsOf = recordReads(registry);
  const steps = scanNext();
  const results: IteratorResult<number>[] = [];
  while (!results.at(-1)?.done)
    expect(readsOf(() => results.push(steps.next()))).toBeLessThan(MAX_READS);
});

test('a report, and the failure and probe of one instance, do not examine the others', () => {
  const cluster = new Protected();
  cluster.apply(populationOf(SIZE));
  const readsOf = recordReads(cluster.registry);
  const checks = [reportedCheck('app', 60_000)];
  const reads = readsOf(() => {
    cluster.apply(register({ serviceName: 'web', instanceId: 'new', port: 9000, checks }));
    cluster.apply(report('new', 'app', 'healthy'));
    cluster.miss('i-7');
    cluster.find('i-7', 'accepts');
    cluster.beat('i-7');
    cluster.apply(deregister('new'));
  });
  expect(reads).toBeLessThan(10);
});
