// No step of the applier examines a whole large service. The tests count records, not time.
import { expect, test } from 'vitest';
import { logIndex, term } from '../../../../../src/shared/lib/ids.ts';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { GrantEvents } from '../../../../../src/core/node/runtime/grant-events.ts';
import { Applier, nothingApplied } from '../../../../../src/core/node/state/applier.ts';
import { type CommandBody, encodeCommand } from '../../../../../src/core/registry/index.ts';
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
  sessionOf,
} from '../../registry/fixtures.ts';
import { Protected } from '../../registry/protection/protection-fixture.ts';
import { recordReads } from '../../registry/record-reads.ts';
import { nodeOf } from '../node-of.ts';

const SIZE = 4000;
/** An entry writes about 500 records. */
const MAX_READS = 1000;

const population = registerBatch(
  ...Array.from({ length: SIZE }, (_, at) => ({
    serviceName: 'web',
    instanceId: `i-${at}`,
    port: 1 + at,
    version: `v${at % 3}`,
  })),
);

/** A follower that has just loaded a split service, and a leader that applies entries directly. */
function restarted() {
  const leader = newSession();
  leader.apply(population);
  leader.apply(put(leader.registry, { split: [subset('v2', 10)] }));
  finish(leader, MEMBER_LIMIT);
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
  return { leader, registry, replicate };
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

test('a report, and the failure and probe of one instance, do not examine the others', () => {
  const cluster = new Protected();
  cluster.apply(population);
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
