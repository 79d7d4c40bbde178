// The message cache is shared by all watchers, even after a group that was too large for it.
import { expect, test } from 'vitest';
import { WatchMessages } from '../../../../../src/core/node/watches/watch-messages.ts';
import type { WatchFormat } from '../../../../../src/core/ports/watch-hub.ts';
import { type RevisionChanges, selectAll } from '../../../../../src/core/registry/index.ts';
import { register, sessionOf } from '../../registry/fixtures.ts';
import { nodeOf } from '../node-of.ts';
import { WatchFixture } from './watch-fixture.ts';

const watchers = {
  selector: selectAll('default'),
  digest: Buffer.alloc(8),
  viewDigest: undefined,
};

/** Encodes every change and message to `sizeBytes` bytes. */
const formatOf = (sizeBytes: number): WatchFormat => ({
  encodeChange: () => new Uint8Array(sizeBytes),
  encodeMessage: () => new Uint8Array(sizeBytes),
});

test('a group larger than the cache does not disable caching for later groups', () => {
  const { apply, groups } = sessionOf();
  const messages = new WatchMessages(nodeOf({ peers: { clusterUuid: 'a'.repeat(32) } }));
  const next = (instanceId: string): RevisionChanges => {
    apply(register({ instanceId }));
    const group = groups.at(-1);
    if (group === undefined) throw new Error('the registration changed nothing');
    return group;
  };
  const large = formatOf(17 << 20);
  expect(messages.messageFor(watchers, large, next('a'))).toHaveLength(17 << 20);
  const group = next('b');
  const small = formatOf(10);
  const first = messages.messageFor(watchers, small, group);
  expect(messages.messageFor(watchers, small, group)).toBe(first);
});

test('watchers that lag together share their messages', () => {
  const fixture = new WatchFixture();
  const all = Array.from({ length: 10 }, () => fixture.watch());
  for (let n = 0; n < 900; n++) fixture.publish(fixture.catalogue.register({ id: `p${n}` }));
  fixture.clock.flush();
  expect(all.map(({ state }) => state.size)).toEqual(all.map(() => 900));
  expect(fixture.format.changes).toBe(900);
});

test('full states share the encodings of their instances until the next tick', () => {
  const fixture = new WatchFixture();
  for (let n = 1; n <= 10; n++) {
    fixture.publish(fixture.catalogue.register({ id: `p${n}` }));
    const watcher = fixture.watch();
    expect(watcher.state.size).toBe(n);
    watcher.cursor?.close();
  }
  expect(fixture.format.changes).toBe(10);
  fixture.hub.tick(fixture.clock.now());
  fixture.watch();
  expect(fixture.format.changes).toBe(20);
});
