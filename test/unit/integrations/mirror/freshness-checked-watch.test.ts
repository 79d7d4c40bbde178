// A watch counts as current only at the revision of a linearizable read, and leaves a stuck node.
import { expect, test } from 'vitest';
import { FreshnessCheckedWatch } from '../../../../src/integrations/mirror/freshness-checked-watch.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { clientFor } from '../../../support/client-for.ts';
import { until } from '../../../support/poll.ts';
import { record, startSite } from './mirror-fixture.ts';

test('a watch that does not reach a read moves to the node that served it', async () => {
  // The first node never gets the write, like one that is cut off from its cluster.
  await using stuck = await startSite();
  await using current = await startSite();
  const { revision } = await current.put(record('a'));
  let skippedMs = 0;
  const runtime = { ...systemRuntime, now: () => systemRuntime.now() + skippedMs };
  using client = clientFor([stuck.address, current.address], { runtime });
  const events: string[] = [];
  const watch = new FreshnessCheckedWatch(client, {
    selector: {},
    onMessage: ({ reset, changes }) => {
      if (reset || changes.length > 0) events.push(`${changes.length} instances`);
    },
    onCurrent: (asOfMs) => void events.push(`current as of ${asOfMs}`),
    onError: ({ message }) => void events.push(message),
  });
  const stop = new AbortController();
  const running = watch.run(stop.signal);
  try {
    await until('the snapshot', () => events.length > 0);
    watch.check(revision, 1);
    skippedMs = 7000;
    client.nodes.prefer(current.address);
    watch.check(revision, 2);
    await until('the proof', () => events.length > 2);
    expect(events).toEqual(['0 instances', '1 instances', 'current as of 2']);
  } finally {
    stop.abort();
    await running;
  }
});
