// Tells a team that its checks wait for their turn. Only operators see that in a node's status.
import { durationText } from '../../shared/text/time-text.ts';
import type { InstanceRecord } from '../registry/index.ts';

/** Each instance may cost a request to another member. */
const MAX_ASKED = 100;

/** '' unless a check of one of the first instances is overdue. */
export async function overdueNote(
  records: readonly InstanceRecord[],
  sources: { checkOverdueMs(record: InstanceRecord): Promise<number> },
): Promise<string> {
  const asked = [...new Set(records)].slice(0, MAX_ASKED);
  const timesMs = await Promise.all(asked.map((record) => sources.checkOverdueMs(record)));
  const longestMs = Math.max(0, ...timesMs);
  if (longestMs === 0) return '';
  const id = asked[timesMs.indexOf(longestMs)]?.instanceId;
  return `The check of ${id} is overdue by ${durationText(longestMs)}, so its status may be out of date: more checks are due than the nodes can run. Remove instances whose checks hang or fail, or increase the intervals.`;
}
