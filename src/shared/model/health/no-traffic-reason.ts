// Short explanations of why instances get no traffic, shared by the node and by clients that watch
// a service.
import {
  ADDRESS_CHECK,
  checkTitle,
  type Condition,
  CONDITIONS,
  LIVENESS_CHECK,
  TTL_EXPIRED,
} from './condition.ts';
import { plural } from '../../text/plural.ts';

interface CheckSummary {
  /** For an HTTP check, the path, which is more informative than the check's name. */
  readonly label: string;
  /** The check's output, if the check is known to be failing. */
  readonly failure: string | undefined;
}

/** Returns the reason, or undefined if the instance gets traffic. */
export function noTrafficReason(
  condition: Condition,
  checks: readonly CheckSummary[],
): string | undefined {
  if (condition !== 'failing' || checks.length === 0) return CONDITIONS[condition].exclusion;
  const failing = checks.filter(({ failure }) => failure !== undefined);
  if (failing.length === 0) return `failing ${checks.map(({ label }) => label).join(' or ')}`;
  // Without the agent, the other results are consequences or out of date.
  if (failing.some(({ label, failure }) => label === LIVENESS_CHECK && failure === TTL_EXPIRED))
    return 'without reports from rollcall agent';
  if (failing.some(({ label }) => label === ADDRESS_CHECK)) return 'without a confirmed address';
  return `failing ${failing.map(({ label, failure }) => checkTitle(label) + (failure && ` (${failure})`)).join(' and ')}`;
}

interface ServiceCounts {
  readonly service: string;
  readonly namespace: string;
  readonly registered: number;
  /** The copies that a service definition adds to the registered instances. Default: 0. */
  readonly copies?: number;
  /** The number of instances for each reason. */
  readonly counts: ReadonlyMap<string, number>;
  /** Extra notes appended to the summary, such as "more not counted". */
  readonly remarks: readonly string[];
}

const MAX_LISTED = 5;

/** One line: `3 registered: 1 draining, 1 open breaker in this client`. */
export function trafficSummary({
  service,
  namespace,
  registered,
  copies = 0,
  counts,
  remarks,
}: ServiceCounts): string {
  const added = copies === 0 ? '' : ` and ${copies} ${copies === 1 ? 'copy' : 'copies'}`;
  const where = registered + copies === 0 ? ` as ${service} in namespace ${namespace}` : '';
  const all = [...counts].toSorted(([, one], [, other]) => other - one);
  const rest = all.slice(MAX_LISTED).reduce((sum, [, count]) => sum + count, 0);
  const listed = all.slice(0, MAX_LISTED).map(([what, count]) => `${count} ${what}`);
  const parts = [
    ...listed,
    ...(rest === 0 ? [] : [`${rest} without traffic for other reasons`]),
    ...remarks,
  ];
  const count = where === '' ? registered : plural(registered, 'instance');
  return `${count} registered${added}${where}${parts.length === 0 ? '' : `: ${parts.join(', ')}`}`;
}

/** Counts the occurrences of each string, skipping undefined. */
export function countEach(values: Iterable<string | undefined>): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const value of values) {
    if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  return counts;
}
