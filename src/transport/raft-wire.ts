// Wire encoding of Raft messages as positional arrays: [message kind, term, ...]. raft/messages.ts
// documents the fields, such as `session` and `round`. The format may only be extended, and the
// golden files in test/unit/transport/golden verify it.
import type { LogIndex, Term } from '../lib/ids.ts';
import {
  bytesAt,
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  MalformedArrayError,
} from '../lib/positional.ts';
import type { EntryKind, LogEntry, Message } from '../raft/index.ts';
import { indexAt, enumCodec, termAt } from './fields.ts';

const messageKinds = enumCodec<Message['kind']>({
  preVote: 0,
  preVoteResponse: 1,
  requestVote: 2,
  requestVoteResponse: 3,
  appendEntries: 4,
  appendEntriesResponse: 5,
  heartbeat: 6,
  heartbeatResponse: 7,
  readIndexRequest: 8,
  readIndexResponse: 9,
  installSnapshot: 10,
  installSnapshotResponse: 11,
  snapshotWanted: 12,
  timeoutNow: 13,
});
const entryKinds = enumCodec<EntryKind>({ bootstrap: 0, noop: 1, command: 2, membership: 3 });

export function messageToArray(message: Message): unknown[] {
  const head = [messageKinds.numberOf(message.kind), message.term];
  switch (message.kind) {
    case 'preVote':
      return [...head, message.lastLogIndex, message.lastLogTerm];
    case 'requestVote': {
      // `transfer` was added without a new protocol version, so it is sent only when set.
      const transfer = message.transfer ? [true] : [];
      return [...head, message.lastLogIndex, message.lastLogTerm, ...transfer];
    }
    case 'preVoteResponse':
    case 'requestVoteResponse':
      return [...head, message.voteGranted];
    case 'appendEntries':
      return [
        ...head,
        message.session,
        message.prevLogIndex,
        message.prevLogTerm,
        message.entries.map(entryToArray),
        message.leaderCommit,
      ];
    case 'appendEntriesResponse':
      return [
        ...head,
        message.session,
        message.success,
        message.matchIndex,
        message.conflictTerm,
        message.conflictIndex,
      ];
    case 'heartbeat': {
      // `quiesceTicks` was also added without a new protocol version. It announces slower
      // heartbeats while idle, and is set only for members known to support it.
      const quiesce = message.quiesceTicks > 0 ? [message.quiesceTicks] : [];
      return [...head, message.session, message.leaderCommit, message.round, ...quiesce];
    }
    case 'heartbeatResponse':
      return [...head, message.session, message.round];
    case 'readIndexRequest':
      return [...head, message.context];
    case 'readIndexResponse':
      return [...head, message.context, message.readIndex];
    case 'installSnapshot':
      return [...head, message.session];
    case 'installSnapshotResponse':
      return [...head, message.session, message.index];
    case 'snapshotWanted':
    case 'timeoutNow':
      return head;
  }
}

export function messageFromArray(value: unknown): Message {
  const fields = asList(value, 'message');
  const kind = messageKinds.nameAt(fields, 0, 'message kind');
  const term = termAt(fields, 1, `${kind}.term`);
  switch (kind) {
    case 'preVote':
      asFields(fields, 4, kind);
      return { kind, term, ...lastLogOf(fields, kind) };
    case 'requestVote': {
      const transfer = fields.length > 4;
      asFields(fields, transfer ? 5 : 4, kind);
      return {
        kind,
        term,
        ...lastLogOf(fields, kind),
        transfer: transfer && flagAt(fields, 4, `${kind}.transfer`),
      };
    }
    case 'preVoteResponse':
    case 'requestVoteResponse':
      asFields(fields, 3, kind);
      return { kind, term, voteGranted: flagAt(fields, 2, `${kind}.voteGranted`) };
    case 'appendEntries':
      return appendEntriesFromArray(asFields(fields, 7, kind));
    case 'appendEntriesResponse':
      return appendEntriesResponseFromArray(asFields(fields, 7, kind));
    case 'heartbeat':
      return heartbeatFromArray(asFields(fields, fields.length > 5 ? 6 : 5, kind));
    case 'heartbeatResponse':
      asFields(fields, 4, kind);
      return {
        kind,
        term,
        session: uintAt(fields, 2, `${kind}.session`),
        round: uintAt(fields, 3, `${kind}.round`),
      };
    case 'readIndexRequest':
      asFields(fields, 3, kind);
      return { kind, term, context: uintAt(fields, 2, `${kind}.context`) };
    case 'readIndexResponse':
      asFields(fields, 4, kind);
      return {
        kind,
        term,
        context: uintAt(fields, 2, `${kind}.context`),
        readIndex: fields[3] === null ? undefined : indexAt(fields, 3, `${kind}.readIndex`),
      };
    case 'installSnapshot':
      asFields(fields, 3, kind);
      return { kind, term, session: uintAt(fields, 2, `${kind}.session`) };
    case 'installSnapshotResponse':
      asFields(fields, 4, kind);
      return {
        kind,
        term,
        session: uintAt(fields, 2, `${kind}.session`),
        index: indexAt(fields, 3, `${kind}.index`),
      };
    case 'snapshotWanted':
    case 'timeoutNow':
      asFields(fields, 2, kind);
      return { kind, term };
  }
}

