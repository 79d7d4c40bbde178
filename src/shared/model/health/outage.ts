// Why an empty service has no instance.
import { durationText } from '../../text/time-text.ts';
import type { LastInstance__Output } from '../../schema/gen/rollcall/v1/LastInstance.ts';
import { isCopyId } from '../routing/copy-id.ts';
import { releaseCodeOf } from '../election/election.ts';

/** Absent if the service has instances, or if the removal is not known. */
export type LastInstance = Readonly<LastInstance__Output> | null | undefined;

const FAILURES = new Map([
  ['ttl_expired', 'missed heartbeats'],
  ['silent', 'missed heartbeats'],
  ['crashed', 'crashed'],
  ['checks_failed', 'failed its checks'],
  ['demoted', 'failed its checks'],
  ['no_longer_matches', 'stopped matching'],
  ['last_resort_ended', 'failed'],
]);
/** `rollcall run` and the host agent deregister a crashed process. 130 and 143 are stop signals. */
const CRASH = /exited with code (?!(?:0|130|143)\b)|^container (?:exited|has no address)$/;

/** Marks the reason of a deregistration if it states a crash, so that callers can recognize it. */
export const withCrashCode = (reason: string): string =>
  CRASH.test(reason) ? `crashed: ${reason}` : reason;

/** Whether the reason of a removal is `crashed` or `crashed: TEXT`. */
export const hasCrashCode = (reason: string): boolean => /^crashed(?::|$)/.test(reason);

/** The cause, if the code of a removal's reason states a failure. */
export function failureOfRemoval(reason: string): string | undefined {
  const code = releaseCodeOf(reason);
  if (code === undefined) return FAILURES.get(hasCrashCode(reason) ? 'crashed' : reason);
  return code === 'lease_released' ? undefined : reason.slice(code.length + 1).trim();
}

/**
 * Whether the last instance was removed on purpose. The removal of a copy proves no such intent: the
 * successor of its original may not match the selector.
 */
export function wasStopped(last: LastInstance): boolean {
  if (!last || isCopyId(last.instance_id) || failureOfRemoval(last.reason) !== undefined)
    return false;
  return releaseCodeOf(last.reason) !== undefined || !CRASH.test(last.reason);
}

/** For example `missed heartbeats 3 min ago`. */
export function removalText(
  { reason, removed_at_ms: atMs }: NonNullable<LastInstance>,
  nowMs: number,
): string {
  const ago = `${durationText(nowMs - Number(atMs))} ago`;
  // A crashed instance is removed one TTL later, so the time is not that of the crash.
  if (reason === 'crashed') return `crashed, and was removed ${ago}`;
  const cause = reason === 'deregistered' ? reason : FAILURES.get(reason);
  return cause === undefined ? `left ${ago}${reason && `: ${reason}`}` : `${cause} ${ago}`;
}

/** For example `payment-1 missed heartbeats 3 min ago`, or ''. */
export const lastInstanceText = (last: LastInstance, nowMs: number): string =>
  last ? `${last.instance_id} ${removalText(last, nowMs)}` : '';
