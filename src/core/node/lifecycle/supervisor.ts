// Takes a node through its phases (forming or joining, replaying, running) and halts it.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { logIndex } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Configuration } from '../../raft/index.ts';
import { buildRaftConfig } from '../loop/raft-config.ts';
import { readFailureCode } from '../runtime/read-failure.ts';
import { FirstBoot, formedFrame } from '../members/first-boot.ts';
import { MARKER_WRITE_FAILED, type MembershipMarker } from '../members/membership-marker.ts';
import { BootstrapOrJoin } from './bootstrap-or-join.ts';
import { findLogIdentityMismatch, createJoiner, mayBootstrap } from './joiner.ts';
import { encodeClusterRecord } from '../../ports/cluster-record.ts';
import { ApplyError } from '../../ports/entry-content.ts';
import type { ClusterRecord } from '../../ports/peer-protocol.ts';
import type { StoredLog } from '../../ports/ports.ts';
import { STOPPED } from '../runtime/request-error.ts';
import { replay } from './replay.ts';
import type { Components } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from '../state/applier.ts';
import type { Ticker } from '../loop/ticker.ts';
import type { Members } from '../members/members.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { Peers } from '../peers/peers.ts';
import type { Streams } from '../loop/streams.ts';
import type { RaftLoop } from '../loop/raft-loop.ts';
import type { StateFlusher } from '../state/state-flusher.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context
  extends Pick<
    Environment,
    | 'options'
    | 'clock'
    | 'log'
    | 'self'
    | 'quorumMs'
    | 'logStore'
    | 'stateStore'
    | 'transport'
    | 'lifecycle'
    | 'fatal'
  > {
  readonly membership: MembershipView;
  readonly marker: MembershipMarker;
  readonly peers: Peers;
  readonly applier: Applier;
  readonly flusher: StateFlusher;
  readonly hub: NodeWatchHub;
  readonly members: Members;
  readonly streams: Streams;
  readonly ticker: Ticker;
  readonly components: Components;
  readonly loop: RaftLoop;
}

export class Supervisor {
  readonly #node: Context;

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Determines this node's membership from its log, or starts forming or joining a cluster. Then
   * accepts peer connections.
   */
  async start(): Promise<void> {
    const { options, ticker, stateStore, transport, membership, streams, lifecycle, fatal } =
      this.#node;
    const { atOpen } = this.#node.logStore;
    const empty = atOpen.lastIndex === 0;
    const mismatch = empty ? undefined : findLogIdentityMismatch(options, membership);
    if (mismatch !== undefined) return fatal(EXIT.dataDirRefused, mismatch);
    if (empty && stateStore.atOpen.appliedIndex > 0) return fatal(EXIT.damagedData, LOST_LOG);
    if (mayBootstrap(options, atOpen)) {
      const context = { ...this.#node, supervisor: this };
      lifecycle.phase = 'forming';
      lifecycle.firstBoot =
        options.join === undefined
          ? new FirstBoot(context)
          : new BootstrapOrJoin(context, new FirstBoot(context), options.join);
    } else if (membership.selfStatus !== 'member') lifecycle.joiner = createJoiner(this.#node);
    await transport.start(streams.handlers());
    streams.connect();
    ticker.start();
    lifecycle.joiner?.request();
    if (lifecycle.phase === 'forming') lifecycle.firstBoot?.tick();
    else void this.#run(atOpen);
  }

  /** Called once the first cluster record is durable on this node. */
  onFormed(record: ClusterRecord, atOpen: StoredLog): void {
    const { marker, membership, log, peers, transport, lifecycle } = this.#node;
    if (lifecycle.ended) return;
    lifecycle.joiner?.stop();
    lifecycle.joiner = undefined;
    marker.markWritten();
    const configuration = { index: logIndex(1), payload: encodeClusterRecord(record) };
    membership.setLatest(configuration);
    membership.setApplied(configuration);
    log.info({ event: 'cluster_formed', cluster_uuid: record.clusterUuid });
    for (const { nodeId } of peers.dialTargets(undefined)) {
      transport.send(nodeId, [formedFrame(record)]);
    }
    void this.#run(atOpen);
  }

  /** Called when an existing cluster has added this node, which then leaves the bootstrap. */
  onAdded(): void {
    const { lifecycle, peers, streams, logStore } = this.#node;
    lifecycle.firstBoot = undefined;
    peers.joining([]);
    // The bootstrap admitted peers by name alone, and they may have joined since their handshake.
    streams.closeAll();
    void this.#run(logStore.atOpen);
  }

  /**
   * A new configuration is in effect after an append, a rollback or a snapshot install. It may be
   * neither committed nor durable yet.
   */
  onConfiguration(configuration: Configuration): void {
    const { membership, log, streams, lifecycle } = this.#node;
    if (!membership.setLatest(configuration)) return;
    const { record, index, selfStatus } = membership;
    log.info({
      event: 'members',
      configuration_index: index,
      voters: record?.members.filter(({ learner }) => !learner).map(({ nodeId }) => nodeId),
      learners: record?.members.filter(({ learner }) => learner).map(({ nodeId }) => nodeId),
    });
    if (selfStatus === 'member') {
      lifecycle.joiner?.stop();
      lifecycle.joiner = undefined;
    }
    streams.connect();
  }

  /** Stops the loop and every component. Disk writes in flight still complete. */
  halt(): void {
    const { lifecycle, ticker, loop, components } = this.#node;
    lifecycle.phase = 'ended';
    ticker.stop();
    lifecycle.joiner?.stop();
    loop.stop();
    components.stop();
  }

  /**
   * Called after a fatal error. In production the process has exited; in tests the node must stop
   * all activity.
   */
  abort(): void {
    const { flusher, hub, transport } = this.#node;
    flusher.stop();
    this.halt();
    hub.endAll(new RegistryError('shuttingDown', STOPPED));
    void transport.stop();
  }

  async #run(atOpen: StoredLog): Promise<void> {
    const { stateStore, log, marker, loop, lifecycle, fatal } = this.#node;
    lifecycle.phase = 'replaying';
    if (stateStore.discarded !== undefined) {
      log.warn({ event: 'state_discarded', reason: stateStore.discarded });
    }
    try {
      await marker.writeAtStart(atOpen.lastIndex);
    } catch (error) {
      return fatal(EXIT.diskError, MARKER_WRITE_FAILED, error);
    }
    try {
      const start = await replay(this.#node, atOpen, buildRaftConfig(this.#node));
      if (start === undefined || lifecycle.ended) return;
      loop.begin(start);
      lifecycle.phase = 'running';
      log.info({ event: 'running', applied_index: start.appliedIndex });
    } catch (error) {
      const detail = error instanceof ApplyError ? `: ${error.message}` : '';
      fatal(readFailureCode(error), `the log could not be replayed${detail}`, error);
    }
  }
}

const LOST_LOG =
  'the log is missing but the state store is not: restore the whole data directory, or start with an empty one';
