// Replaces this node's state with a pulled snapshot. The snapshot is first offered to the Raft
// core. If the core accepts it, it is installed on disk and in memory once the log is durably
// compacted to its index.
import { assert } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { Raft, SnapshotInstall } from '../../raft/index.ts';
import type { PulledSnapshot, SnapshotPull } from './snapshot-pull.ts';
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { Checks } from '../checks/checks.ts';
import type { RegistrantLinks } from '../crashes/registrant-links.ts';
import type { Environment } from '../runtime/environment.ts';
import type { GrantEvents } from '../runtime/grant-events.ts';
import type { Health } from '../runtime/health.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Applier } from '../state/applier.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { StateFlusher } from '../state/state-flusher.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'registry' | 'lifecycle' | 'fatal' | 'crash'> {
  readonly snapshotPull: SnapshotPull;
  readonly flusher: StateFlusher;
  readonly applier: Applier;
  readonly grantEvents: GrantEvents;
  readonly leases: Leases;
  readonly proposals: Proposals;
  readonly hub: NodeWatchHub;
  readonly checks: Checks;
  readonly registrants: RegistrantLinks;
  readonly health: Health;
  readonly loop: { snapshotInstalled(index: LogIndex): void };
}

export class SnapshotInstaller {
  readonly #node: Context;

  constructor(node: Context) {
    this.#node = node;
  }

  stepReceivedSnapshot(raft: Raft): void {
    const header = this.#node.snapshotPull.offer();
    if (header === undefined) return;
    const { index, term, configuration } = header;
    // The source is in a term that this node has not seen yet. The snapshot is pulled again once
    // this node reaches that term.
    if (term > raft.view().term) return;
    raft.step({ kind: 'snapshotReceived', index, term, configuration });
  }

  /** The core accepted the snapshot. Nothing more may be applied until it is installed. */
  onAccepted(install: SnapshotInstall): void {
    this.#node.snapshotPull.onAccepted(install);
    this.#node.applier.suspend();
  }

  /**
   * Called once the log durably records the snapshot. From then on the snapshot is this node's
   * state, even after a crash.
   */
  install({ index }: SnapshotInstall): void {
    const { snapshotPull, flusher, fatal, crash } = this.#node;
    const pulled = snapshotPull.installing;
    assert(pulled?.header.index === index, 'the installed snapshot is the accepted one');
    flusher
      .replace(index, () => pulled.stage.install())
      .then(
        () => this.#onInstalled(pulled),
        (error: unknown) => fatal(EXIT.diskError, 'a snapshot could not be installed', error),
      )
      .catch((error: unknown) => crash(error));
  }

  /**
   * Runs synchronously, so that the new registry is never visible with the old applied index, or
   * vice versa.
   */
  #onInstalled({ header, loaded }: PulledSnapshot): void {
    const { registry, hub, leases, proposals, snapshotPull, applier, loop, health } = this.#node;
    if (this.#node.lifecycle.ended) return;
    assert(!leases.leading, 'a leader has no snapshot to install');
    const { index, term, configuration } = header;
    registry.replace(loaded);
    applier.moveTo({ index, term, configuration });
    proposals.skipped(index);
    hub.restart();
    this.#node.grantEvents.poll();
    this.#node.checks.reset();
    this.#node.registrants.reset();
    snapshotPull.onInstalled();
    health.changed();
    loop.snapshotInstalled(index);
  }
}
