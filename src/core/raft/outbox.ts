// Output buffered for the next Ready. The types of the two message queues enforce the durability
// rule: a message that depends on persisted state cannot be passed to `sendNow`.
import type { NodeId } from '../../shared/lib/ids.ts';
import type {
  AppendEntries,
  AppendEntriesResponse,
  Envelope,
  Heartbeat,
  HeartbeatResponse,
  InstallSnapshot,
  InstallSnapshotResponse,
  PreVote,
  PreVoteResponse,
  ReadIndexRequest,
  ReadIndexResponse,
  RequestVote,
  RequestVoteResponse,
  SnapshotWanted,
  TimeoutNow,
} from './messages.ts';
import type {
  Appended,
  FetchRequest,
  RaftEvent,
  ReadConfirmed,
  Rejection,
  SnapshotInstall,
} from './ready.ts';

/**
 * Messages that can be sent before their term is durable, because losing it in a crash is harmless:
 * - Rejections and pre-votes are not binding.
 * - A heartbeat response only asserts that no later term had been promised, which stays true.
 * - AppendEntries, Heartbeat, InstallSnapshot and TimeoutNow come from a leader, whose term was
 *   durable before its own vote was counted.
 *
 * A receiver may always adopt a higher term, whatever its source.
 */
export type ImmediateMessage =
  | PreVote
  | PreVoteResponse
  | (RequestVoteResponse & { readonly voteGranted: false })
  | AppendEntries
  | (AppendEntriesResponse & { readonly success: false })
  | Heartbeat
  | HeartbeatResponse
  | ReadIndexRequest
  | ReadIndexResponse
  | InstallSnapshot
  | SnapshotWanted
  | TimeoutNow;

/**
 * Messages that assert persisted state: a vote, or stored entries or snapshots. If the term
 * increases after such a message is queued but within the same Ready, the message may still be sent
 * once the batch with the later term is durable. The later term prevents a second vote, and the
 * earlier leader can no longer commit an entry that a later leader truncated on this node.
 */
export type DurableMessage =
  | RequestVote
  | (RequestVoteResponse & { readonly voteGranted: true })
  | (AppendEntriesResponse & { readonly success: true })
  | InstallSnapshotResponse;

export interface Outbox {
  readonly sendNow: Envelope[];
  readonly sendAfterPersist: Envelope[];
  install: SnapshotInstall | undefined;
  pullSnapshotFrom: NodeId | undefined;
  readonly appended: Appended[];
  readonly reads: ReadConfirmed[];
  readonly rejected: Rejection[];
  readonly fetch: FetchRequest[];
  readonly events: RaftEvent[];
}

export function createOutbox(): Outbox {
  return {
    sendNow: [],
    sendAfterPersist: [],
    install: undefined,
    pullSnapshotFrom: undefined,
    appended: [],
    reads: [],
    rejected: [],
    fetch: [],
    events: [],
  };
}

export function isEmpty(outbox: Outbox): boolean {
  return (
    outbox.sendNow.length === 0 &&
    outbox.sendAfterPersist.length === 0 &&
    outbox.install === undefined &&
    outbox.pullSnapshotFrom === undefined &&
    outbox.appended.length === 0 &&
    outbox.reads.length === 0 &&
    outbox.rejected.length === 0 &&
    outbox.fetch.length === 0 &&
    outbox.events.length === 0
  );
}

export function sendNow(outbox: Outbox, to: NodeId, message: ImmediateMessage): void {
  outbox.sendNow.push({ to, message });
}

export function sendAfterPersist(outbox: Outbox, to: NodeId, message: DurableMessage): void {
  const previous = outbox.sendAfterPersist.at(-1);
  if (previous && isCoveredBy(previous, to, message)) outbox.sendAfterPersist.pop();
  outbox.sendAfterPersist.push({ to, message });
}

/** Coalesces acknowledgements: of several within one Ready, only the last is needed. */
function isCoveredBy(previous: Envelope, to: NodeId, message: DurableMessage): boolean {
  return (
    previous.to === to &&
    message.kind === 'appendEntriesResponse' &&
    previous.message.kind === 'appendEntriesResponse' &&
    previous.message.term === message.term &&
    previous.message.session === message.session &&
    previous.message.matchIndex <= message.matchIndex
  );
}
