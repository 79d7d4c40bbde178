// Check assignment and its leases.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { LeasedAssignment } from '../../../../../src/core/node/checks/leased-assignment.ts';
import {
  instanceHash,
  Assignment,
  type AssignmentSpec,
} from '../../../../../src/core/node/checks/assignment.ts';
import {
  ASSIGNMENT_LEASE_MS,
  AssignmentLeases,
} from '../../../../../src/core/node/checks/assignment-leases.ts';

const [n1, n2, n3] = [nodeId('n1'), nodeId('n2'), nodeId('n3')];
const assign = (...names: string[]): Assignment =>
  new Assignment({ term: 1, number: 1, checkers: names.map(nodeId), allPartitioned: false });
const instances = Array.from({ length: 10_000 }, (_, at) =>
  instanceHash({ namespace: 'default', instanceId: `payment-${at}` }),
);
const owners = (assignment: Assignment): readonly (string | undefined)[] =>
  instances.map((instance) => assignment.ownerOf(instance));

describe('an assignment', () => {
  test.for([2, 3, 5, 7])('is balanced across %i nodes', (count) => {
    const names = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    const found = owners(assign(...names));
    for (const name of names) {
      const part = found.filter((owner) => owner === name).length;
      expect(part / (instances.length / count)).toBeGreaterThan(0.9);
      expect(part / (instances.length / count)).toBeLessThan(1.1);
    }
  });

  test('moves only the instances of a node that leaves', () => {
    const before = owners(assign('n1', 'n2', 'n3'));
    const after = owners(assign('n1', 'n3'));
    for (const [at, owner] of before.entries()) if (owner !== 'n2') expect(after[at]).toBe(owner);
    const inherited = after.filter((owner, at) => before[at] === 'n2' && owner === 'n1').length;
    expect(inherited / before.filter((owner) => owner === 'n2').length).toBeCloseTo(0.5, 1);
  });

  test('does not depend on the order of the nodes, and has no owner without nodes', () => {
    expect(owners(assign('n3', 'n1', 'n2'))).toEqual(owners(assign('n1', 'n2', 'n3')));
    expect(assign().ownerOf(1)).toBeUndefined();
  });
});

/**
 * A leadership that began at time 0, in which three members report every 200 ms according to
 * `able`.
 */
function leaderOf(able: (member: string, atMs: number) => boolean | undefined) {
  const leases = new AssignmentLeases(7, 0);
  const changes: [number, AssignmentSpec][] = [];
  const run = (fromMs: number, toMs: number): void => {
    for (let atMs = fromMs; atMs < toMs; atMs += 10) {
      for (const member of atMs % 200 === 0 ? [n1, n2, n3] : []) {
        const isAble = able(member, atMs);
        if (isAble !== undefined) leases.onReport(member, isAble, atMs, atMs);
      }
      if (leases.tick(atMs) && leases.assignment !== undefined)
        changes.push([atMs, leases.assignment.spec]);
    }
  };
  return { leases, changes, run };
}

describe('the leader', () => {
  test('grants no lease while leases from the previous leader may be valid', () => {
    const { leases, changes, run } = leaderOf(() => true);
    run(0, ASSIGNMENT_LEASE_MS);
    expect(leases.assignment).toBeUndefined();
    run(ASSIGNMENT_LEASE_MS, 2000);
    const checkers = [n1, n2, n3];
    expect(changes).toEqual([
      [ASSIGNMENT_LEASE_MS, { term: 7, number: 1, checkers, allPartitioned: false }],
    ]);
  });

  test('reassigns the checks of a member that stops reporting once its lease has expired', () => {
    const { changes, run } = leaderOf((member, atMs) =>
      member === n2 && atMs > 2000 ? undefined : true,
    );
    run(0, 5000);
    expect(changes.slice(1)).toEqual([
      [
        2000 + ASSIGNMENT_LEASE_MS,
        { term: 7, number: 2, checkers: [n1, n3], allPartitioned: false },
      ],
    ]);
  });

  test('skips members that reach no instance, unless none does', () => {
    const { changes, run } = leaderOf((member, atMs) => {
      if (atMs >= 4000) return member === n3;
      return atMs < 2000 ? member !== n1 : false;
    });
    run(0, 5000);
    expect(changes.map(([, { checkers, allPartitioned }]) => [checkers, allPartitioned])).toEqual([
      [[n2, n3], false],
      [[n1, n2, n3], true],
      [[n3], false],
    ]);
  });
});

const terms = (number: number, term = 7): AssignmentSpec => ({
  term,
  number,
  checkers: [n1],
  allPartitioned: false,
});

describe('a member', () => {
  test('counts its lease from its report, not from the response', () => {
    const held = new LeasedAssignment();
    held.accept(terms(1), 1000, 1700);
    expect(held.at(1000 + ASSIGNMENT_LEASE_MS - 1)?.spec.number).toBe(1);
    expect(held.at(1000 + ASSIGNMENT_LEASE_MS)).toBeUndefined();
    held.accept(terms(1), 1900, 1950);
    expect(held.at(2000)?.spec.number).toBe(1);
  });

  test('ignores a response that is outdated or predates its restart', () => {
    const held = new LeasedAssignment();
    held.accept(terms(3), 1000, 1000);
    held.accept(terms(2), 1100, 1100);
    held.accept(terms(9, 6), 1100, 1100);
    expect(held.at(1100)?.spec).toEqual(terms(3));
    expect(held.at(1850)).toBeUndefined();
    held.accept(terms(3), 50_000, 2000);
    expect(held.at(2000)).toBeUndefined();
    held.accept(terms(1, 8), 2000, 2000);
    expect(held.at(2000)?.spec).toEqual(terms(1, 8));
  });
});
