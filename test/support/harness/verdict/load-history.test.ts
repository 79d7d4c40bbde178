// Interning must not change what a watcher received.
import { expect, test } from 'vitest';
import { putOf } from '../../checkers/change-records.ts';
import { Collector } from './load-history.ts';

test('a change keeps its actor if another watcher has received it earlier in a reset', () => {
  const collector = new Collector();
  for (const [watcher, reset, actor] of [
    ['early', true, ''],
    ['late', false, 'ann'],
  ] as const) {
    const changes = [{ ...putOf('a', 'm1', 'content'), actor }];
    const message = { atMs: 1, revision: 1, reset, more: false, changes };
    collector.add({ kind: 'watch', watcher, atMs: 0 });
    collector.add({ kind: 'message', watcher, message });
  }
  expect(collector.watches.get('late')?.messages[0]?.changes[0]?.actor).toBe('ann');
});
