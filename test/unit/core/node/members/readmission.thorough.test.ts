// The readmission steps of a member that lost its log and has a new incarnation.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import {
  bootstrapRecord,
  decodeClusterRecord,
  encodeMembership,
  withMembers,
} from '../../../../../src/core/ports/cluster-record.ts';
import {
  type MemberPlan,
  planChange,
  planReadmission,
} from '../../../../../src/core/node/members/member-plan.ts';
import type { ClusterRecord, MemberIdentity } from '../../../../../src/core/ports/peer-protocol.ts';
import { identityOf } from '../identities.ts';

/** Incarnation number `nth` of a node id. */
const dataDir = (id: string, nth = 1): MemberIdentity => identityOf(id, `${id}-${nth}`);
const lostIds = (id: string, ...numbers: number[]): readonly string[] =>
  numbers.map((nth) => dataDir(id, nth).incarnation);
const three = bootstrapRecord('rollcall', [dataDir('n1'), dataDir('n2'), dataDir('n3')]);

const replace = (record: ClusterRecord, member: MemberIdentity, lost: readonly string[]) =>
  planChange(record, { kind: 'replace', member, lost });
const proposed = (plan: MemberPlan): ClusterRecord =>
  plan.kind === 'propose' ? plan.record : expect.fail(JSON.stringify(plan));
const rejection = (plan: MemberPlan): string =>
  plan.kind === 'rejected' ? `${plan.code}: ${plan.message}` : expect.fail(JSON.stringify(plan));
const advance = (record: ClusterRecord): MemberPlan =>
  planReadmission(record, record.pendingRejoins?.[0] ?? expect.fail());
const shortId = ({ incarnation }: MemberIdentity): string => incarnation.replace(/0+$/, '');
/** `n1-1 n3-1 | n2-2`: the members (learners with a question mark), then pending readmissions. */
function summary({ members, pendingRejoins = [] }: ClusterRecord): string {
  const current = members.map((member) => `${shortId(member)}${member.learner ? '?' : ''}`);
  const pending = pendingRejoins.map(
    ({ member, voter }) => `${shortId(member)}${voter ? '' : '?'}`,
  );
  return [...current, ...(pending.length > 0 ? ['|', ...pending] : [])].join(' ');
}

describe('a member whose log is lost', () => {
  test('is removed, added as a learner and promoted, one step at a time', () => {
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    expect(summary(removed)).toBe('n1-1 n3-1 | n2-2');
    const added = proposed(advance(removed));
    expect(summary(added)).toBe('n1-1 n2-2? n3-1 | n2-2');
    expect(summary(proposed(advance(added)))).toBe('n1-1 n2-2 n3-1');
  });

  test('can repeat its request at any step without effect', () => {
    const request = (record: ClusterRecord) =>
      replace(record, dataDir('n2', 2), lostIds('n2', 1)).kind;
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    const added = proposed(advance(removed));
    expect(request(removed)).toBe('done');
    expect(request(added)).toBe('done');
    expect(request(proposed(advance(added)))).toBe('done');
  });

  test('stays a learner if it was one', () => {
    const [n1, n2, n3] = three.members.map((member) => ({
      ...member,
      learner: member.nodeId === 'n2',
    }));
    const learning = withMembers(
      three,
      [n1, n2, n3].flatMap((one) => one ?? []),
    );
    const removed = proposed(replace(learning, dataDir('n2', 2), lostIds('n2', 1)));
    expect(summary(removed)).toBe('n1-1 n3-1 | n2-2?');
    expect(summary(proposed(advance(removed)))).toBe('n1-1 n2-2? n3-1');
  });

  test('is replaced by its newest incarnation if it loses its log again, and still regains its vote', () => {
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    const again = proposed(replace(removed, dataDir('n2', 3), lostIds('n2', 2, 1)));
    expect(summary(again)).toBe('n1-1 n3-1 | n2-3');
    const added = proposed(advance(removed));
    const later = proposed(replace(added, dataDir('n2', 3), lostIds('n2', 2)));
    expect(summary(later)).toBe('n1-1 n3-1 | n2-3');
  });

  test.for([
    ['with another data directory under its id', three, ['f'.repeat(32)], 'alreadyExists: n2 is'],
    ['that was announced again', reannounced(), lostIds('n2', 1), 'alreadyExists: n2 is a member'],
    ['that an operator removed', without('n2'), lostIds('n2', 1), 'notFound: n2 was removed'],
    ['that is the only voter', without('n1', 'n3'), lostIds('n2', 1), 'failedPrecondition: n2 is'],
  ] as const)('%s is rejected', ([, record, lost, message]) => {
    expect(rejection(replace(record, dataDir('n2', 2), lost))).toContain(message);
  });

  test("is rejected at another member's address, before anything is removed", () => {
    const member = { ...dataDir('n2', 2), peerAddress: 'n3:7401' };
    expect(rejection(replace(three, member, lostIds('n2', 1)))).toContain('belongs to n3');
  });

  test('can be removed by an operator at any step', () => {
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    const remove = { kind: 'remove', nodeId: nodeId('n2') } as const;
    expect(summary(proposed(planChange(removed, remove)))).toBe('n1-1 n3-1');
    const added = proposed(advance(removed));
    expect(summary(proposed(planChange(added, remove)))).toBe('n1-1 n3-1');
  });

  test('keeps its id and address reserved during readmission', () => {
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    const sameId = { ...dataDir('n2', 9), learner: true };
    expect(rejection(planChange(removed, { kind: 'add', member: sameId }))).toContain('n2 is a');
    const sameAddress = { ...dataDir('n4'), peerAddress: 'n2:7401', learner: true };
    expect(rejection(planChange(removed, { kind: 'add', member: sameAddress }))).toContain(
      'belongs to n2',
    );
  });
});

describe('the cluster record during a readmission', () => {
  test('lists the pending readmission, and an older version can read the rest', () => {
    const removed = proposed(replace(three, dataDir('n2', 2), lostIds('n2', 1)));
    const read = decodeClusterRecord(encodeMembership(removed));
    expect(read).toEqual(removed);
    expect(read.pendingRejoins).toEqual([
      { member: dataDir('n2', 2), lost: dataDir('n2').incarnation, voter: true },
    ]);
    expect(decodeClusterRecord(encodeMembership(three))).toEqual(three);
  });

  test('holds several readmissions, sorted by node id', () => {
    const one = proposed(replace(three, dataDir('n3', 2), lostIds('n3', 1)));
    const two = proposed(replace(one, dataDir('n2', 2), lostIds('n2', 1)));
    expect(summary(two)).toBe('n1-1 | n2-2 n3-2');
  });
});

function without(...ids: readonly string[]): ClusterRecord {
  return withMembers(
    three,
    three.members.filter(({ nodeId: id }) => !ids.includes(id)),
  );
}

function reannounced(): ClusterRecord {
  const members = three.members.map((member) =>
    member.nodeId === 'n2' ? { ...member, incarnation: '', learner: true } : member,
  );
  return withMembers(three, members);
}
