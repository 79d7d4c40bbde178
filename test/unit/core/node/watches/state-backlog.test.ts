// Many watches that wait for a large initial state.
import { expect, test } from 'vitest';
import { WatchFixture } from './watch-fixture.ts';

test('a small state overtakes large ones, which are dropped with their watches', () => {
  const env = new WatchFixture();
  const ids = Array.from({ length: 2000 }, (_, at) => ({ id: `i${at}` }));
  env.publish(env.catalogue.register(...ids, { id: 'one', service: 'small' }));
  const openLarge = () => Array.from({ length: 50 }, () => env.open({ services: ['s0'] }));
  const earlier = openLarge();
  const small = env.open({ services: ['small'] });
  const large = [...earlier, ...openLarge()];
  while (small.last === undefined && env.clock.deferredCount > 0) env.clock.step();
  expect(small.state.size).toBe(1);
  const { messages } = env.format;
  expect(messages).toBeLessThan(earlier.length / 2);
  for (const { cursor } of large) cursor?.close();
  env.clock.flush();
  expect(env.format.messages - messages).toBeLessThanOrEqual(4);
});
