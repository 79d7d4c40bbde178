// Wire encoding of Raft messages as positional arrays: [message kind, term, ...].
// core/raft/messages.ts documents the fields, such as `session` and `round`. The format may only be
// extended, and the golden files in test/unit/core/transport/golden verify it.
import {
  indexField as index,
  termField as term,
  added,
  type Codec,
  enumeration,
  flag,
  maybe,
  refine,
  uint,
  union,
} from '../../shared/msgpack/codec.ts';
import { asBytes, asFields, asList } from '../../shared/msgpack/positional.ts';
import type { EntryKind, LogEntry, Message } from '../raft/index.ts';

const entryKind = enumeration<EntryKind>({ bootstrap: 0, noop: 1, command: 2, membership: 3 });

/**
 * Copies the payloads into one exactly sized buffer. Entries long outlive their message and must
 * not pin the receive buffer, and a batch of small entries then costs one allocation.
 */
const entries: Codec<readonly LogEntry[]> = {
  encode: (all) => all.map((one) => [one.index, one.term, entryKind.encode(one.kind), one.payload]),
  decode(wire, what) {
    const rows = asList(wire, what).map((row) => asFields(row, 4, 'entry'));
    const size = rows.reduce((sum, row) => sum + asBytes(row[3], 'entry.payload').length, 0);
    const memory = Buffer.allocUnsafeSlow(size);
    let offset = 0;
    return rows.map((row) => {
      const source = asBytes(row[3], 'entry.payload');
      const payload = new Uint8Array(memory.buffer, offset, source.length);
      payload.set(source);
      offset += source.length;
      return {
        index: index.decode(row[0], 'entry.index'),
        term: term.decode(row[1], 'entry.term'),
        kind: entryKind.decode(row[2], 'entry.kind'),
        payload,
      };
    });
  },
};

const session = uint;
const candidate = { term, lastLogIndex: index, lastLogTerm: term };
const previous = { prevLogIndex: index, prevLogTerm: term };
const conflict = { conflictTerm: term, conflictIndex: index };

export const messageCodec = refine(
  union<Message>('message', {
    preVote: [0, candidate],
    preVoteResponse: [1, { term, voteGranted: flag }],
    requestVote: [2, { ...candidate, transfer: added(flag, false) }],
    requestVoteResponse: [3, { term, voteGranted: flag }],
    appendEntries: [4, { term, session, ...previous, entries, leaderCommit: index }],
    appendEntriesResponse: [5, { term, session, success: flag, matchIndex: index, ...conflict }],
    // `quiesceTicks` is set only for members known to support it.
    heartbeat: [
      6,
      { term, session, leaderCommit: index, round: uint, quiesceTicks: added(uint, 0) },
    ],
    heartbeatResponse: [7, { term, session, round: uint }],
    readIndexRequest: [8, { term, context: uint }],
    readIndexResponse: [9, { term, context: uint, readIndex: maybe(index) }],
    installSnapshot: [10, { term, session }],
    installSnapshotResponse: [11, { term, session, index }],
    snapshotWanted: [12, { term }],
    timeoutNow: [13, { term }],
  }),
  (message) =>
    message.kind !== 'appendEntries' ||
    message.entries.every((entry, at) => entry.index === message.prevLogIndex + 1 + at),
  'entry indexes do not follow prevLogIndex',
);
