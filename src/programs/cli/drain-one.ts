// Waits for the drain of one instance, and reports the change with it.
import type { CallContext, DrainResult, RegistryClient } from '../../client/index.ts';
import type { Drain } from '../../shared/schema/gen/rollcall/v1/Drain.ts';
import { drainAll, outcomeOf, type Target } from './batch.ts';
import type { CliContext } from './context.ts';
import type { ClientFlags } from './options/client-options.ts';
import {
  DEFAULT_DRAIN_MS,
  drainFailure,
  type DrainFlags,
  drainSuffix,
} from './options/drain-option.ts';
import { jsonLine } from './output/json-output.ts';

interface AppliedChange {
  readonly target: Target;
  readonly response: DrainResult;
  readonly summary: string;
  /** Sends the request of the change again, with a drain. */
  readonly repeat: (drain: Drain, call: CallContext) => Promise<DrainResult>;
}

/**
 * Throws CommandFailed if the drain is incomplete. The wait is a call of its own, so that it does
 * not extend the timeout of the change.
 */
export async function drainAndReport(
  client: RegistryClient,
  { target, response, summary, repeat }: AppliedChange,
  flags: ClientFlags & DrainFlags,
  context: CliContext,
): Promise<void> {
  const { drainMs = DEFAULT_DRAIN_MS } = flags;
  const untilMs = client.runtime.now() + drainMs;
  const [drained] =
    drainMs === 0
      ? []
      : await drainAll(client, context, [outcomeOf(target, '')], untilMs, (_, drain, call) =>
          repeat(drain, call),
        );
  const { watchers_pending: pending, blockers = [] } = drained ?? response;
  context.print(
    flags.json === true
      ? jsonLine({ ...response, watchers_pending: pending, blockers })
      : summary + drainSuffix(flags, pending, blockers),
  );
  if (pending !== 0) throw drainFailure(target.instance_id, drainMs);
}
