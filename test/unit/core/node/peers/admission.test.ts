// Peer admission, agreement on the bootstrap entry, and trust for Raft messages.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import {
  checkAdmission,
  type AdmissionRules,
  hasNewerLog,
} from '../../../../../src/core/node/peers/admission.ts';
import {
  bootstrapRecord,
  decodeClusterRecord,
  encodeClusterRecord,
  encodeMembership,
  withMembers,
} from '../../../../../src/core/ports/cluster-record.ts';
import { createFormation } from '../../../../../src/core/node/members/formation.ts';
import type {
  ClusterRecord,
  FormationFrame,
  Member,
  MemberIdentity,
} from '../../../../../src/core/ports/peer-protocol.ts';
import type { Configuration } from '../../../../../src/core/raft/index.ts';
import { helloOf, identityOf } from '../identities.ts';
import { freshPeers } from './fresh-peers.ts';

const [n1, n2, n3] = [identityOf('n1'), identityOf('n2'), identityOf('n3')];
const record = bootstrapRecord('rollcall', [n3, n1, n2]);

describe('the cluster record', () => {
  test('has the same bytes for any member order, and round-trips', () => {
    const other = bootstrapRecord('rollcall', [n1, n2, n3]);
    expect(encodeClusterRecord(other)).toEqual(encodeClusterRecord(record));
    expect(decodeClusterRecord(encodeClusterRecord(record))).toEqual(record);
  });

  test('has a different UUID for a different incarnation, address or cluster id', () => {
    const others = [
      bootstrapRecord('other', [n1, n2, n3]),
      bootstrapRecord('rollcall', [n1, n2, identityOf('n3', 'n3-2')]),
      bootstrapRecord('rollcall', [n1, n2, { ...n3, peerAddress: 'elsewhere:1' }]),
      bootstrapRecord('rollcall', [n1, n2]),
    ];
    const uuids = new Set([record, ...others].map(({ clusterUuid }) => clusterUuid));
    expect(uuids.size).toBe(5);
  });

  test('is rejected if any byte has changed', () => {
    const bytes = encodeClusterRecord(record);
    for (let at = 0; at < bytes.length; at++) {
      const corrupt = bytes.slice();
      corrupt[at] = (corrupt[at] ?? 0) ^ 1;
      expect(() => decodeClusterRecord(corrupt), `byte ${at}`).toThrow();
    }
  });
});

describe('admission', () => {
  const forming: AdmissionRules = {
    self: n1,
    clusterId: 'rollcall',
    initialIds: [n1.nodeId, n2.nodeId],
    records: [],
    configurationIndex: logIndex(0),
    lastTerm: term(0),
    joining: undefined,
  };
  const formed: AdmissionRules = { ...forming, records: [record], configurationIndex: logIndex(1) };

  test.for([
    ['another protocol', { protocolVersion: 2 }, 'protocolVersion', 'same version'],
    ['another cluster id', { clusterId: 'x' }, 'otherCluster', '--cluster-id'],
    ['another target', { target: nodeId('n7') }, 'wrongTarget', '--initial-members'],
    [
      'another uuid',
      { clusterUuid: 'f'.repeat(32) },
      'otherCluster',
      'n2 (uuid ffffffff) hold data',
    ],
    ['a non-member', { nodeId: nodeId('n9') }, 'notAMember', 'not a member'],
    ['an empty disk', { incarnation: 'e'.repeat(32) }, 'otherIncarnation', 'old data directory'],
  ] as const)(
    'of %s is rejected with a message that says how to fix it',
    ([, more, reason, message]) => {
      const rejection = checkAdmission(helloOf(n2, more), formed);
      expect(rejection?.reason).toBe(reason);
      expect(rejection?.message).toContain(message);
    },
  );

  test('accepts members with the right incarnation, whether or not they have formed', () => {
    expect(checkAdmission(helloOf(n2), formed)).toBeUndefined();
    expect(
      checkAdmission(helloOf(n2, { clusterUuid: record.clusterUuid }), formed),
    ).toBeUndefined();
  });

  test('of a node rejoining a previous epoch names both clusters and the fix (G14)', () => {
    const joining = { members: [], clusterUuid: 'a'.repeat(32) };
    const rejection = checkAdmission(helloOf(n2, { clusterUuid: 'b'.repeat(32) }), {
      ...forming,
      joining,
    });
    expect(rejection?.reason).toBe('otherCluster');
    expect(rejection?.message).toMatch(
      /^n2 belongs to a cluster with the uuid bbbbbbbb, .* aaaaaaaa: /,
    );
    expect(rejection?.message).toContain('rollcall snapshot restore or recover');
    expect(rejection?.message).toContain('with an empty data directory and --join');
  });

  test('accepts only listed nodes during formation', () => {
    expect(checkAdmission(helloOf(n2), forming)).toBeUndefined();
    expect(checkAdmission(helloOf(n3), forming)?.reason).toBe('notAMember');
  });

  test.for([
    { clusterUuid: '', advice: '--initial-members' },
    { clusterUuid: record.clusterUuid, advice: 'has not joined the cluster of n3' },
  ])('an empty node rejects an unlisted peer with "$advice"', ({ clusterUuid, advice }) => {
    expect(checkAdmission({ ...helloOf(n3), clusterUuid }, forming)?.message).toContain(advice);
  });
});

