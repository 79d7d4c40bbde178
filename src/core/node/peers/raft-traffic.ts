// Classifies the members-only Raft messages (guarantee G14). A request for a vote or for
// log replication is sent only to the incarnation in the configuration in effect, and only that
// incarnation's response counts. Other messages are exchanged with any trusted peer, because a
// lagging node must listen to members that it does not know yet.
import type { Message } from '../../raft/index.ts';

type Traffic = 'request' | 'response' | 'unrestricted';

const TRAFFIC: Readonly<Record<Message['kind'], Traffic>> = {
  preVote: 'request',
  preVoteResponse: 'response',
  requestVote: 'request',
  requestVoteResponse: 'response',
  appendEntries: 'request',
  appendEntriesResponse: 'response',
  heartbeat: 'request',
  heartbeatResponse: 'response',
  // A ReadIndex request is classed as a response, because the leader treats it as evidence that the
  // sender follows it. The ReadIndex response needs no restriction, because a follower accepts it
  // only from its leader.
  readIndexRequest: 'response',
  readIndexResponse: 'unrestricted',
  installSnapshot: 'request',
  installSnapshotResponse: 'response',
  snapshotWanted: 'unrestricted',
  timeoutNow: 'request',
};

/**
 * Whether the message asks for a vote or for replication, so that only the receiver's configured
 * incarnation may get it.
 */
export const isRequest = ({ kind }: Message): boolean => TRAFFIC[kind] === 'request';

/**
 * Whether Raft counts the message as coming from a member, so that only the sender's configured
 * incarnation may send it.
 */
export const isResponse = ({ kind }: Message): boolean => TRAFFIC[kind] === 'response';
