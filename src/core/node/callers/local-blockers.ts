// Describes the watchers on this node that a drain still waits for.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { durationText } from '../../../shared/text/time-text.ts';
import type { DrainTarget } from '../../ports/registry-node.ts';
import type { WatchUser } from '../../ports/watch-hub.ts';
import { mustWaitFor, usesInstance } from '../drains/drain-rule.ts';
import { DrainSubject } from '../drains/drain-subject.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { CallerSources } from './local-callers.ts';
import { ENTRIES_PER_STEP } from './lookup-table.ts';

export interface BlockerSources extends CallerSources, Pick<Environment, 'self'> {
  readonly health: Health;
}

export const MAX_BLOCKERS = 5;

export function* localBlockers(
  node: BlockerSources,
  target: DrainTarget,
): Steps<readonly string[]> {
  const { registry, hub, holders, health, self } = node;
  if (!health.serving || registry.revision < target.revision)
    return [`node ${self.nodeId} has not applied the change`];
  const subject = new DrainSubject(target, target.revision, hub.recent, registry);
  const drain = { subject, isReportOverdue: false };
  const nowMs = node.clock.now();
  const lag = (sinceMs = Number.POSITIVE_INFINITY): string =>
    sinceMs > nowMs ? 'is behind' : `is ${durationText(nowMs - sinceMs)} behind`;
  const named: string[] = [];
  /** Holders that stand for any number of clients, with their descriptions. */
  const shared = new Map<object | undefined, string>();
  let visited = 0;
  for (const holder of holders.all()) {
    if (++visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
    if (!mustWaitFor(drain, holder, holders)) continue;
    const isUsing = usesInstance(drain, holder);
    const { user = `a watcher of node ${self.nodeId}` } = holder;
    const state = isUsing ? 'has requests in flight' : lag(holder.behindSinceMs);
    if (typeof user === 'string') shared.set(holder, user);
    else named.push(describe(user, holders.isConnected(holder) ? state : 'has just disconnected'));
    if (named.length === MAX_BLOCKERS) return named;
  }
  const unnamed = new Set(shared.values());
  for (const [user] of shared.size > 0 ? hub.watchUsers() : []) {
    for (const { hold, behindSinceMs } of user.scopes()) {
      if (++visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
      const description = shared.get(hold);
      if (description === undefined) continue;
      unnamed.delete(description);
      if (named.push(describe(user, lag(behindSinceMs))) === MAX_BLOCKERS) return named;
      break;
    }
  }
  return [...named, ...unnamed].slice(0, MAX_BLOCKERS);
}

/** The port tells apart the processes of one host. Quotes mark the name as the client's claim. */
function describe(user: WatchUser, state: string): string {
  const { name, principal, api } = user.client();
  const kind = api === 'xds' ? 'xDS client' : 'watcher';
  const parts = [kind, name && JSON.stringify(name), principal && `of ${principal}`];
  return `${parts.filter(Boolean).join(' ')} at ${user.peer()} ${state}`;
}
