// Which connections a node closes to send an xDS client to its next address (docs/adr/0057).
import { expect, test } from 'vitest';
import { Redirects } from '../../../../src/api/grpc/redirects.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const HOST = '10.0.0.7';

const closedOfThree = (redirects: Redirects, isOutdated: boolean): boolean[] =>
  Array.from({ length: 3 }, () => redirects.take(HOST, isOutdated));

test('each eviction closes one connection from its address, however many came before', () => {
  const redirects = new Redirects(new FakeClock());
  for (let eviction = 0; eviction < 3; eviction++) {
    redirects.add(HOST);
    expect(redirects.take('10.0.0.8', true)).toBe(false);
    expect(closedOfThree(redirects, false)).toEqual([true, false, false]);
  }
});

test('G24: an outdated node closes all connections for a while if the client has returned', async () => {
  const clock = new FakeClock();
  const redirects = new Redirects(clock);
  redirects.add(HOST);
  expect(closedOfThree(redirects, true)).toEqual([true, false, false]);
  redirects.add(HOST);
  expect(closedOfThree(redirects, true)).toEqual([true, true, true]);
  await clock.advance(5000);
  expect(closedOfThree(redirects, true)).toEqual([false, false, false]);
});
