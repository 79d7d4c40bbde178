// The plan for each membership change, in each state that a member can be in.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import {
  bootstrapRecord,
  decodeClusterRecord,
  encodeClusterRecord,
  encodeMembership,
  membershipOf,
  withMembers,
} from '../../../../../src/core/ports/cluster-record.ts';
import { type MemberPlan, planChange } from '../../../../../src/core/node/members/member-plan.ts';
import type { Member } from '../../../../../src/core/ports/peer-protocol.ts';
import { voterOf } from '../identities.ts';

const first = bootstrapRecord('rollcall', [voterOf('n1'), voterOf('n2')]);
const record = withMembers(first, [
  ...first.members,
  voterOf('n3', { learner: true }),
  voterOf('n4', { learner: true, incarnation: '' }),
]);
const add = (added: Member) => planChange(record, { kind: 'add', member: added });
const promote = (id: string) => planChange(record, { kind: 'promote', nodeId: nodeId(id) });
const remove = (id: string) => planChange(record, { kind: 'remove', nodeId: nodeId(id) });
/** Returns `n1 n2 n3? n4?`, or the rejection. */
const summary = (plan: MemberPlan): string => {
  if (plan.kind === 'rejected') return `${plan.code}: ${plan.message}`;
  if (plan.kind === 'done') return 'done';
  const names = plan.record.members.map(({ nodeId: id, learner }) => `${id}${learner ? '?' : ''}`);
  return names.join(' ');
};

describe('add', () => {
  test('adds a new node as a learner, whatever role it requests', () => {
    expect(summary(add(voterOf('n5')))).toBe('n1 n2 n3? n4? n5?');
    expect(summary(add(voterOf('n0', { incarnation: '' })))).toBe('n0? n1 n2 n3? n4?');
  });

  test('of the same data directory is a no-op, or updates its address', () => {
    expect(summary(add(voterOf('n2', { learner: true })))).toBe('done');
    expect(summary(add(voterOf('n4', { incarnation: '' })))).toBe('done');
    const moved = add(voterOf('n2', { peerAddress: 'elsewhere:7401' }));
    expect(moved.kind === 'propose' && moved.record.members[1]).toEqual(
      voterOf('n2', { peerAddress: 'elsewhere:7401' }),
    );
  });

  test('binds an announced id to the data directory that joins', () => {
    const bound = add(voterOf('n4'));
    expect(bound.kind === 'propose' && bound.record.members[3]).toEqual(
      voterOf('n4', { learner: true }),
    );
  });

  test.for([
    [
      'an id in use',
      voterOf('n2', { incarnation: 'f'.repeat(32) }),
      'alreadyExists: n2 is a member already',
    ],
    [
      'an id in use, without an incarnation',
      voterOf('n2', { incarnation: '' }),
      'alreadyExists: n2',
    ],
    [
      'an address in use',
      voterOf('n5', { peerAddress: 'n1:7401' }),
      'alreadyExists: the peer address n1:7401',
    ],
  ] as const)('of %s is rejected', ([, added, message]) => {
    expect(summary(add(added))).toContain(message);
  });

  test('enforces the member limit', () => {
    const names = Array.from({ length: 32 }, (_, at) => `m${at}`);
    const many = withMembers(
      first,
      names.map((name) => voterOf(name)),
    );
    const plan = planChange(many, { kind: 'add', member: voterOf('n1') });
    expect(summary(plan)).toContain('limit 32');
  });
});

describe('promote', () => {
  test('makes a learner a voter', () => {
    expect(summary(promote('n3'))).toBe('n1 n2 n3 n4?');
    expect(summary(promote('n1'))).toBe('done');
  });

  test('is rejected for a node that has not joined', () => {
    expect(summary(promote('n4'))).toContain(
      'failedPrecondition: n4 was announced but has not joined',
    );
    expect(summary(promote('n9'))).toBe('notFound: n9 is not a member of the cluster');
  });
});

describe('remove', () => {
  test('removes voters, learners and members that were only announced', () => {
    expect(summary(remove('n1'))).toBe('n2 n3? n4?');
    expect(summary(remove('n3'))).toBe('n1 n2 n4?');
    expect(summary(remove('n4'))).toBe('n1 n2 n3?');
  });

  test('keeps at least one voter', () => {
    const alone = withMembers(record, record.members.slice(1));
    const plan = planChange(alone, { kind: 'remove', nodeId: nodeId('n2') });
    expect(summary(plan)).toContain('failedPrecondition: n2 is the only voter');
    expect(summary(remove('n9'))).toContain('notFound');
  });
});

describe('the record of a membership entry', () => {
  test('keeps the UUID of the bootstrap entry and lists the voters', () => {
    const read = decodeClusterRecord(encodeMembership(record));
    expect(read).toEqual(record);
    expect(read.clusterUuid).toBe(first.clusterUuid);
    const self = { nodeId: nodeId('n9'), incarnation: '' };
    expect(membershipOf(encodeMembership(record), self)).toEqual({
      voters: ['n1', 'n2'],
      learners: ['n3', 'n4'],
    });
    expect(membershipOf(encodeClusterRecord(first), self)).toEqual({
      voters: ['n1', 'n2'],
      learners: [],
    });
  });

  test('does not treat another incarnation as this node, and keeps the voter count (G14)', () => {
    const payload = encodeMembership(record);
    const [n1] = record.members;
    expect(membershipOf(payload, n1 ?? expect.fail())).toEqual(
      membershipOf(payload, { nodeId: nodeId('n9'), incarnation: '' }),
    );
    const { voters, learners } = membershipOf(payload, { nodeId: nodeId('n1'), incarnation: 'x' });
    expect(voters).toHaveLength(2);
    expect(voters).not.toContain('n1');
    expect(voters.toSorted()).toEqual(voters);
    expect(learners).toEqual(['n3', 'n4']);
  });
});
