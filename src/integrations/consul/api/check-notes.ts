// The notes of TTL updates that leave the status unchanged. As a Consul agent does, this member shows
// them at once in the agent routes, and writes them to the catalog only now and then.
import type { HealthEntry } from '../format/entry-types.ts';
import { MAX_OUTPUT_INTERVAL_MS } from '../../../shared/model/health/check-output.ts';
import { checkLabel } from '../../../shared/model/consul/names.ts';
import {
  findReportedCheck,
  type InstanceRecord,
  type RecordedResult,
} from '../../../core/registry/index.ts';

/** By the stored result, so that a note ends when that result is replaced. */
const notes = new WeakMap<RecordedResult, string>();

export const rememberNote = (result: RecordedResult, note: string): void =>
  void notes.set(result, note);

/** An empty note never replaces a recent one, so alternating notes cannot cause a write each. */
export const isDueForCatalog = (result: RecordedResult, note: string, unixNowMs: number): boolean =>
  result.output !== note &&
  (result.output === '' || unixNowMs - result.checkedAtMs >= MAX_OUTPUT_INTERVAL_MS);

/** `node` is the stored node that has the entry's node checks. */
export function withNotes(
  entry: HealthEntry,
  record: InstanceRecord,
  node: InstanceRecord | undefined,
): HealthEntry {
  const checks = entry.Checks.map((check) => {
    const owner = check.ServiceID === '' ? node : record;
    const state = owner && findReportedCheck(owner, checkLabel(check.CheckID, check.ServiceID));
    const note = state?.result && notes.get(state.result);
    return note === undefined ? check : { ...check, Output: note };
  });
  return { ...entry, Checks: checks };
}
