// Max-min fairness of a shared limit.
import { expect, test } from 'vitest';
import { FairLimit } from '../../../../src/shared/scheduling/fair-limit.ts';

test('owners that keep retrying settle at equal shares, and anonymous ones get the rest', () => {
  const limit = new FairLimit(10);
  const fill = (name: string, isAnonymous = false): number => {
    let count = 0;
    while (limit.acquire({ owner: { name, isAnonymous }, evict: () => undefined })) count++;
    return count;
  };
  expect([fill('x', true), fill('y', true), fill('a'), fill('x', true)]).toEqual([10, 5, 10, 0]);
  expect(['b', 'c', 'a', 'b', 'c'].map((name) => fill(name))).toEqual([5, 3, 0, 0, 0]);
  const large = { owner: { name: 'd', isAnonymous: false }, evict: () => undefined };
  expect([limit.acquire(large, 1, 4), limit.total]).toEqual([false, 10]);
});

test('issued grants divide the share of their issuer', () => {
  const limit = new FairLimit(12);
  const fill = (name: string, issuer?: string): number => {
    const owner = { name, issuer, isAnonymous: false };
    let count = 0;
    while (limit.acquire({ owner, evict: () => undefined })) count++;
    return count;
  };
  const counts = [fill('bank'), fill('shop'), fill('a', 'shop'), fill('b', 'shop'), fill('bank')];
  expect(counts).toEqual([12, 6, 3, 2, 0]);
});
