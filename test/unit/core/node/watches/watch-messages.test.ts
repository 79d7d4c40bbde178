// The message cache is shared by all watchers, even after a group that was too large for it.
import { expect, test } from 'vitest';
import { WatchMessages } from '../../../../../src/core/node/watches/watch-messages.ts';
import type { WatchFormat } from '../../../../../src/core/ports/watch-hub.ts';
import { type RevisionChanges, selectAll } from '../../../../../src/core/registry/index.ts';
import { register, sessionOf } from '../../registry/fixtures.ts';
import { nodeOf } from '../node-of.ts';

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
    messages.begin(group);
    return group;
  };
  const large = formatOf(17 << 20);
  expect(messages.messageFor(watchers, large, next('a'))).toHaveLength(17 << 20);
  const group = next('b');
  const small = formatOf(10);
  const first = messages.messageFor(watchers, small, group);
  expect(messages.messageFor(watchers, small, group)).toBe(first);
});
