// Cheap counters and histograms of this node's activity since the process started.
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { Histogram } from '../../../shared/lib/histogram.ts';
import type { ErrorCode } from '../../../shared/model/protocol/registry-error.ts';
import type { RemovalReason } from '../../ports/node-metrics.ts';
import type { Change } from '../../registry/index.ts';

export class NodeCounters {
  leaderChanges = 0;
  heartbeats = 0;
  /** Counts instances that are new or re-registered with different fields. */
  registrations = 0;
  readonly commits = new Histogram();
  readonly logWrites = new Histogram();
  /** Event loop delay, measured as timer lateness. */
  readonly lateTimers = new Histogram();
  /**
   * Client writes by outcome. The outcomes used in alerts start at 0; otherwise an alert would miss
   * their first increase.
   */
  readonly writes = new Map<'applied' | ErrorCode, number>([
    ['applied', 0],
    ['noQuorum', 0],
    ['outcomeUnknown', 0],
    ['resourceExhausted', 0],
  ]);
  readonly removals: Record<RemovalReason, number> = {
    ttl_expired: 0,
    checks_failed: 0,
    deregistered: 0,
  };

  /** Records the outcome of a client write. */
  countWrite(outcome: 'applied' | ErrorCode): void {
    this.writes.set(outcome, (this.writes.get(outcome) ?? 0) + 1);
  }

  /**
   * Called for every applied change. Copies made by service definitions do not count as
   * registrations or removals.
   */
  applied({ before, after, reason }: Change): void {
    if (isCopyId((after ?? before)?.instanceId ?? '')) return;
    if (after !== undefined) {
      if (after.generation === after.revision) this.registrations++;
      return;
    }
    // A crashed instance is removed when its TTL ends.
    if (reason === 'ttl_expired' || reason === 'crashed') this.removals.ttl_expired++;
    else this.removals[reason === 'checks_failed' ? reason : 'deregistered']++;
  }
}
