// Changes many instances with one call each, drains them together, and reports each outcome.
import {
  awaitDrain,
  type CallContext,
  ClientError,
  type DrainResult,
  type RegistryClient,
  runBounded,
} from '../../client/index.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { plural } from '../../shared/text/plural.ts';
import type { Drain } from '../../shared/schema/gen/rollcall/v1/Drain.ts';
import { bestEffort } from './best-effort.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { withFlagName } from './output/field-names.ts';
import { blockersOf } from '../../shared/model/callers/blockers-text.ts';

/** Below the lowest possible `streams_per_connection` setting. */
const CONCURRENCY = 64;
/** A drain timeout that every node accepts: the lowest possible `drain_max_ms` setting. */
const DRAIN_CALL_MS = 15_000;
/** A node reports a missing quorum within 2 s. */
const WRITE_MS = 3000;

/** The result for one instance, in the fields of the JSON output. */
export interface Outcome {
  readonly namespace: string;
  readonly instance_id: string;
  /** `failed`: not applied. `unknown`: possibly applied. Other values depend on the command. */
  readonly outcome: string;
  /** The error, or another explanation of the outcome. May be ''. */
  readonly detail: string;
  /** Null if there was no drain, or if its result is unknown. */
  readonly watchers_pending: number | null;
  readonly blockers?: readonly string[];
}

export type Target = Pick<Outcome, 'namespace' | 'instance_id'>;

export const keyOf = ({ namespace, instance_id: id }: Target): string => `${namespace}/${id}`;

export const outcomeOf = (
  { namespace, instance_id }: Target,
  outcome: string,
  detail = '',
): Outcome => ({ namespace, instance_id, outcome, detail, watchers_pending: null });

export const hasFailed = ({ outcome }: Outcome): boolean =>
  outcome === 'failed' || outcome === 'unknown';

/**
 * Returns the outcomes in the order of `targets`. A rejected call does not stop the others. After an
 * outage, the remaining calls are not attempted.
 */
export async function changeAll<T extends Target>(
  context: CliContext,
  targets: readonly T[],
  change: (target: T) => Promise<string>,
): Promise<readonly Outcome[]> {
  const outcomes = new Map<T, Outcome>();
  using progress = context.progress('applying changes');
  const failure = await runBounded(targets, CONCURRENCY, async (target) => {
    progress.update(`${outcomes.size} of ${targets.length}`);
    try {
      outcomes.set(target, outcomeOf(target, await change(target)));
    } catch (error) {
      if (error instanceof ClientError) {
        const outcome = error.fate === 'unknown' ? 'unknown' : 'failed';
        outcomes.set(target, outcomeOf(target, outcome, withFlagName(error, undefined)));
      }
      throw error;
    }
  });
  return targets.map(
    (one) => outcomes.get(one) ?? outcomeOf(one, 'failed', `not attempted: ${failure?.message}`),
  );
}

/**
 * Waits until `untilMs` at most for the drains of changes that were applied, and fills in
 * `watchers_pending`. `repeat` sends the request of the change again, with a drain.
 */
export async function drainAll(
  client: RegistryClient,
  context: CliContext,
  outcomes: readonly Outcome[],
  untilMs: number,
  repeat: (target: Target, drain: Drain, call: CallContext) => Promise<DrainResult>,
): Promise<readonly Outcome[]> {
  const pending = new Map<Outcome, DrainResult>();
  let hasTimedOut = false;
  using progress = context.progress('waiting for watchers');
  await runBounded(outcomes, CONCURRENCY, async (target) => {
    // Each further call would wait for the shortest drain that a node accepts.
    if (hasTimedOut) return;
    const response = await bestEffort(() =>
      awaitDrain(client, Math.max(0, untilMs - client.runtime.now()), (drain) => {
        const waitMs = Math.min(drain.timeout_ms ?? 0, DRAIN_CALL_MS);
        const call = { attemptMs: WRITE_MS + waitMs, timeoutMs: client.timeoutMs + waitMs };
        return repeat(target, { timeout_ms: waitMs }, call);
      }),
    );
    if (response !== undefined) pending.set(target, response);
    progress.update(`${pending.size} of ${plural(outcomes.length, 'instance')}`);
    hasTimedOut ||= response?.watchers_pending !== 0 && client.runtime.now() >= untilMs;
  });
  return outcomes.map((one) => ({
    ...one,
    watchers_pending: pending.get(one)?.watchers_pending ?? null,
    ...blockersOf(pending.get(one)),
  }));
}

/** The error for a command with these outcomes, if any. An unknown outcome takes precedence. */
export function batchFailure(outcomes: readonly Outcome[]): CommandFailed | undefined {
  const count = (name: string): number => outcomes.filter(({ outcome }) => outcome === name).length;
  const [failed, unknown] = [count('failed'), count('unknown')];
  if (failed + unknown === 0) return undefined;
  const parts = [
    ...(failed > 0 ? [`failed for ${failed}`] : []),
    ...(unknown > 0 ? [`may or may not have been applied to ${unknown}`] : []),
  ];
  const message = `the change ${parts.join(' and ')} of ${plural(outcomes.length, 'instance')}`;
  if (unknown === 0) return new CommandFailed(message, EXIT.failed);
  return new CommandFailed(`${message}: repeat the command`, EXIT.outcomeUnknown);
}