const lastLogOf = (
  fields: Fields,
  kind: string,
): { readonly lastLogIndex: LogIndex; readonly lastLogTerm: Term } => ({
  lastLogIndex: indexAt(fields, 2, `${kind}.lastLogIndex`),
  lastLogTerm: termAt(fields, 3, `${kind}.lastLogTerm`),
});

function appendEntriesFromArray(fields: Fields): Message {
  const kind = 'appendEntries';
  const prevLogIndex = indexAt(fields, 3, `${kind}.prevLogIndex`);
  return {
    kind,
    term: termAt(fields, 1, `${kind}.term`),
    session: uintAt(fields, 2, `${kind}.session`),
    prevLogIndex,
    prevLogTerm: termAt(fields, 4, `${kind}.prevLogTerm`),
    entries: entriesFromList(asList(fields[5], `${kind}.entries`), prevLogIndex),
    leaderCommit: indexAt(fields, 6, `${kind}.leaderCommit`),
  };
}

function appendEntriesResponseFromArray(fields: Fields): Message {
  const kind = 'appendEntriesResponse';
  return {
    kind,
    term: termAt(fields, 1, `${kind}.term`),
    session: uintAt(fields, 2, `${kind}.session`),
    success: flagAt(fields, 3, `${kind}.success`),
    matchIndex: indexAt(fields, 4, `${kind}.matchIndex`),
    conflictTerm: termAt(fields, 5, `${kind}.conflictTerm`),
    conflictIndex: indexAt(fields, 6, `${kind}.conflictIndex`),
  };
}

function heartbeatFromArray(fields: Fields): Message {
  const kind = 'heartbeat';
  return {
    kind,
    term: termAt(fields, 1, `${kind}.term`),
    session: uintAt(fields, 2, `${kind}.session`),
    leaderCommit: indexAt(fields, 3, `${kind}.leaderCommit`),
    round: uintAt(fields, 4, `${kind}.round`),
    quiesceTicks: fields.length > 5 ? uintAt(fields, 5, `${kind}.quiesceTicks`) : 0,
  };
}

const entryToArray = (entry: LogEntry): unknown[] => [
  entry.index,
  entry.term,
  entryKinds.numberOf(entry.kind),
  entry.payload,
];

/**
 * Copies the payloads into one exactly sized buffer. Entries long outlive their message and must
 * not pin the receive buffer, and a batch of small entries then costs one allocation.
 */
function entriesFromList(list: Fields, prevLogIndex: number): LogEntry[] {
  const rows = list.map((row) => asFields(row, 4, 'entry'));
  const sizes = rows.map((row) => bytesAt(row, 3, 'entry.payload').length);
  const memory = Buffer.allocUnsafeSlow(sizes.reduce((sum, size) => sum + size, 0));
  let offset = 0;
  return rows.map((row, position) => {
    const index = indexAt(row, 0, 'entry.index');
    if (index !== prevLogIndex + 1 + position) {
      throw new MalformedArrayError('appendEntries.entries: indexes do not follow prevLogIndex');
    }
    const source = bytesAt(row, 3, 'entry.payload');
    const payload = new Uint8Array(memory.buffer, offset, source.length);
    payload.set(source);
    offset += source.length;
    return {
      index,
      term: termAt(row, 1, 'entry.term'),
      kind: entryKinds.nameAt(row, 2, 'entry.kind'),
      payload,
    };
  });
}
