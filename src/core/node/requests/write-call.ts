// A write as it is tracked from the request to its outcome.
import type { NodeId, Revision } from '../../../shared/lib/ids.ts';
import type { WriteOutcome } from '../../ports/peer-protocol.ts';
import type { CommandBody } from '../../registry/index.ts';
import type { TrackedCall, Failure, PendingRequest } from './request-tracker.ts';

export type Applied = Extract<WriteOutcome, { readonly kind: 'applied' }>;

export interface WriteCall extends TrackedCall<Applied> {
  readonly body: CommandBody;
  readonly requestId: string;
  /** Identifies the body, to detect a request_id that is reused for another write. */
  readonly fingerprint: string;
  /** The principal that made the write, for the audit log. */
  readonly actor: string;
  /** The client's address; '' if unknown. */
  readonly from: string;
  /** The member that forwarded the write, if any. */
  readonly via?: NodeId;
  /** The id of the client's access grant, if it has one. */
  readonly grant?: Revision | undefined;
  /**
   * Called once. `Writes.execute` uses it to respond to the client, and `PeerDispatcher` to respond
   * to the peer.
   */
  readonly done: (outcome: Applied | Failure) => void;
}

/** A pending write. */
export type Write = PendingRequest<WriteCall>;
