// The peers of a node that has just started with an empty log.
import { pino } from 'pino';
import { logIndex, term } from '../../../../../src/shared/lib/ids.ts';
import { MembershipView } from '../../../../../src/core/node/runtime/membership.ts';
import { Peers } from '../../../../../src/core/node/peers/peers.ts';
import type { NodeOptions } from '../../../../../src/core/ports/registry-node.ts';
import { UNCOMPACTED } from '../../../../../src/core/raft/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { nodeOf } from '../node-of.ts';

export function freshPeers(
  self: NodeOptions['self'],
  initialMembers: NodeOptions['initialMembers'],
) {
  const clock = new FakeClock();
  const log = pino({ level: 'silent' });
  const hardState = { term: term(1), votedFor: undefined, commitIndex: logIndex(0) };
  const membership = new MembershipView(self, {
    hardState,
    compacted: UNCOMPACTED,
    configurations: [],
  });
  const options = {
    self,
    clusterId: 'rollcall',
    softwareVersion: '0.1.0',
    initialMembers,
    clock,
    log,
  };
  const peers = new Peers(nodeOf({ options, membership, core: { lastTerm: term(0) } }));
  return { peers, membership, clock };
}
