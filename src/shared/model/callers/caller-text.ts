// The wording of a list of callers, shared by the CLI and the console.
import { timeAgo } from '../../text/time-text.ts';
import type { Caller__Output as Caller } from '../../schema/gen/rollcall/v1/Caller.ts';
import type { ListCallersResponse__Output as Callers } from '../../schema/gen/rollcall/v1/ListCallersResponse.ts';

export const callerName = ({ declared_name: declared, guessed_name: guessed }: Caller): string =>
  declared || (guessed === '' ? '-' : `${guessed}?`);

/** Says what the list covers, so that an empty one is not mistaken for an unused service. */
export function observationText(
  { callers, evicted, observed_since_ms: sinceMs }: Callers,
  nowMs: number,
): string {
  const period = `observed since ${timeAgo(Number(sinceMs), nowMs)}`;
  const sentences = [
    callers.length === 0
      ? `No lookup ${period}. A client may still use an address that it looked up earlier.`
      : `Lookups, not traffic, ${period}.`,
    callers.some((one) => one.declared_name !== '') && 'Caller names are unverified.',
    callers.some((one) => one.guessed_name !== '') && '? marks a guess from the address.',
    evicted && 'Some lookups were evicted, because a node reached its limit.',
  ];
  return sentences.filter(Boolean).join(' ');
}

/** '' if every member responded. */
export function partialText({ unavailable_nodes: unavailable }: Callers): string {
  const reasons = unavailable.map((id) => `${id} did not respond`);
  return reasons.length === 0 ? '' : `the result is partial: ${reasons.join(', ')}`;
}
