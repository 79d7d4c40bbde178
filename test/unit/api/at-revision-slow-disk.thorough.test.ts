// A read at a past revision returns that revision's state, whatever is written while the node reads
// its journal from disk.
import { expect, onTestFinished, test } from 'vitest';
import { openInstanceList, openServiceList } from '../../../src/api/handlers/lists.ts';
import { defaultRead, defaultSelector } from '../../../src/api/validation/request-types.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { itemOf } from '../core/registry/fixtures.ts';
import { callerWith } from '../../support/caller-with.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { adminContext } from './contexts.ts';

const RING_CHANGES = 4;
/** The service that the instance is in. */
const STATES = ['absent', 'pay', 'web'] as const;
type State = (typeof STATES)[number];

/** Every sequence of an instance's states with the given length. */
const sequences = (length: number): readonly (readonly State[])[] =>
  length === 0 ? [[]] : sequences(length - 1).flatMap((all) => STATES.map((one) => [...all, one]));

/** One node, whose disk can be made to delay reads. */
async function startNode() {
  let disk = Promise.resolve();
  const cluster = await MemoryCluster.elected({
    ids: ['n1'],
    limits: { ringChanges: RING_CHANGES },
    state: () => ({ afterLookup: () => disk }),
  });
  onTestFinished(() => cluster.stop());
  const node = cluster.node('n1');
  await cluster.clock.until(() => node.status().commandLevel >= 6, 'command level 6');
  const none = revision(0);
  let port = 0;
  const write = (instanceId: string, state: State): Promise<unknown> => {
    const item = itemOf({ namespace: 'one', instanceId, serviceName: state, port: ++port });
    const written = cluster.write(
      'n1',
      state === 'absent'
        ? { kind: 'deregister', namespace: 'one', instanceId, generation: none, reason: '' }
        : { kind: 'register', item, ifGeneration: none },
    );
    return cluster.finish(written);
  };
  /** Returns the function that lets the reads continue. */
  const delayReads = (): (() => void) => {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    disk = promise;
    return () => resolve(undefined);
  };
  return { cluster, node, write, delayReads, context: adminContext(cluster.running('n1')) };
}

test.for([[[]], [['pay']]])('lists services %j', async ([services = []]) => {
  const { cluster, node, write, delayReads, context } = await startNode();
  const list = async (atRevision = revision(0)) => {
    const page = { read: { ...defaultRead, atRevision }, pageSize: 0, pageToken: '' };
    const selector = { ...defaultSelector, namespace: 'one', services };
    const [instances, summaries] = await Promise.all([
      openInstanceList(context, { ...page, selector }, callerWith('')),
      openServiceList(context, { ...page, namespace: 'one' }, callerWith(''), () => 1),
    ]);
    const { revision: listed, items } = runSteps(summaries.read());
    return {
      instances: runSteps(instances.read()).items.map((one) => `${one.instanceId} ${one.revision}`),
      totals: items.map(({ serviceName, total }) => `${serviceName} ${total}`),
      newer: items.filter((service) => service.revision > listed),
    };
  };
  await write('steady', 'pay');
  for (const states of sequences(5)) {
    const [atRevision = 'absent', ...later] = states;
    const [beforeRead, duringRead] = [later.slice(0, 2), later.slice(2)];
    await write('subject', atRevision);
    const past = node.registry.revision;
    const expected = await cluster.finish(list());
    for (const state of beforeRead) await write('subject', state);
    for (let change = 0; change <= RING_CHANGES; change++) await write('filler', 'web');
    expect(node.watches.changesAbove(past)).toBeUndefined();

    const resumeReads = delayReads();
    const listing = list(past);
    for (const state of duringRead) await write('subject', state);
    resumeReads();

    expect(await cluster.finish(listing), states.join(', ')).toEqual(expected);
  }
});
