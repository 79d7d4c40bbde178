// A peer frame of a chosen size, for tests of transports and queues.
import { logIndex, term } from '../../src/shared/lib/ids.ts';
import type { PeerFrame } from '../../src/core/ports/peer-protocol.ts';

/** An AppendEntries message with one entry. */
export const appendEntriesWith = (payload: Uint8Array, index = 1): PeerFrame => ({
  kind: 'raft',
  message: {
    kind: 'appendEntries',
    term: term(1),
    session: 1,
    prevLogIndex: logIndex(index - 1),
    prevLogTerm: term(0),
    entries: [{ index: logIndex(index), term: term(1), kind: 'command', payload }],
    leaderCommit: logIndex(0),
  },
});
