// Batches outgoing frames for each peer. The frames of one loop iteration are sent together, urgent
// before bulk, in messages of bounded size. Frames that cannot be sent are dropped and reported as
// lost.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Message } from '../../raft/index.ts';
import { type CommandBody, specOf } from '../../registry/index.ts';
import type { PeerFrame } from '../../ports/peer-protocol.ts';
import type { Lane } from '../../ports/ports.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'transport'> {
  readonly streams: { framesLost(to: NodeId, frames: readonly PeerFrame[]): void };
  readonly core: RaftHandle;
}

/**
 * No more frames are added to a message of this size, so that it stays under gRPC's 4 MiB limit
 * even with the largest AppendEntries added.
 */
const MAX_MESSAGE_BYTES = 1 << 20;
const MAX_MESSAGE_FRAMES = 1024;

export class PeerOutbox {
  readonly #node: Context;
  readonly #queues = new Map<NodeId, Readonly<Record<Lane, PeerFrame[]>>>();

  constructor(node: Context) {
    this.#node = node;
  }

  /** Queues a frame until the end of the loop iteration. */
  add(to: NodeId, frame: PeerFrame): void {
    let queue = this.#queues.get(to);
    if (queue === undefined) {
      queue = { urgent: [], bulk: [] };
      this.#queues.set(to, queue);
    }
    queue[laneOf(frame)].push(frame);
    this.#node.core.wakeToSend();
  }

  flush(): void {
    if (this.#queues.size === 0) return;
    const ready = [...this.#queues];
    this.#queues.clear();
    for (const [to, { urgent, bulk }] of ready) {
      this.#sendAll(to, urgent, 'urgent');
      this.#sendAll(to, bulk, 'bulk');
    }
  }

  #sendAll(to: NodeId, frames: readonly PeerFrame[], lane: Lane): void {
    const { transport, streams } = this.#node;
    let from = 0;
    let bytes = 0;
    for (let next = 0; next < frames.length; next++) {
      const frame = frames[next];
      if (frame !== undefined) bytes += frameBytes(frame);
      const full = bytes >= MAX_MESSAGE_BYTES || next + 1 - from >= MAX_MESSAGE_FRAMES;
      if (!full && next + 1 < frames.length) continue;
      const message = frames.slice(from, next + 1);
      if (!transport.send(to, message, lane)) streams.framesLost(to, message);
      from = next + 1;
      bytes = 0;
    }
  }
}

/** A forwarded write up to this size uses the urgent lane. */
const SMALL_WRITE_BYTES = 16 << 10;

/**
 * The bulk lane carries frames that can occupy the link for a long time. All frames that depend on
 * log order share it, whatever their size, because a peer rejects an entry that arrives before its
 * predecessor. Forwarded writes may use either lane, because unacknowledged writes have no defined
 * order.
 */
function laneOf(frame: PeerFrame): Lane {
  switch (frame.kind) {
    case 'raft':
      return frame.message.kind === 'appendEntries' ? 'bulk' : 'urgent';
    case 'snapshotChunk':
    // A state hash refers to an index that the receiver has only after the preceding entries
    // arrive.
    case 'stateHash':
      return 'bulk';
    case 'writeRequest':
    case 'checkResults':
    case 'grantUseResponse':
    case 'callersResponse':
      return frameBytes(frame) > SMALL_WRITE_BYTES ? 'bulk' : 'urgent';
    case 'formation':
    case 'writeResponse':
    case 'heartbeatRelay':
    case 'heartbeatRelayResponse':
    case 'connectionReport':
    case 'lastHeartbeatRequest':
    case 'lastHeartbeatResponse':
    case 'authRequest':
    case 'authResponse':
    case 'diskReport':
    case 'checkerStatus':
    case 'checkAssignment':
    case 'snapshotRequest':
    case 'logHold':
    case 'freshnessReport':
    case 'overloadReport':
    case 'clockRequest':
    case 'clockResponse':
    case 'grantUseRequest':
    case 'shutdownNotice':
    case 'pinnedReport':
    case 'blockersRequest':
    case 'blockersResponse':
    case 'callersRequest':
    case 'probeRequest':
    case 'probeResponse':
    case 'memberRequest':
    case 'memberResponse':
    case 'drainRequest':
    case 'drainResponse':
      return 'urgent';
  }
}

/** Estimates a frame's size on the wire. Exact for the parts that can be large. */
export function frameBytes(frame: PeerFrame): number {
  switch (frame.kind) {
    case 'raft':
      return messageBytes(frame.message);
    case 'writeRequest':
      return 256 + frame.requestId.length + frame.actor.length + bodyBytes(frame.body);
    case 'writeResponse': {
      const { outcome } = frame;
      const hasGenerations = outcome.kind === 'applied' && outcome.result.kind === 'registered';
      return 256 + (hasGenerations ? outcome.result.generations.length * 9 : 0);
    }
    case 'heartbeatRelay':
      return 16 + frame.beats.length * 64;
    case 'heartbeatRelayResponse':
      return 64 + (frame.outcome.kind === 'acknowledged' ? frame.outcome.failures.length * 16 : 0);
    case 'connectionReport':
      return 16 + frame.items.length * 96;
    case 'formation':
      return 64 + frame.known.length * 256;
    case 'lastHeartbeatRequest':
    case 'lastHeartbeatResponse':
    case 'stateHash':
    case 'diskReport':
    case 'checkerStatus':
    case 'checkAssignment':
    case 'snapshotRequest':
    case 'logHold':
    case 'freshnessReport':
    case 'overloadReport':
    case 'clockRequest':
    case 'clockResponse':
    case 'drainResponse':
    case 'shutdownNotice':
    case 'pinnedReport':
      return 128;
    case 'probeRequest':
    case 'probeResponse':
      return 1024;
    case 'checkResults':
      return bodyBytes({ kind: 'recordChecks', items: frame.items });
    case 'grantUseRequest':
      return 256 + (frame.mayRead.length + frame.mayRegister.length) * 128;
    case 'grantUseResponse':
      return 64 + (frame.instances.length + frame.watches.length) * 1536;
    case 'snapshotChunk':
      return 128 + frame.data.length;
    case 'blockersRequest':
    case 'drainRequest':
      return 256;
    case 'blockersResponse':
      return 64 + frame.blockers.length * 512;
    case 'callersRequest':
      return 1024 + (frame.mayOperate.length + frame.mayRead.length) * 128;
    case 'callersResponse':
      return 64 + frame.rows.length * 512;
    case 'authRequest':
    case 'memberRequest':
      return 512;
    case 'authResponse':
      return 512 + (frame.authentication?.grant?.rules.length ?? 0) * 256;
    case 'memberResponse':
      return 512 + (frame.outcome.kind === 'done' ? frame.outcome.members.length * 512 : 0);
  }
}

function messageBytes(message: Message): number {
  if (message.kind !== 'appendEntries') return 64;
  return message.entries.reduce((sum, entry) => sum + entry.payload.length + 32, 96);
}

const bodyBytes = (body: CommandBody): number => specOf(body).sizeBytes(body);