const begin = () =>
  createFormation({ self: n1, clusterId: 'rollcall', initialIds: ['n1', 'n2', 'n3'].map(nodeId) });
const proposal = (proposedUuid: string, more: Partial<FormationFrame> = {}): FormationFrame => ({
  kind: 'formation',
  known: [n1, n2, n3],
  proposedUuid,
  formed: false,
  ...more,
});

describe('formation', () => {
  test('returns the record only once every other member has proposed it', () => {
    const formation = begin();
    formation.connected(helloOf(n2));
    expect(formation.problem()).toContain('waiting for n3 to be reached');
    formation.connected(helloOf(n3));
    expect(formation.frame().proposedUuid).toBe(record.clusterUuid);
    expect(formation.record()).toBeUndefined();
    formation.onFrame(n2.nodeId, proposal(record.clusterUuid));
    expect(formation.record()).toBeUndefined();
    expect(formation.problem()).toContain('waiting for n3 to reach every member');
    formation.onFrame(n3.nodeId, proposal(record.clusterUuid));
    expect(formation.record()).toEqual(record);
  });

  test("forgets the proposal of a node's previous incarnation", () => {
    const formation = begin();
    formation.connected(helloOf(n2));
    formation.connected(helloOf(n3));
    formation.onFrame(n2.nodeId, proposal(record.clusterUuid));
    formation.onFrame(n3.nodeId, proposal(record.clusterUuid));
    formation.connected(helloOf(identityOf('n3', 'n3-2')));
    expect(formation.record()).toBeUndefined();
  });

  test('proposes nothing while a member is unavailable or belongs to a cluster', () => {
    const formation = begin();
    formation.connected(helloOf(n2));
    formation.connected(helloOf(n3, { clusterUuid: 'f'.repeat(32) }));
    expect(formation.frame().proposedUuid).toBe('');
    expect(formation.problem()).toContain('n3 already belongs to one');
    formation.disconnected(n2.nodeId);
    // No cluster can form here even if the missing node returns, so the fix is reported first.
    expect(formation.problem()).toContain('start it with --join');
    formation.disconnected(n3.nodeId);
    expect(formation.problem()).toContain('waiting for n2 and n3');
  });

  test('adopts a formed record only if it names this incarnation and matches its UUID', () => {
    const foreign = bootstrapRecord('rollcall', [identityOf('n1', 'n1-0'), n2, n3]);
    const frames: [FormationFrame, ClusterRecord | undefined][] = [
      [proposal(record.clusterUuid, { formed: true }), record],
      [proposal('f'.repeat(32), { formed: true }), undefined],
      [proposal(foreign.clusterUuid, { formed: true, known: foreign.members }), undefined],
    ];
    for (const [frame, expected] of frames) {
      const formation = begin();
      formation.onFrame(n2.nodeId, frame);
      expect(formation.record()).toEqual(expected);
    }
  });
});

const bootstrap = { index: logIndex(1), payload: encodeClusterRecord(record) };
const at = (index: number, members: readonly Member[]): Configuration => ({
  index: logIndex(index),
  payload: encodeMembership(withMembers(record, members)),
});

/** n1's view of its peers, with an empty log. */
const setUp = (self: MemberIdentity = n1) => freshPeers(self, [n1, n2, n3]);

