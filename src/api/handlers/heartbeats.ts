// The handler for batched heartbeats. A beat is one instance's heartbeat. Rejected beats are
// reported in the response; only a failure of the whole batch is an error.
import type { Revision } from '../../shared/lib/ids.ts';
import { runSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import type { Beat, BeatFailure } from '../../core/ports/peer-protocol.ts';
import type { HeartbeatResult } from '../../core/ports/registry-node.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import {
  type Principal,
  reauthenticate,
  hasNewGrant,
  resolvePrincipal,
} from '../auth/principal.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type { BeatInput } from '../validation/request-types.ts';
import { parseBeat } from '../validation/request.ts';
import { linkToCaller } from './self-registration.ts';

/**
 * Beats validated per step. A message with no more than this bypasses time slicing, so it never
 * queues behind other requests.
 */
const BEATS_PER_STEP = 1024;

export interface HeartbeatOutcome {
  /** Failures by position, in request order. */
  readonly result: HeartbeatResult;
  /** The request's beats, safe to echo in the response: no tokens and no overlong ids. */
  readonly beats: readonly BeatInput[];
}

/**
 * The leader authorizes each beat, and reports instances that the client may not renew as unknown.
 */
export async function heartbeat(
  context: CallContext,
  beats: readonly BeatInput[],
  caller: Caller,
): Promise<HeartbeatOutcome> {
  const { node, limits } = context;
  const principal = await resolvePrincipal(context, caller);
  const filtering = filterValid(beats, limits);
  const { valid, positions } =
    beats.length > BEATS_PER_STEP
      ? await node.slicer.run(filtering, { isUrgent: true })
      : runSteps(filtering);
  const send = ({ grant }: Principal): Promise<HeartbeatResult> => {
    const batch = grant === undefined ? valid : valid.map((beat) => withGrant(grant.number, beat));
    return node.heartbeat(batch, caller.shortWaitOptions);
  };
  let result = await send(principal);
  // The leader reports every beat of an unauthorized client as `unknown`. In that case this node's
  // grants may be stale, so authenticate again, and resend if the client has a different grant.
  if (valid.length > 0 && areAllUnknown(result, valid.length)) {
    const current = await reauthenticate(context, caller, result.revision);
    if (hasNewGrant(current, principal)) result = await send(current);
  }
  linkRenewed(context, caller, valid, result);
  if (valid.length === beats.length) return { result, beats };
  const failures = mergeFailures(beats.length, positions, result.failures);
  return {
    result: { ...result, failures },
    beats: beats.map((beat) => truncateBeat(beat, limits)),
  };
}

function linkRenewed(
  context: CallContext,
  caller: Caller,
  beats: readonly BeatInput[],
  { failures }: HeartbeatResult,
): void {
  // The failures are in request order.
  let failed = 0;
  for (const [position, beat] of beats.entries()) {
    if (failures[failed]?.position === position) failed++;
    else if (beat.selfRegistered === true) linkToCaller(context, caller, beat);
  }
}

const withGrant = (grant: Revision, { namespace, instanceId, generation }: BeatInput): Beat => ({
  namespace,
  instanceId,
  generation,
  grant,
});

/**
 * Returns the well-formed beats, with default namespaces filled in, and their request positions.
 */
function* filterValid(
  beats: readonly BeatInput[],
  limits: ApiLimits,
): Steps<{ readonly valid: readonly BeatInput[]; readonly positions: readonly number[] }> {
  const valid: BeatInput[] = [];
  const positions: number[] = [];
  for (const [position, beat] of beats.entries()) {
    if (position % BEATS_PER_STEP === BEATS_PER_STEP - 1) yield BEATS_PER_STEP;
    const parsed = parseBeat(beat, limits);
    if (parsed === undefined) continue;
    valid.push(parsed);
    positions.push(position);
  }
  return { valid, positions };
}

/** Merges malformed beats, reported as unknown, with the node's failures, in request order. */
function mergeFailures(
  total: number,
  positions: readonly number[],
  reported: readonly BeatFailure[],
): readonly BeatFailure[] {
  const reasons = new Map(reported.map(({ position, reason }) => [positions[position], reason]));
  const sent = new Set(positions);
  const failures: BeatFailure[] = [];
  for (let position = 0; position < total; position += 1) {
    const reason = sent.has(position) ? reasons.get(position) : 'unknown';
    if (reason !== undefined) failures.push({ position, reason });
  }
  return failures;
}

/** Truncates overlong ids so that the response stays within the message size limit. */
function truncateBeat(beat: BeatInput, limits: ApiLimits): BeatInput {
  return {
    ...beat,
    namespace: truncateText(maskTokens(beat.namespace), limits.labelBytes),
    instanceId: truncateText(maskTokens(beat.instanceId), limits.instanceIdBytes),
  };
}

/**
 * Truncates to at most `limit` bytes at a character boundary. Strict clients reject a whole
 * response that contains invalid UTF-8.
 */
function truncateText(text: string, limit: number): string {
  if (Buffer.byteLength(text) <= limit) return text;
  return text.slice(0, Math.floor(limit / 3)).replace(/[\ud800-\udbff]$/, '');
}

const areAllUnknown = ({ failures }: HeartbeatResult, count: number): boolean =>
  failures.length === count && failures.every(({ reason }) => reason === 'unknown');
