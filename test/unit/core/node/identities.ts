// Members of test clusters, and their hellos.
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { logIndex, nodeId, term } from '../../../../src/shared/lib/ids.ts';
import {
  type Hello,
  type Member,
  type MemberIdentity,
  PROTOCOL_VERSION,
} from '../../../../src/core/ports/peer-protocol.ts';

export const identityOf = (id: string, incarnation = `${id}-1`): MemberIdentity => ({
  nodeId: nodeId(id),
  incarnation: incarnation.padEnd(32, '0'),
  peerAddress: `${id}:7401`,
  clientAddress: `${id}:7400`,
});

export function voterOf(id: string, more: Partial<Member> = {}): Member {
  return { ...identityOf(id), learner: false, ...more };
}

/** Sent to n1 by a node that belongs to no cluster yet. */
export const helloOf = (from: MemberIdentity, more: Partial<Hello> = {}): Hello => ({
  ...from,
  protocolVersion: PROTOCOL_VERSION,
  clusterId: 'rollcall',
  clusterUuid: '',
  softwareVersion: '0.1.0',
  target: nodeId('n1'),
  configurationIndex: logIndex(0),
  lastTerm: term(0),
  commandLevel: NEWEST_LEVEL,
  ...more,
});

/** A learner that an operator has added to an in-memory cluster. */
export const announced = (id: string, more: Partial<Member> = {}): Member => ({
  nodeId: nodeId(id),
  incarnation: '',
  peerAddress: `memory:${id}`,
  clientAddress: `client:${id}`,
  learner: true,
  ...more,
});