describe('trust (G14)', () => {
  test('ends for a node admitted during formation once another incarnation is the member', () => {
    const { peers, membership } = setUp();
    expect(peers.admit(helloOf(identityOf('n3', 'n3-2')))).toBeUndefined();
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(false);
    membership.setLatest(bootstrap);
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(false);
    expect(peers.admit(helloOf(n3))).toBeUndefined();
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(true);
  });

  test('lasts for a removed member until its removal is settled, and for the leader until another leads', () => {
    const { peers, membership } = setUp();
    membership.setLatest(bootstrap);
    membership.setApplied(bootstrap);
    peers.admit(helloOf(n3, { clusterUuid: record.clusterUuid }));
    const without = at(9, record.members.slice(0, 2));
    membership.setLatest(without);
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(true);
    membership.setApplied(without);
    expect(peers.isTrusted(n3.nodeId, n3.nodeId)).toBe(true);
    expect(peers.takeDisqualified(n3.nodeId)).toEqual([]);
    expect(peers.isTrusted(n3.nodeId, n2.nodeId)).toBe(false);
    expect(peers.takeDisqualified(n2.nodeId)).toEqual([n3.nodeId]);
    expect(peers.takeDisqualified(n2.nodeId)).toEqual([]);
    expect(peers.admit(helloOf(n3, { clusterUuid: record.clusterUuid }))?.reason).toBe('removed');
  });

  test("is not given to another incarnation under the leader's id", () => {
    const { peers, membership } = setUp();
    membership.setLatest(bootstrap);
    peers.admit(
      helloOf(identityOf('n3', 'n3-2'), {
        clusterUuid: record.clusterUuid,
        configurationIndex: logIndex(20),
      }),
    );
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(true);
    const back = at(20, record.members);
    membership.setLatest(back);
    membership.setApplied(back);
    expect(peers.isTrusted(n3.nodeId, n3.nodeId)).toBe(false);
  });

  test('is given to a non-member with a newer configuration, until this node has it', () => {
    const { peers, membership } = setUp();
    membership.setLatest(bootstrap);
    const n7 = identityOf('n7');
    const newHello = helloOf(n7, {
      clusterUuid: record.clusterUuid,
      configurationIndex: logIndex(9),
    });
    expect(peers.admit({ ...newHello, configurationIndex: logIndex(1) })?.reason).toBe('removed');
    expect(peers.admit(newHello)).toBeUndefined();
    expect(peers.isTrusted(n7.nodeId, undefined)).toBe(true);
    expect(peers.dialTargets(undefined)).toContainEqual({
      nodeId: n7.nodeId,
      address: n7.peerAddress,
    });
    const known = at(9, [...record.members, { ...n7, learner: false }]);
    membership.setLatest(known);
    membership.setApplied(known);
    expect(peers.isTrusted(n7.nodeId, undefined)).toBe(true);
    const gone = at(12, record.members);
    membership.setLatest(gone);
    membership.setApplied(gone);
    expect(peers.isTrusted(n7.nodeId, undefined)).toBe(false);
    expect(peers.dialTargets(undefined).map(({ nodeId: id }) => id)).toEqual([
      n2.nodeId,
      n3.nodeId,
    ]);
  });

  test('compares the last term before the index, which an uncommitted change may have raised', () => {
    const own = { configurationIndex: logIndex(63), lastTerm: term(2) };
    const later = { clusterUuid: record.clusterUuid, configurationIndex: logIndex(6) };
    expect(hasNewerLog(helloOf(n2, { ...later, lastTerm: term(3) }), own)).toBe(true);
    expect(hasNewerLog(helloOf(n2, { ...later, lastTerm: term(2) }), own)).toBe(false);
    const higher = { ...later, configurationIndex: logIndex(64) };
    expect(hasNewerLog(helloOf(n2, { ...higher, lastTerm: term(2) }), own)).toBe(true);
    expect(hasNewerLog(helloOf(n2, { ...higher, lastTerm: term(1) }), own)).toBe(false);
    expect(hasNewerLog(helloOf(n2, { ...higher, lastTerm: term(3), clusterUuid: '' }), own)).toBe(
      false,
    );
  });

  test('counts responses only from members of the configuration in effect (G14)', () => {
    const { peers, membership } = setUp();
    membership.setLatest(bootstrap);
    membership.setApplied(bootstrap);
    const uuid = { clusterUuid: record.clusterUuid };
    const impostor = helloOf(identityOf('n3', 'n3-0'), { ...uuid, lastTerm: term(9) });
    expect(peers.admit(impostor)).toBeUndefined();
    peers.connected(impostor);
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(true);
    expect(peers.isFromMember(n3.nodeId)).toBe(false);
    expect(peers.isCurrentMember(n3.nodeId)).toBe(false);
    peers.admit(helloOf(n3, uuid));
    peers.connected(helloOf(n3, uuid));
    expect(peers.isFromMember(n3.nodeId)).toBe(true);
    expect(peers.isCurrentMember(n3.nodeId)).toBe(true);
    membership.setLatest(at(9, record.members.slice(0, 2)));
    expect(peers.isTrusted(n3.nodeId, undefined)).toBe(true);
    expect(peers.isFromMember(n3.nodeId)).toBe(false);
  });

  test('forgets a rejection that is not repeated', async () => {
    const { peers } = setUp();
    peers.rejected(n3.nodeId, {
      reason: 'otherIncarnation',
      message: 'start it with its old disk',
    });
    expect(peers.problems()).toEqual(['start it with its old disk']);
    peers.connected(helloOf(n3));
    expect(peers.problems()).toEqual([]);
  });
});
