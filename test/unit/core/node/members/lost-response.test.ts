// The reported outcome of a membership change whose first response was lost, for each result of the
// retry (G3).
import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../../src/shared/lib/ids.ts';
import { Members } from '../../../../../src/core/node/members/members.ts';
import type {
  MemberChange,
  MemberOutcome,
  PeerFrame,
} from '../../../../../src/core/ports/peer-protocol.ts';
import { SyncClock } from '../loop/sync-clock.ts';
import { nodeOf } from '../node-of.ts';

const [n1, n2, n3] = [nodeId('n1'), nodeId('n2'), nodeId('n3')];
const failed = (code: 'noQuorum' | 'failedPrecondition' | 'notFound' | 'alreadyExists') =>
  ({ kind: 'failed', code, message: 'refused' }) as const;

/** n2 sends the request to n1, which fails before it responds, and then retries at n3. */
function retried(change: MemberChange) {
  const clock = new SyncClock();
  const core: { leader: NodeId; isReadyLeader: boolean; wake(): void } = {
    leader: n1,
    isReadyLeader: false,
    wake: () => undefined,
  };
  const sent: (readonly [NodeId, PeerFrame])[] = [];
  const members = new Members(
    nodeOf({
      clock,
      core,
      self: { nodeId: n2 },
      peers: { members: () => [] },
      outbox: { add: (to, frame) => void sent.push([to, frame]) },
      quorumMs: 2000,
      firstId: 1,
    }),
  );
  const outcomes: MemberOutcome[] = [];
  const options = { origin: 'client', deadlineMs: Number.POSITIVE_INFINITY } as const;
  members.submit(change, options, (outcome) => outcomes.push(outcome));
  core.leader = n3;
  members.tracker.peerBroken(n1);
  clock.advance(20);
  members.tick(clock.now());
  expect(sent.map(([to]) => to)).toEqual([n1, n3]);
  const respond = (outcome: MemberOutcome): readonly string[] => {
    members.onResponse(n3, { kind: 'memberResponse', id: 1, outcome });
    return outcomes.map((one) => (one.kind === 'failed' ? one.code : one.kind));
  };
  return { respond };
}

const remove: MemberChange = { kind: 'remove', nodeId: n3 };
const promote: MemberChange = { kind: 'promote', nodeId: n3 };

test.for(['noQuorum', 'failedPrecondition'] as const)(
  'a change whose retry fails with %s may have been made by the first attempt',
  (code) => {
    expect(retried(remove).respond(failed(code))).toEqual(['outcomeUnknown']);
  },
);

test("a result based on the next leader's committed membership also covers the first attempt", () => {
  expect(retried(promote).respond(failed('notFound'))).toEqual(['notFound']);
  expect(retried(promote).respond(failed('alreadyExists'))).toEqual(['alreadyExists']);
  // The member is gone, as requested.
  expect(retried(remove).respond(failed('notFound'))).toEqual(['done']);
});
