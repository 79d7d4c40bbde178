// Cluster bootstrap: writes the first cluster record once formation.ts allows it, and builds the
// frame that lets slower members adopt that record.
import { assert } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { logIndex, type NodeId, term } from '../../../shared/lib/ids.ts';
import { UNCOMPACTED } from '../../raft/index.ts';
import { encodeClusterRecord } from '../../ports/cluster-record.ts';
import { createFormation, type Formation } from './formation.ts';
import type { ClusterRecord, FormationFrame, Hello } from '../../ports/peer-protocol.ts';
import type { StoredLog } from '../../ports/ports.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Peers } from '../peers/peers.ts';

interface Context
  extends Pick<Environment, 'self' | 'options' | 'clock' | 'logStore' | 'transport' | 'fatal'> {
  readonly peers: Peers;
  readonly supervisor: { onFormed(record: ClusterRecord, atOpen: StoredLog): void };
}

/** Frames can be lost, so they are resent at this interval. */
const RESEND_MS = 200;

export class FirstBoot {
  readonly #node: Context;
  readonly #formation: Formation;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** The chosen record, while it is being written to disk. */
  #writing: ClusterRecord | undefined;

  constructor(node: Context) {
    const { self, options, peers } = node;
    const initialIds = peers.initialIds();
    assert(initialIds.includes(self.nodeId), 'this node is one of the initial members');
    this.#node = node;
    this.#formation = createFormation({ self, clusterId: options.clusterId, initialIds });
  }

  get problem(): string {
    return this.#writing === undefined ? this.#formation.problem() : 'the cluster is forming';
  }

  /** Whether a record was chosen. The node then belongs to that cluster and must join no other. */
  get hasRecord(): boolean {
    return this.#writing !== undefined;
  }

  connected(hello: Hello): void {
    this.#formation.connected(hello);
    this.#advance();
  }

  disconnected(peer: NodeId): void {
    this.#formation.disconnected(peer);
  }

  onFrame(from: NodeId, frame: FormationFrame): void {
    this.#formation.onFrame(from, frame);
    this.#write();
  }

  /** Resends the formation frame periodically. A single-node cluster forms without any peer. */
  tick(): void {
    if (this.#node.clock.now() >= this.#sentMs + RESEND_MS) this.#advance();
  }

  #advance(): void {
    this.#sentMs = this.#node.clock.now();
    this.#broadcast(this.#frame());
    this.#write();
  }

  #broadcast(frame: FormationFrame): void {
    const { self, peers, transport } = this.#node;
    for (const peer of peers.initialIds()) if (peer !== self.nodeId) transport.send(peer, [frame]);
  }

  /**
   * Once a record is chosen, no other is proposed, even if a peer connects with an empty disk
   * during the write. Otherwise the peers could form a second cluster that includes this node.
   */
  #frame(): FormationFrame {
    if (this.#writing === undefined) return this.#formation.frame();
    return recordFrame(this.#writing, { formed: false });
  }

  #write(): void {
    const record = this.#formation.record();
    if (record === undefined || this.#writing !== undefined) return;
    this.#writing = record;
    void this.#persistRecord(record);
  }

  async #persistRecord(record: ClusterRecord): Promise<void> {
    const payload = encodeClusterRecord(record);
    const atOpen = bootstrapLog(payload);
    try {
      await this.#node.logStore.append({
        sequence: 0,
        term: atOpen.hardState.term,
        hardState: atOpen.hardState,
        truncateAfter: undefined,
        compacted: undefined,
        entries: [
          {
            index: atOpen.lastIndex,
            term: atOpen.hardState.term,
            kind: 'bootstrap',
            payload,
          },
        ],
      });
      // The record is now durable, so the data directory can be marked with its cluster.
      await this.#node.options.markFormed(record.clusterUuid);
    } catch (error) {
      this.#node.fatal(
        EXIT.diskError,
        'the bootstrap entry could not be written to the log',
        error,
      );
      return;
    }
    this.#node.supervisor.onFormed(record, atOpen);
  }
}

/**
 * The log with only the bootstrap entry, which is committed by definition because it is identical
 * on every node that has it.
 */
function bootstrapLog(payload: Uint8Array): StoredLog {
  const first = logIndex(1);
  return {
    hardState: { term: term(1), votedFor: undefined, commitIndex: first },
    compacted: UNCOMPACTED,
    configurations: [{ index: first, payload }],
    runs: [{ firstIndex: first, term: term(1) }],
    lastIndex: first,
  };
}

/** Builds the frame that passes the written cluster record to a member that lacks it. */
export function formedFrame(record: ClusterRecord): FormationFrame {
  return recordFrame(record, { formed: true });
}

function recordFrame(record: ClusterRecord, { formed }: { formed: boolean }): FormationFrame {
  return {
    kind: 'formation',
    known: record.members,
    proposedUuid: record.clusterUuid,
    formed,
  };
}
